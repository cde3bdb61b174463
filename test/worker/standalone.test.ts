/**
 * decant import --standalone, with none of the variables that a controller sets.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import fs from "node:fs";
import http from "node:http";
import { once } from "node:events";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../formats/helpers/bytes.ts";
import { readOrEmpty } from "../../importer/system/kernel-files.ts";
import { noise } from "../support/builders/noise.ts";
import { dataFirst } from "../support/builders/qcow2.ts";
import { buildTar } from "../support/builders/tar.ts";
import { until } from "../support/process/start-decant.ts";
import { runWorker, startWorker, volumeFiles, workerPlace } from "../support/process/worker.ts";
import { startHaltingServer } from "../support/servers/halting-server.ts";
import { withFolder, withLoopDevice, withTmpfs } from "../support/system/loop-device.ts";
import { requireLoopDevices } from "../support/tools.ts";

const DISK = noise(1, 16 * MIB);
const WRONG_SUM = { IMPORTER_CHECKSUM: `md5:${"0".repeat(32)}` };
const FILES = {
  "/disk": DISK,
  "/two.tar": buildTar(["a.img", "b.img"].map((name) => ({ name, content: dataFirst(1) }))),
  "/notes.tar": buildTar(["a.txt", "b.txt"].map((name) => ({ name, content: Buffer.from("some notes\n") }))),
  "/small.gz": gzipSync(DISK.subarray(0, MIB / 2)),
  "/late.gz": gzipSync(dataFirst(500)),
};

/** `/half` stalls halfway, and the test itself answers `/held`. */
async function withJob(kind, use) {
  await using server = http.createServer(({ url }, response) => {
    const file = FILES[url];
    if (url === "/half") response.writeHead(200, { "content-length": DISK.length }).write(DISK.subarray(0, 8 * MIB));
    else if (url !== "/held") response.writeHead(file ? 200 : 404).end(file);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const inPlace = (device?) =>
    withFolder((folder) => {
      const place = workerPlace(folder, { device });
      const start = (name, more = {}, ...flags) => {
        const IMPORTER_ENDPOINT = `http://127.0.0.1:${server.address().port}/${name}`;
        const env = {
          IMPORTER_ENDPOINT,
          OWNER_UID: undefined,
          FILESYSTEM_OVERHEAD: undefined,
          PREALLOCATION: undefined,
          IMPORTER_CONTENTTYPE: undefined,
          ...more,
        };
        return startWorker(place, { env, args: ["--standalone", ...flags] });
      };
      const run = async (status, ...args) => {
        const result = await start(...args).ended;
        assert.equal(result.status, status, result.log);
        return result;
      };
      const disk = device ?? `${place.data}/disk.img`;
      const holds = (bytes) => fs.readFileSync(disk).subarray(0, bytes.length).equals(bytes);
      return use({ place, server, start, run, disk, holds });
    });
  await (kind === "block" ? withLoopDevice({ size: 32 * MIB, fill: "zeros" }, inPlace) : inPlace());
}

for (const kind of ["filesystem", "block"]) {
  describe(`a standalone worker on a ${kind} volume`, { skip: kind === "block" && requireLoopDevices() }, () => {
    it("imports after a failed and a killed attempt, and then replaces the disk only with --force", () =>
      withJob(kind, async ({ start, run, disk, holds }) => {
        assert.match((await run(6, "disk", WRONG_SUM)).message, /\[SOURCE_CHECKSUM\]$/);
        const killed = start("half");
        await until(() => killed.log().includes('"Transfer"'));
        killed.child.kill("SIGKILL");
        await killed.ended;
        assert.doesNotMatch((await run(0, "disk")).log, /--standalone/);
        assert.match((await run(2, "missing")).message, /already holds a disk.*--keep-existing.*--force/);
        await run(5, "missing", {}, "--force");
        await run(2, "", { IMPORTER_ENDPOINT: disk }, "--force");
        assert.ok(holds(DISK));
        await run(0, "", { IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: "20Mi" }, "--force");
        assert.ok(holds(Buffer.alloc(DISK.length)));
      }));

    it("keeps a guest's writes with --keep-existing, without asking the server", () =>
      withJob(kind, async ({ place, server, run, disk, holds }) => {
        const unfinished = kind === "block" ? disk : `${place.data}/.disk.img.decant-partial`;
        fs.writeFileSync(unfinished, `decant-partial ${"0".repeat(32)}`);
        assert.doesNotMatch((await run(0, "disk", {}, "--keep-existing")).log, /"warn"/);
        assert.ok(holds(DISK));
        fs.writeFileSync(disk, "guest", { flag: "r+", flush: true });
        let connections = 0;
        server.on("connection", () => connections++);
        assert.match((await run(0, "disk", {}, "--keep-existing")).log, /16777216 bytes|no partition table/);
        assert.deepEqual([holds(Buffer.from("guest")), connections], [true, 0]);
        fs.writeFileSync(disk, kind === "block" ? `decant-partial ${"0".repeat(32)}` : "", { flush: true });
        assert.doesNotMatch((await run(2, "disk", {}, "--keep-existing")).message, /keep-existing/);
      }));

    it("keeps a disk that appears while it connects", () =>
      withJob(kind, async ({ server, run, disk, holds }) => {
        const other = Buffer.alloc(MIB).fill(1, MIB - 1);
        server.once("request", (_, response) => {
          fs.writeFileSync(disk, other);
          response.end(DISK);
        });
        await run(2, "held");
        assert.ok(holds(other));
      }));
  });
}

describe("a standalone worker", () => {
  it("fails if it needs scratch space, and succeeds once the remedy is followed", { skip: requireLoopDevices() }, () =>
    withJob("block", async ({ place, run }) => {
      assert.match((await run(3, "late.gz")).message, /DECANT_SCRATCH_DIR/);
      await run(0, "late.gz", { DECANT_SCRATCH_DIR: place.folder });
    }),
  );

  it(
    "spills beside the disk, and asks for scratch space only once the volume is full",
    { skip: requireLoopDevices() },
    () =>
      withJob("filesystem", ({ run }) =>
        withTmpfs(64 * MIB, async (DECANT_DATA_DIR) => {
          const [disk, filler] = ["disk.img", "filler"].map((name) => `${DECANT_DATA_DIR}/${name}`);
          fs.writeFileSync(disk, DISK);
          // First the disk fills the volume, and then already the spill file.
          for (const taken of [0, 25 * MIB]) {
            fs.writeFileSync(filler, Buffer.alloc(taken));
            const { message, log } = await run(3, "late.gz", { DECANT_DATA_DIR }, "--force");
            assert.match(log, /may be too small for both[^]*spilling to the target volume/);
            assert.match(message, /ran out of space for both.*DECANT_SCRATCH_DIR/);
            assert.deepEqual(fs.readdirSync(DECANT_DATA_DIR).sort(), ["disk.img", "filler"]);
            assert.ok(fs.readFileSync(disk).equals(DISK));
          }
          for (const file of [disk, filler]) fs.rmSync(file);
          await run(0, "late.gz", { DECANT_DATA_DIR, IMPORTER_IMAGE_SIZE: "60Mi" });
          const expected = dataFirst(500).subarray(65_536, 501 * 65_536);
          assert.ok(fs.readFileSync(disk).equals(Buffer.concat([expected], 60 * MIB)));
        }),
      ),
  );

  it("does not keep an old disk that a failed --force has damaged", { skip: requireLoopDevices() }, () =>
    withJob("block", async ({ run, disk }) => {
      fs.writeFileSync(disk, DISK, { flush: true });
      await run(6, "small.gz", WRONG_SUM, "--force");
      await run(0, "disk", {}, "--keep-existing");
      assert.ok(fs.readFileSync(disk).subarray(0, DISK.length).equals(DISK));
    }),
  );

  it("names its own variables in remedies", () =>
    withJob("filesystem", async ({ run }) => {
      const { message, log } = await run(3, "two.tar", { DECANT_CONTROLLER: "1" });
      for (const text of [message, log.split("\n").find((line) => line.includes("import failed"))])
        assert.match(text, /Select one with DECANT_MEMBER/);
      assert.match((await run(2, "", { IMPORTER_ENDPOINT: "" })).message, /IMPORTER_ENDPOINT is not set/);
      assert.match((await run(2, "disk", { DECANT_DATA_DIR: "/no/such" })).message, /DECANT_DATA_DIR/);
      assert.match((await run(2, "disk", { DECANT_BLOCK_DEVICE: "/" })).message, /is a directory.*belongs at/);
    }));

  it("takes a tar without a disk only as an archive, and only into a volume without files", () =>
    withJob("filesystem", async ({ place, run }) => {
      const archive = { IMPORTER_CONTENTTYPE: "archive" };
      assert.match((await run(3, "notes.tar")).message, /IMPORTER_CONTENTTYPE=archive/);
      await run(6, "notes.tar", { ...archive, ...WRONG_SUM });
      assert.deepEqual(volumeFiles(place), []);
      await run(0, "notes.tar", archive);
      await run(2, "notes.tar", { ...archive, ...WRONG_SUM }, "--force");
      await run(0, "missing", archive, "--keep-existing");
      assert.deepEqual(volumeFiles(place), ["a.txt", "b.txt"]);
    }));

  it("retries a killed archive, and deletes only what that attempt unpacked", () =>
    withJob("filesystem", async ({ place, server, start, run }) => {
      const archive = { IMPORTER_CONTENTTYPE: "archive" };
      server.once("request", (_, response) =>
        response.write(buildTar([{ name: "disk.img", content: DISK }]).subarray(0, 8 * MIB)),
      );
      const killed = start("held", archive);
      await until(() => fs.existsSync(`${place.data}/.decant-unpacking/disk.img`));
      assert.match((await run(1, "notes.tar", archive)).message, /TARGET_BUSY/);
      killed.child.kill("SIGKILL");
      await killed.ended;
      fs.writeFileSync(`${place.data}/mine`, "");
      await run(2, "notes.tar", archive, "--keep-existing");
      fs.rmSync(`${place.data}/mine`);
      await run(0, "notes.tar", archive);
      assert.deepEqual(volumeFiles(place), ["a.txt", "b.txt"]);
    }));

  it(
    "counts the space of the disk that it replaces, and advises a size that fits",
    { skip: requireLoopDevices() },
    () =>
      withJob("filesystem", ({ run }) =>
        withTmpfs(24 * MIB, async (DECANT_DATA_DIR) => {
          const blank = (status, size) =>
            run(
              status,
              "",
              { DECANT_DATA_DIR, IMPORTER_ENDPOINT: `blank:${size}`, IMPORTER_IMAGE_SIZE: "20Mi" },
              "--force",
            );
          fs.writeFileSync(`${DECANT_DATA_DIR}/disk.img`, DISK);
          assert.match((await blank(4, "21Mi")).message, /Raise IMPORTER_IMAGE_SIZE/);
          assert.match((await blank(4, "1Gi")).message, /volume of at least 1255Mi/);
          await blank(0, "1Mi");
          assert.equal(fs.statSync(`${DECANT_DATA_DIR}/disk.img`).size, 20 * MIB);
        }),
      ),
  );

  it("continues a killed download only for the same image, and discards it after a terminal error", () =>
    withJob("filesystem", async ({ place, start, run, disk, holds }) => {
      const image = Buffer.concat(Array(6).fill(DISK));
      using server = await startHaltingServer(image);
      const env = { IMPORTER_ENDPOINT: `http://127.0.0.1:${server.port}/disk` };
      const killHalfway = async () => {
        fs.rmSync(disk, { force: true });
        server.state.limit = 64 * MIB;
        const killed = start("", env);
        await until(() => fs.existsSync(`${place.data}/.disk.img.decant-resume`));
        killed.child.kill("SIGKILL");
        await killed.ended;
        server.state.limit = Infinity;
      };
      await killHalfway();
      const { log } = await run(0, "", env, "--keep-existing");
      const [, kept, written] = /kept ([1-9]\d*) bytes.*"bytesWritten":(\d+)/s.exec(log);
      assert.equal(Number(kept) + Number(written), image.length);
      assert.ok(holds(image));
      await killHalfway();
      image.fill(7, 8 * MIB, 9 * MIB);
      server.state.etag = '"2"';
      await run(0, "", env);
      assert.ok(holds(image));
      await killHalfway();
      await using portal = http.createServer((_, response) => response.end("<html>Sign in</html>"));
      await once(portal.listen(0, "127.0.0.1"), "listening");
      await run(3, "", { IMPORTER_ENDPOINT: `http://127.0.0.1:${portal.address().port}/disk` });
      assert.equal(volumeFiles(place).length, 2);
      await run(3, "", env, "--format=qcow2");
      assert.deepEqual(volumeFiles(place), []);
    }));

  it("sends its login and headers only to the image's server, and logs no secret of an argument", () =>
    withJob("filesystem", async ({ server, run }) => {
      const seen = new Set();
      const note = ({ url, headers }) => seen.add(`${url} ${headers.authorization} ${headers["x-own"]}`);
      await using other = http.createServer((_, response) => response.end(`${hash("md5", DISK)}  disk\n`));
      await once(other.listen(0, "127.0.0.1"), "listening");
      for (const one of [server, other]) one.on("request", note);
      const list = `http://127.0.0.1:${other.address().port}/SUMS?hunter2`;
      const env = { IMPORTER_ACCESS_KEY_ID: "a", IMPORTER_SECRET_KEY: "b", IMPORTER_EXTRA_HEADER_0: "X-Own: 1" };
      const { log } = await run(0, "disk", env, "--checksum", list, "-v", "--digest");
      assert.deepEqual([...seen], ["/SUMS?hunter2 undefined undefined", "/disk Basic YTpi 1"]);
      assert.match(log, new RegExp(`verification passed.*"digest":"[^"]*${hash("sha256", DISK)}`, "s"));
      assert.doesNotMatch(log, /hunter/);
      for (const args of [["--format", list], ["--token=hunter2"], ["--force", "--cacert", list]]) {
        const refused = await run(2, "disk", {}, ...args);
        assert.doesNotMatch(refused.log + refused.message, /hunter/);
      }
    }));

  it("says after a 401 whether it sent a login, and which variables take one", () =>
    withJob("filesystem", async ({ server, run }) => {
      server.on("request", ({ headers }, response) =>
        response.writeHead(headers.authorization === "Basic YTpi" ? 200 : 401).end(DISK),
      );
      assert.match((await run(5, "held")).message, /No credentials were sent.*IMPORTER_ACCESS_KEY_ID/);
      const login = (IMPORTER_SECRET_KEY) => ({ IMPORTER_ACCESS_KEY_ID: "a", IMPORTER_SECRET_KEY });
      assert.match((await run(5, "held", login("c"))).message, /credentials that were sent/);
      await run(0, "held", login("b"));
    }));

  it("warns of a misspelt variable, and of a size that needs small sectors", () =>
    withJob("filesystem", async ({ run }) => {
      const blank = { IMPORTER_ENDPOINT: "blank:4608" };
      await run(2, "", { ...blank, IMPORTER_CHEKSUM: "x" }, "--strict");
      assert.match(
        (await run(0, "", { ...blank, IMPORTER_CHEKSUM: "x" })).log,
        /IMPORTER_CHEKSUM.*IMPORTER_IMAGE_SIZE/s,
      );
      assert.doesNotMatch((await run(0, "", { ...blank, IMPORTER_IMAGE_SIZE: "1MiB" }, "--force")).log, /"warn"/);
    }));

  it("names an unused setting as it was given", () =>
    withJob("filesystem", async ({ run }) => {
      assert.match(
        (await run(2, "disk", {}, "--strict", "--architecture=arm64")).message,
        /"--architecture" has no effect/,
      );
      const env = { IMPORTER_REGISTRY_IMAGE_ARCHITECTURE: "arm64" };
      assert.match((await run(2, "disk", env, "--strict")).message, /_ARCHITECTURE" has no effect/);
    }));

  it("hides the secrets of a URL that lacks its scheme", () =>
    withJob("filesystem", async ({ run }) => {
      const { log, message } = await run(5, "", { IMPORTER_ENDPOINT: "me:hunter2@host.test/disk?token=hunter3" });
      assert.doesNotMatch(log + message, /hunter/);
    }));

  it("reads a path, and needs no termination log", () =>
    withJob("filesystem", async ({ place, run, holds }) => {
      fs.writeFileSync(`${place.folder}/image`, DISK);
      await run(0, "", { IMPORTER_ENDPOINT: `file://${place.folder}/image`, DECANT_TERMINATION_LOG: "/no/such" });
      assert.ok(holds(DISK));
    }));
});

describe("a worker without --standalone", () => {
  it("reads no path, and names the flag once if it has no owner", () =>
    withFolder(async (folder) => {
      for (const [OWNER_UID, count] of [
        ["", 1],
        ["1234", 0],
      ]) {
        const env = { IMPORTER_SOURCE: "file", IMPORTER_ENDPOINT: import.meta.filename, OWNER_UID };
        const { lines, message } = await runWorker(workerPlace(folder), { env });
        assert.match(message, /Unknown data source/);
        assert.equal(lines.filter((line) => line.includes("--standalone")).length, count);
      }
    }));

  it("takes no login from a netrc file, and no path for an HTTP source", () =>
    withJob("filesystem", async ({ place, server }) => {
      fs.writeFileSync(`${place.folder}/.netrc`, "default login me password mine");
      const logins = new Set();
      server.on("request", ({ headers }) => logins.add(headers.authorization));
      const run = (IMPORTER_ENDPOINT) =>
        runWorker(place, { env: { HOME: place.folder, IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT } });
      await run(`http://127.0.0.1:${server.address().port}/disk`);
      assert.deepEqual([...logins], [undefined]);
      fs.renameSync(`${place.data}/disk.img`, `${place.folder}/image`);
      assert.equal((await run(`${place.folder}/image`)).status, 1);
    }));

  it("says that a source or an option of convert needs the flag, without showing its value", () =>
    withFolder(async (folder) => {
      for (const [arg, name] of [
        ["http://127.0.0.1/disk?hunter2", "a source argument"],
        ["--checksum=hunter2", "--checksum"],
      ]) {
        const { status, log } = await runWorker(workerPlace(folder), { args: [arg] });
        assert.deepEqual([status, log], [2, `decant: ${name} needs --standalone [USAGE]\n`]);
      }
    }));

  it("names the entry point if it is given a command", () =>
    withFolder(async (folder) => {
      for (const line of ["convert a b", "--standalone convert -O qcow2 a b", "import --standalone a"]) {
        const { status, log } = await runWorker(workerPlace(folder), { args: line.split(" ") });
        assert.equal(status, 2);
        assert.match(log, /--entrypoint decant IMAGE (convert|import)/);
      }
      const { log } = await runWorker(workerPlace(folder), { args: ["--standalone", "convert"] });
      assert.match(log, /SOURCE_NOT_FOUND/);
    }));

  it("refuses --force, and a value that would turn --standalone off", () =>
    withFolder(async (folder) => {
      for (const flag of ["--force", "--keep-existing", "--standalone=yes"])
        assert.equal((await runWorker(workerPlace(folder), { args: [flag] })).status, 2);
    }));
});

it("a standalone worker listens only in a pod, or if it is given a port", () =>
  withJob("filesystem", async ({ start }) => {
    for (const [env, expected] of [
      [{}, false],
      [{ DECANT_METRICS_PORT: "0" }, true],
      [{ KUBERNETES_SERVICE_HOST: "127.0.0.1" }, true],
    ]) {
      const worker = start("half", { DECANT_METRICS_PORT: undefined, KUBERNETES_SERVICE_HOST: undefined, ...env });
      await until(() => worker.log().includes('"Transfer"'));
      // Another test may have the default port.
      const listens = () => isListening(worker.child.pid) || worker.log().includes("cannot start the metrics server");
      if (expected) await until(listens);
      else await assert.rejects(until(listens, 2000));
      worker.child.kill("SIGKILL");
      await worker.ended;
    }
  }));

function isListening(pid) {
  const links = execFileSync("ls", ["-l", `/proc/${pid}/fd`], { encoding: "utf8" });
  const rows = ["tcp", "tcp6"].flatMap((table) => readOrEmpty(`/proc/${pid}/net/${table}`).split("\n"));
  return rows
    .map((row) => row.trim().split(/ +/))
    .some((row) => row[3] === "0A" && links.includes(`socket:[${row[9]}]`));
}

it("a standalone worker takes 2M as a Kubernetes quantity", () =>
  withFolder(async (folder) => {
    const place = workerPlace(folder);
    const { log } = await runWorker(place, { args: ["--standalone", "blank:2M"] });
    assert.match(log, /2M is decimal/);
    assert.ok(fs.statSync(`${place.data}/disk.img`).size < 2 * MIB);
  }));
