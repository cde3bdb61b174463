/**
 * Standard output and a caller's stream as the target.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";
import path from "node:path";
import { PassThrough, Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../formats/helpers/bytes.ts";
import { convert } from "../../importer/index.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { noise } from "../support/builders/noise.ts";
import { OUTPUTS, VMDK } from "../support/builders/outputs.ts";
import { buildOva, ovaEntries } from "../support/builders/ova.ts";
import { qemuImg, qemuIo } from "../support/builders/qcow2.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { buildTar } from "../support/builders/tar.ts";
import { DECANT_ENTRY, ROOT } from "../support/process/run-decant.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requirePtrace, requireTools } from "../support/tools.ts";

const DISK = baseDisk(6 * MIB);

function inFolder(use) {
  return withTemporaryFolder((folder) => {
    const put = (name, bytes) => {
      fs.writeFileSync(`${folder}/${name}`, bytes);
      fs.utimesSync(`${folder}/${name}`, 1e9, 1e9);
      return `${folder}/${name}`;
    };
    return use(put, folder);
  });
}

/** The stream keeps the chunks that it is given. */
async function piped(source, options = {}) {
  const chunks = [];
  const stream = new Writable({
    write: (chunk, _, done) => {
      chunks.push(chunk);
      done();
    },
  });
  const outcome = await convert(source, stream, options).catch((error) => error);
  return { outcome, bytes: Buffer.concat(chunks), isEnded: stream.writableFinished, isDestroyed: stream.destroyed };
}

function shell(line, cwd) {
  const script = `decant() { "$NODE" "$ENTRY" "$@"; }; ${line}`;
  const env = { ...process.env, NODE: process.execPath, ENTRY: path.join(ROOT, DECANT_ENTRY) };
  const { status, stdout, stderr } = spawnSync("bash", ["-o", "pipefail", "-c", script], {
    cwd,
    env,
    maxBuffer: Infinity,
  });
  return { status, stdout, stderr: stderr.toString() };
}

describe("a stream as the target", { skip: requireTools("qemu-img", "qemu-io") }, () => {
  for (const { format, title, options } of OUTPUTS.filter((one) => one.format.layout.kind !== "table")) {
    it(`gets the same ${title} as a file does, from any source, and is ended`, () =>
      inFolder(async (put, folder) => {
        const image = imageOf(DISK, "qcow2", ["-c"]);
        const grown = { ...options, size: "7Mi" };
        // A UUID and a VMDK's descriptor depend on the target's name.
        const file = `${folder}/${format.name === "vmdk" ? "disk.vmdk" : "-"}`;
        await convert(put("image", image), file, grown);
        await withServer({ bytes: image, etag: '"1"' }, async ({ origin }) => {
          for (const source of [`${folder}/image`, put("gz", gzipSync(DISK)), `${origin}/image`]) {
            const { outcome, bytes, isEnded } = await piped(source, grown);
            assert.deepEqual([outcome.target, isEnded], ["-", true], outcome.message);
            assert.ok(bytes.equals(fs.readFileSync(file)), source);
          }
        });
      }));
  }

  it("needs no scratch space for a local image", () =>
    inFolder(async (put, folder) => {
      const { bytes } = await piped(put("image", imageOf(DISK, "qcow2")), { scratch: `${folder}/missing` });
      assert.ok(bytes.equals(DISK));
    }));

  it("gets a disk with its overlay, and the result has its digest", () =>
    inFolder(async (put, folder) => {
      qemuImg("create", "-f", "qcow2", "-F", "raw", "-b", put("base", DISK), `${folder}/top`);
      qemuIo(`${folder}/top`, ["write -z 64k 128k"]);
      const { outcome, bytes } = await piped(`${folder}/base`, { overlays: [`${folder}/top`], digest: true });
      assert.ok(bytes.equals(Buffer.from(DISK).fill(0, 65_536, 196_608)));
      assert.equal(outcome.digest, hash("sha256", bytes));
      assert.equal((await piped(`${folder}/base`, { digest: true })).outcome.digest, hash("sha256", DISK));
    }));

  it("has its digest computed in the pass that encodes it", () =>
    inFolder(async (put) => {
      for (const options of [{}, VMDK]) {
        const totals = new Set();
        const onProgress = ({ checking }) => checking && totals.add(checking.total);
        const { outcome } = await piped(put("raw", DISK), { ...options, size: "9Mi", digest: true, onProgress });
        assert.deepEqual([outcome.digest, [...totals]], [hash("sha256", Buffer.concat([DISK], 9 * MIB)), [9 * MIB]]);
      }
    }));

  it("gets no byte if a check fails, and is destroyed", () =>
    inFolder(async (put) => {
      const ova = { disks: [{ name: "disk.img", content: DISK }], manifest: "sha256", order: ["ovf", "disks", "mf"] };
      const entries = ovaEntries(ova).map((one) =>
        one.name === "disk.img" ? { ...one, content: baseDisk(6 * MIB, 8) } : one,
      );
      assert.ok((await piped(put("good", gzipSync(buildOva(ova))))).bytes.equals(DISK));
      const dirty = imageOf(DISK, "qcow2");
      dirty[79] |= 2; // marked corrupt
      for (const [code, source, options] of [
        ["SOURCE_CHECKSUM", put("raw", DISK), { checksum: "1".repeat(64) }],
        ["FORMAT_CORRUPT", put("gz", gzipSync(DISK).fill(0, gzipSync(DISK).length - 8))],
        ["FORMAT_CORRUPT", put("ova.gz", gzipSync(buildTar(entries)))],
        ["FORMAT_CORRUPT", put("ova", buildTar(entries))],
        ["FORMAT_INVALID", put("corrupt", dirty), { strict: true }],
        ["USAGE", put("raw", DISK), { verify: true }],
        ["USAGE", put("raw", DISK), { outputFormat: "qcow2" }],
      ]) {
        const { outcome, bytes, isEnded, isDestroyed } = await piped(source, options);
        assert.deepEqual([outcome.code, bytes.length, isEnded, isDestroyed], [code, 0, false, true], source);
      }
    }));

  it("gets no byte of a file that is still being written, in strict mode", () =>
    inFolder(async (put) => {
      const file = put("raw", DISK);
      using _ = setInterval(() => fs.appendFileSync(file, Buffer.alloc(512, 1)), 20);
      fs.appendFileSync(file, Buffer.alloc(512, 1));
      const { outcome, bytes } = await piped(file, { strict: true });
      assert.deepEqual([outcome.code, bytes.length], ["FORMAT_INVALID", 0]);
    }));

  it("gets an incomplete disk if the source changes while it is read, in strict mode", () =>
    inFolder(async (put) => {
      const file = put("raw", DISK);
      let length = 0;
      const write = (chunk, _, done) => {
        if (length === 0) fs.appendFileSync(file, "more");
        length += chunk.length;
        done();
      };
      await assert.rejects(convert(file, new Writable({ write }), { strict: true }), { code: "FORMAT_INVALID" });
      assert.ok(length > 0 && length < DISK.length, `${length} bytes`);
    }));

  it("is waited for, and an interrupt ends that wait", () =>
    inFolder(async (put) => {
      const [stream, stop] = [new PassThrough(), new AbortController()];
      stream.once("readable", () => setTimeout(() => stop.abort(), 300));
      await assert.rejects(convert(put("raw", noise(1, 32 * MIB)), stream, { signal: stop.signal }), {
        code: "INTERRUPTED",
      });
      assert.ok(stream.readableLength + stream.writableLength <= 2 * MIB);
    }));

  it("fails the call if it fails or closes without calling back", async () => {
    for (const end of [(stream, done) => done(new Error("refused")), (stream) => stream.destroy()]) {
      const stream = new Writable({ write: (_chunk, _, done) => end(stream, done) });
      await assert.rejects(convert("blank:1Gi", stream), { code: "TARGET_IO" });
    }
  });
});

describe("- as the target", () => {
  it("puts only the disk on standard output, also with --json and into a file", () =>
    inFolder((put, folder) => {
      put("raw", DISK);
      for (const line of [
        "decant convert --json --digest raw - | cat",
        "decant convert --json --digest raw - > out; cat out",
      ]) {
        const { status, stdout, stderr } = shell(line, folder);
        assert.deepEqual([status, stdout.equals(DISK), JSON.parse(stderr).digest], [0, true, hash("sha256", DISK)]);
      }
      const failed = shell("decant convert --json missing -", folder);
      assert.deepEqual([failed.stdout.length, JSON.parse(failed.stderr).error.code], [0, "SOURCE_NOT_FOUND"]);
    }));

  it("ends with one line and a failing exit code if the reader closes the pipe", () => {
    const { status, stderr } = shell("decant convert -q blank:1Ti - | head -c 1");
    assert.equal(status, 1);
    assert.match(stderr, /^decant: standard output was closed before the end of the disk.*\[TARGET_IO\]\n$/);
  });

  it("names a reader that pauses as the limit, and not the storage", () => {
    const { stderr } = shell("decant convert blank:8Mi - | { head -c 1; sleep 6; cat; } > /dev/null");
    assert.match(stderr.replaceAll(/\s+/g, " "), /limited by the program that reads the pipe/);
  });

  it("leaves the pipe blocking after a signal", () =>
    inFolder((_, folder) => {
      const writer = `"$NODE" "$ENTRY" convert -q blank:1Ti - & echo $! > pid; wait; grep flags /proc/self/fdinfo/3 3>&1 > flags`;
      shell(
        `{ ${writer}; } | { head -c 2M; until [ -s pid ]; do sleep 0.1; done; kill "$(< pid)"; cat; } > /dev/null`,
        folder,
      );
      const [, flags] = /(\d+)/.exec(fs.readFileSync(`${folder}/flags`, "utf8"));
      assert.equal(Number.parseInt(flags, 8) & fs.constants.O_NONBLOCK, 0);
    }));

  it("may be the socket that the source comes from", () =>
    inFolder(async (_, folder) => {
      await using server = net.createServer({ pauseOnConnect: true }).listen(`${folder}/socket`);
      const client = net.connect({ path: `${folder}/socket`, allowHalfOpen: true });
      const [socket] = await once(server, "connection");
      const args = [path.join(ROOT, DECANT_ENTRY), "convert", "--progress", "json", "-", "-"];
      const child = spawn(process.execPath, args, { stdio: [socket, socket, "pipe"] });
      const exited = once(child, "exit");
      socket.destroy();
      // By its first progress, decant has found the socket empty.
      await once(child.stderr, "data");
      child.stderr.resume();
      client.end(DISK);
      assert.deepEqual([(await buffer(client)).equals(DISK), await exited], [true, [0, null]]);
    }));

  it("fails if a file takes only a part of the last write", () =>
    inFolder((_, folder) => {
      assert.notEqual(shell("trap '' XFSZ; ulimit -f 100; decant convert -q blank:1Mi - > out", folder).status, 0);
    }));

  it("fails if a file cannot be flushed, unless --no-flush is given", { skip: requirePtrace() }, () =>
    inFolder((put, folder) => {
      const faulty = `strace -f -o calls -P ${put("out", "")} -e trace=fsync -e inject=fsync:error=EIO`;
      const run = (flags) => shell(`${faulty} "$NODE" "$ENTRY" convert -q ${flags} blank:1Mi - > out`, folder);
      const { status, stderr } = run("");
      assert.deepEqual([status, run("--no-flush").status], [1, 0]);
      assert.match(stderr, /standard output.*TARGET_IO/s);
    }),
  );

  it("refuses to append to its source", () =>
    inFolder((put, folder) => {
      put("raw", DISK);
      assert.match(shell("decant convert raw - >> raw", folder).stderr, /same as the source/);
    }));

  for (const redirection of ["2>&1 | cat > out", "> out 2>&1", "> out 2> out"]) {
    it(
      `gets a message with ${redirection} only in the place of the disk`,
      { skip: requireTools("setsid", "qemu-img") },
      () =>
        inFolder((put, folder) => {
          put("raw", DISK);
          const run = (flags) =>
            shell(`setsid -w "$NODE" "$ENTRY" convert ${flags} raw - ${redirection}`, folder).status;
          assert.equal(run("--progress json --json --verbose"), 0);
          assert.ok(fs.readFileSync(`${folder}/out`).equals(DISK));
          assert.equal(run(`--checksum ${"1".repeat(64)}`), 6);
          assert.match(
            fs.readFileSync(`${folder}/out`, "utf8"),
            /^decant: the source's sha256 .*\[SOURCE_CHECKSUM]\n$/,
          );
          const image = Buffer.from(imageOf(Buffer.alloc(40 * MIB, noise(1, 999)), "qcow2", ["-c"]));
          put("raw", image.fill(0xff, image.length - 20_000));
          assert.equal(run(""), 3);
          const begun = fs.readFileSync(`${folder}/out`);
          assert.ok(begun.length > 0 && !begun.includes("decant:"));
        }),
    );
  }

  it("does not take its log for the next piece of a redirected standard input", () =>
    inFolder((put, folder) => {
      put("raw", noise(1, MIB));
      for (const source of ["-", "/dev/fd/0"]) {
        assert.equal(shell(`"$NODE" "$ENTRY" convert -q ${source} null: < raw > log 2>&1`, folder).status, 0);
        assert.equal(fs.readFileSync(`${folder}/log`, "utf8"), "");
      }
      put("raw", imageOf(noise(1, MIB), "qcow2").subarray(0, MIB));
      shell(`"$NODE" "$ENTRY" convert -q - null: < raw > log 2>&1`, folder);
      assert.doesNotMatch(fs.readFileSync(`${folder}/log`, "utf8"), /piece/);
    }));

  it("shows only warnings and errors on the terminal under nohup", { skip: requireTools("script") }, () =>
    inFolder((_, folder) => {
      const run = (source) =>
        shell(`script -qec 'nohup "$NODE" "$ENTRY" convert ${source} - > out' /dev/null < /dev/null`, folder);
      const { status, stdout } = run("-o nocow=on blank:1000k");
      assert.equal(status, 0);
      assert.match(stdout.toString(), /TARGET_NOTE]\s*$/);
      assert.doesNotMatch(stdout.toString(), /disk from/);
      assert.ok(fs.readFileSync(`${folder}/out`).equals(Buffer.alloc(1_024_000)));
      assert.match(run("missing").stdout.toString(), /SOURCE_NOT_FOUND/);
    }),
  );

  it("refuses a terminal", { skip: requireTools("script") }, () => {
    const { status, stdout } = shell(`script -qec '"$NODE" "$ENTRY" convert blank:1Mi -' /dev/null < /dev/null`);
    assert.equal(status, 2);
    assert.match(stdout.toString(), /refusing to write a disk to a terminal/);
  });
});
