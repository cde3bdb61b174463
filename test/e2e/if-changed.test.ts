/**
 * The option `ifChanged`, and the version that results name.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../formats/helpers/bytes.ts";
import { keyOf, requestKey } from "../../importer/api/if-changed/request-key.ts";
import { convert, convertAllDisks, inspect } from "../../importer/index.ts";
import { loadKernel } from "../../importer/system/kernel.ts";
import { reserveRecord } from "../../importer/targets/file/record.ts";
import { buildImage, buildLayer, file } from "../support/builders/container-image.ts";
import { withStubRegistry } from "../support/servers/stub-registry.ts";
import { noise } from "../support/builders/noise.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { NOBODY, runDecantAs } from "../support/process/start-decant.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireLoopDevices, requireNamespaces, requireTools } from "../support/tools.ts";

const [OLD, NEW] = [noise(0, MIB), noise(MIB, MIB)];
const DATE = "Sat, 01 Jan 2022 00:00:00 GMT";
const EXISTS = { code: "USAGE", message: /already exists/ };

/** `served` can be changed between runs. */
function withJob(use, settings = {}) {
  const served = { bytes: OLD, etag: '"1"', lastModified: DATE, ...settings };
  return withTemporaryFolder((folder) =>
    withServer(served, (server) => {
      const [url, out] = [`${server.origin}/disk`, `${folder}/out`];
      const run = (options = {}, source = url, target = out) =>
        convert(source, target, { ifChanged: true, threads: 1, env: isolatedEnv(), ...options });
      const skips = async (...args) => (await run(...args)).unchanged === true;
      return use({ run, skips, served, server, url, out, folder, holds: (disk) => fs.readFileSync(out).equals(disk) });
    }),
  );
}

describe("ifChanged", () => {
  for (const options of [{}, { outputFormat: "qcow2" }, { outputFormat: "qcow2", compression: "zlib" }]) {
    it(`asks for one byte, and repeats the result, with ${JSON.stringify(options)}`, () =>
      withJob(async ({ run, server, url }) => {
        const first = await run({ ...options, digest: true });
        const before = server.served();
        const second = await run({ ...options, digest: true, connections: 2, force: true });
        assert.deepEqual([first.unchanged, second.unchanged, server.served() - before], [undefined, true, 1]);
        for (const key of ["source", "sourceVersion", "target", "format", "size", "digest", "outputFormat"])
          assert.deepEqual(second[key], first[key]);
        assert.deepEqual(first.sourceVersion, { etag: '"1"', lastModified: DATE, size: MIB });
        assert.deepEqual((await inspect(url, { env: isolatedEnv() })).sourceVersion, first.sourceVersion);
      }));
  }

  for (const change of [{ etag: '"2"' }, { lastModified: "Sun, 02 Jan 2022 00:00:00 GMT" }]) {
    it(`replaces the file after ${JSON.stringify(change)}`, () =>
      withJob(async ({ run, skips, served, holds }) => {
        await run();
        Object.assign(served, change, { bytes: NEW });
        assert.deepEqual([await skips(), holds(NEW), await skips()], [false, true, true]);
      }));
  }

  it("converts again for other options, another URL or another redirect", () =>
    withJob(async ({ run, skips, served, url }) => {
      await run();
      assert.deepEqual(
        [await skips({ size: "2Mi" }), await skips(), await skips({}, `${url}?v=2`)],
        [false, false, false],
      );
      for (const location of ["/one", "/two", "/two?build=2"]) {
        served.fault = (_, request) => (request.url === "/disk" ? { status: 302, headers: { location } } : {});
        assert.deepEqual([await skips(), await skips()], [false, true]);
      }
    }));

  it("counts an option that it does not know", () => {
    assert.notEqual(requestKey("a", { future: 1 }, undefined), requestKey("a", {}, undefined));
  });

  it("records the version of the attempt that succeeded", () =>
    withJob(async ({ run, skips, served, holds }) => {
      served.fault = (number) => {
        if (number === 1) return { cutAfter: MIB / 2 };
        Object.assign(served, { bytes: NEW, etag: '"2"' });
        return {};
      };
      assert.equal((await run()).sourceVersion.etag, '"2"');
      Object.assign(served, { bytes: OLD, etag: '"1"', fault: undefined });
      assert.deepEqual([await skips(), holds(OLD)], [false, true]);
    }));

  it("converts a source without a version each time", () =>
    withJob(
      async ({ run, skips, folder }) => {
        fs.writeFileSync(`${folder}/local`, OLD);
        for (const source of [undefined, `${folder}/local`]) {
          assert.ok((await run({}, source)).notes.some(({ code }) => code === "SOURCE_UNVERSIONED"));
          assert.equal(await skips({}, source), false);
        }
      },
      { bytes: gzipSync(OLD), etag: 'W/"1"', lastModified: undefined },
    ));

  it("takes a listed checksum as the version", () =>
    withJob(
      async ({ run, skips, served, folder, holds }) => {
        const options = { checksumFile: `${folder}/SUMS` };
        for (const bytes of [OLD, NEW]) {
          served.bytes = bytes;
          fs.writeFileSync(options.checksumFile, `${hash("sha256", bytes)}  disk\n`);
          assert.equal((await run(options)).sourceVersion.checksum, `sha256:${hash("sha256", bytes)}`);
          assert.deepEqual([holds(bytes), await skips(options)], [true, true]);
        }
      },
      { etag: undefined, lastModified: undefined },
    ));

  it("asks no server for the checksum that it has, unless the file has another name", () =>
    withJob(async ({ run, skips, served, server, url }) => {
      const options = { checksum: hash("sha256", OLD) };
      await run(options);
      const before = server.requests.length;
      assert.deepEqual([await skips(options), await skips(options, `${server.origin}/mirror/disk`)], [true, true]);
      assert.equal(server.requests.length, before);
      served.bytes = NEW;
      await assert.rejects(run(options, `${url}-2`), { code: "SOURCE_CHECKSUM" });
    }));

  for (const query of [
    "sv=1&sig=N&jwt=N",
    "md5=N&expires=9999999999N",
    "token=N",
    "viasf=1&fid=N&e=9999999999N&st=N",
    "x-oss-signature=N&x-oss-credential=N&x-oss-security-token=N",
    "OSSAccessKeyId=N&Signature=N&security-token=N",
  ])
    it(`ignores the signature ${query} of a redirect`, () =>
      withJob(async ({ run, skips, served, server }) => {
        const signed = (number) => ({ status: 302, headers: { location: `/blob?${query.replaceAll("N", number)}` } });
        served.fault = (number, request) => (request.url === "/disk" ? signed(number) : {});
        await run();
        const before = server.requests.length;
        assert.deepEqual([await skips(), server.requests.length - before], [true, 2]);
      }));

  it("ignores a field of a redirect that differs between two requests, but not one that stays", () =>
    withJob(async ({ run, skips, served }) => {
      const redirect = (rest) => {
        const location = () => `/blob?ts=${Math.floor(Date.now() / 1000)}&id=${Math.random()}${rest}`;
        served.fault = (_, { url }) => (url === "/disk" ? { status: 302, headers: { location: location() } } : {});
      };
      redirect("&build=1");
      await run();
      assert.deepEqual([await skips(), await skips()], [true, true]);
      for (const rest of ["&build=2", ""]) {
        redirect(rest);
        assert.equal(await skips(), false, rest);
      }
      served.etag = '"2"';
      assert.equal(await skips(), false);
    }));

  it("takes the listed checksum of the unpacked file as the version", () =>
    withJob(
      async ({ run, skips, folder, url, holds }) => {
        fs.writeFileSync(`${folder}/SUMS`, `${hash("sha256", OLD)}  disk\n`);
        const job = [{ checksumFile: `${folder}/SUMS` }, `${url}.gz`];
        await run(...job);
        assert.deepEqual([holds(OLD), await skips(...job)], [true, true]);
      },
      { bytes: gzipSync(OLD), etag: undefined, lastModified: undefined },
    ));

  it("writes an empty file", () =>
    withJob(async ({ skips, out }) => {
      fs.writeFileSync(out, "");
      assert.deepEqual([await skips(), await skips()], [false, true]);
    }));

  for (const outputFormat of ["raw", "qcow2"]) {
    it(`verifies an unchanged ${outputFormat}, and keeps one that differs`, () =>
      withJob(async ({ run, skips, out }) => {
        const options = { outputFormat, verify: true };
        await run({ outputFormat });
        assert.deepEqual([await skips(options), await skips({ outputFormat })], [false, true]);
        assert.deepEqual(await run(options).then(({ unchanged, digest }) => [unchanged, digest]), [true, undefined]);
        const rot = `touch -r out date; echo rot | dd of=out bs=1K seek=900 conv=notrunc; touch -r date out`;
        execFileSync("sh", ["-c", rot], { cwd: path.dirname(out), stdio: "pipe" });
        await assert.rejects(run(options), { code: "TARGET_IO", message: /no longer holds/ });
        assert.deepEqual([await skips({ ...options, force: true }), await skips(options)], [false, true]);
      }));
  }

  for (const [what, line, options = {}] of [
    ["a qcow2", "qemu-img create -qf qcow2 -F raw -b out vm"],
    ["a qcow2 that was made elsewhere", "qemu-img create -qf qcow2 -u -F raw -b /gone/out vm 1M"],
    ["a qcow2 with a json: name", `qemu-img create -qf qcow2 -F raw -b 'json:{"file.filename":"out"}' vm`],
    [
      "a VMDK",
      "qemu-img create -qf vmdk -F vmdk -b out vm",
      { outputFormat: "vmdk", formatOptions: { subformat: "streamOptimized" } },
    ],
  ] as const) {
    it(`keeps the parent of ${what}`, { skip: requireTools("qemu-img") }, () =>
      withJob(async ({ run, skips, served, server, folder }) => {
        await run(options);
        execFileSync("sh", ["-c", line], { cwd: folder });
        assert.equal(await skips(options), true);
        served.etag = '"2"';
        const before = server.served();
        await assert.rejects(run(options), { code: "USAGE", message: /"vm" has it as its parent/ });
        assert.equal(server.served() - before, 1);
        assert.equal(await skips({ ...options, force: true }), false);
      }),
    );
  }

  it("replaces a file beside the overlay of a namesake", { skip: requireTools("qemu-img") }, () =>
    withJob(async ({ run, skips, served, folder }) => {
      await run();
      execFileSync("sh", ["-c", "mkdir 1; cp out 1; qemu-img create -qf qcow2 -F raw -b 1/out vm"], { cwd: folder });
      served.etag = '"2"';
      assert.equal(await skips(), false);
    }),
  );

  it("keeps a file beside a later image that the user may not read", { skip: requireNamespaces() }, () =>
    withJob(async ({ served, url, folder, holds }) => {
      fs.chownSync(folder, NOBODY, NOBODY);
      const run = () => runDecantAs(NOBODY, ["convert", "--if-changed", url, "out"], { cwd: folder });
      for (const name of ["vm.qcow2", "password"]) fs.writeFileSync(`${folder}/${name}`, "private", { mode: 0o600 });
      fs.mkdirSync(`${folder}/directory.img`, 0o700);
      fs.writeFileSync(`${folder}/older.qcow2`, "private", { mode: 0o600 });
      fs.utimesSync(`${folder}/older.qcow2`, 1e9, 1e9);
      assert.equal((await run()).status, 0);
      fs.appendFileSync(`${folder}/vm.qcow2`, "written");
      Object.assign(served, { bytes: NEW, etag: '"2"' });
      assert.match((await run()).stderr, /"vm\.qcow2" cannot be read, and may have it as its parent/);
      assert.ok(holds(OLD));
      fs.chmodSync(`${folder}/vm.qcow2`, 0o644);
      assert.equal((await run()).status, 0);
      assert.ok(holds(NEW));
    }),
  );

  it("keeps a file that is opened for writing during the download, but not for reading", () =>
    withJob(async ({ run, skips, served, out, holds }) => {
      await run();
      await using _reader = await fs.promises.open(out, "r");
      served.etag = '"2"';
      assert.equal(await skips(), false);
      let fd;
      Object.assign(served, { bytes: NEW, etag: '"3"' });
      served.fault = (_, { headers }) => void (headers.range === "bytes=0-0" || (fd ??= fs.openSync(out, "r+")));
      await assert.rejects(run(), { code: "TARGET_BUSY", message: /open for writing/ });
      fs.closeSync(fd);
      assert.ok(holds(OLD));
    }));

  it("keeps the file of a loop device", { skip: requireLoopDevices() }, () =>
    withJob(async ({ run, served, out }) => {
      await run();
      const device = execFileSync("losetup", ["-f", "--show", out], { encoding: "utf8" }).trim();
      served.etag = '"2"';
      await assert
        .rejects(run(), { code: "TARGET_BUSY", message: new RegExp(device) })
        .finally(() => execFileSync("losetup", ["-d", device]));
    }),
  );

  it("keeps the keys of 0.16.0 for a plain URL, so that its records still hold", () => {
    const old = keyOf(["https://host/a", [], undefined, undefined, process.arch]);
    assert.equal(requestKey("https://host/a", {}, undefined), old);
  });

  it("hashes no password", () => {
    assert.equal(requestKey("https://u:one@host/a", {}, undefined), requestKey("https://u:two@host/a", {}, undefined));
  });

  it("converts once more, and without force, after a record of 0.16.0", () =>
    withJob(async ({ run, skips, out }) => {
      await run();
      const record = JSON.parse(loadKernel().readAttribute(Buffer.from(out), "user.decant.record"));
      const old = { version: 1, file: record.file, content: { ...record.content, request: "other", keys: ["other"] } };
      loadKernel().setAttribute(Buffer.from(out), "user.decant.record", Buffer.from(JSON.stringify(old)));
      assert.deepEqual([await skips(), await skips()], [false, true]);
    }));

  for (const [what, head, methods] of [
    ["gives a digest", (digest) => ({ headers: { "docker-content-digest": digest } }), ["HEAD"]],
    ["refuses HEAD", () => ({ status: 405 }), ["HEAD", "GET"]],
  ] as const) {
    it(`asks a registry that ${what} with ${methods.join(" and ")}`, () =>
      withJob(({ run, skips }) => {
        const image = buildImage([buildLayer([file("disk/image", OLD)])]);
        const asked = [];
        const fault = (name, _, { method }) => {
          if (name.includes("/manifests/")) asked.push(method);
          return method === "HEAD" ? head(image.digest) : undefined;
        };
        return withStubRegistry({ images: { "os:latest": image }, fault }, async ({ host }) => {
          await run({}, `docker://${host}/os`);
          asked.length = 0;
          assert.deepEqual([await skips({}, `docker://${host}/os`), asked], [true, methods]);
        });
      }));
  }

  it("reads only the manifest of an unchanged container image", () =>
    withJob(({ run, holds }) => {
      const images = {};
      return withStubRegistry({ images }, async ({ host, requests }) => {
        for (const disk of [OLD, NEW]) {
          const { digest } = (images["os:latest"] = buildImage([buildLayer([file("disk/image", disk)])]));
          const first = await run({}, `docker://${host}/os`);
          assert.deepEqual([first.sourceVersion, holds(disk)], [{ manifestDigest: digest }, true]);
          const before = requests.length;
          const { unchanged, source, sourceVersion } = await run({}, `docker://${host}/os`);
          assert.deepEqual([unchanged, source, sourceVersion], [true, first.source, first.sourceVersion]);
          assert.ok(requests.slice(before).every((request) => !request.path.includes("/blobs/")));
        }
      });
    }));

  it("keeps a file without a record, a copy, and a file that was written since", () =>
    withJob(async ({ run, skips, url, out, holds }) => {
      await run({ ifChanged: false });
      await assert.rejects(run(), EXISTS);
      await run({ force: true });
      execFileSync("cp", ["-a", out, `${out}.copy`]);
      await assert.rejects(run({}, url, `${out}.copy`), { message: /did not write it, or it was written since/ });
      fs.writeFileSync(out, NEW, { flag: "r+" });
      await assert.rejects(run(), EXISTS);
      assert.deepEqual([holds(NEW), await skips({ force: true }), holds(OLD)], [true, false, true]);
    }));

  it("dates the file back, so that a write in the same clock tick shows", () =>
    withJob(async ({ run, out }) => {
      await run();
      const { mtimeMs, ctimeMs } = fs.statSync(out);
      assert.ok(ctimeMs - mtimeMs >= 999);
    }));

  it("keeps a file that is written during the download", () =>
    withJob(async ({ run, served, out, holds }) => {
      await run();
      served.etag = '"2"';
      served.fault = () => fs.writeFileSync(out, NEW, { flag: "r+" });
      await assert.rejects(run(), EXISTS);
      assert.ok(holds(NEW));
    }));

  it("keeps no secret in its record, and ignores a record of another version", () =>
    withJob(async ({ run, url, out }) => {
      await run({}, `${url}?token=hunter22`);
      const record = loadKernel().readAttribute(Buffer.from(out), "user.decant.record").toString();
      assert.doesNotMatch(record, /hunter22|127\.0/);
      const later = Buffer.from(record.replace('"version":1', '"version":2'));
      loadKernel().setAttribute(Buffer.from(out), "user.decant.record", later);
      await assert.rejects(run(), EXISTS);
    }));

  it("refuses what cannot keep a record", () =>
    withJob(async ({ run, url, folder, server }) => {
      for (const target of ["null:", "-", "/dev/null"]) await assert.rejects(run({}, url, target), /needs a file/);
      await assert.rejects(run({ flush: false }), /mutually exclusive/);
      await assert.rejects(convertAllDisks(url, folder, { ifChanged: true }), /mutually exclusive/);
      assert.equal(server.requests.length, 0);
      assert.throws(() => reserveRecord(0, "out", { writeAttribute: () => "ENOTSUP" }), /no extended attributes/);
    }));
});
