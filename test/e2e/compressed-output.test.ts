/**
 * What `-c` adds to qcow2 output. qcow2-output.test.ts covers it with random disks too.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { KIB, MIB } from "../../formats/helpers/bytes.ts";
import { openClusterEncoder } from "../../formats/codecs/cluster-encoder.ts";
import { convert } from "../../importer/index.ts";
import { openTarget } from "../../importer/targets/open-target.ts";
import { noise } from "../support/builders/noise.ts";
import { qemuImg } from "../support/builders/qcow2.ts";
import { readChainWith, requireDissect } from "../support/process/python-readers.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";
import { writeInline } from "../support/system/inline-writes.ts";

const CLUSTER = 64 * KIB;
const ZLIB = { outputFormat: "qcow2", compression: "zlib" };

/** Half of its bits are random. Every fourth cluster does not shrink, and every third has a block of zeros. */
const DISK = Buffer.from(noise(1, 12 * MIB + 512)).map((byte, at) => {
  const cluster = Math.floor(at / CLUSTER);
  if (cluster % 4 === 0) return byte;
  return cluster % 3 === 0 && at % CLUSTER < 8 * KIB ? 0 : byte & 0x0f;
});

function withDisk(use) {
  return withTemporaryFolder((folder) => {
    fs.writeFileSync(`${folder}/raw`, DISK);
    execFileSync("fallocate", ["--dig-holes", `${folder}/raw`]);
    return use((name) => `${folder}/${name}`, folder);
  });
}

describe("compressed qcow2 output", { skip: requireTools("qemu-img") }, () => {
  for (const options of ["", "--compression-level 1", "-o compression_type=zstd"]) {
    it(`is clean, equal and near qemu-img's size with -c ${options}`, () =>
      withDisk(async (at, cwd) => {
        const args = `convert --json --verify --digest -c -O qcow2 ${options} raw out`.split(/ +/);
        const { digest, compression } = JSON.parse((await runDecant(args, { cwd })).stdout);
        assert.deepEqual([digest, compression], [hash("sha256", DISK), options.includes("zstd") ? "zstd" : "zlib"]);
        qemuImg("check", at("out"));
        qemuImg("compare", at("out"), at("raw"));
        qemuImg("convert", "-c", "-O", "qcow2", "-o", `compression_type=${compression}`, at("raw"), at("peer"));
        assert.ok(fs.statSync(at("out")).size < 1.1 * fs.statSync(at("peer")).size);
        const again = await convert(fs.createReadStream(at("out")), at("again"), { digest: true, strict: true });
        assert.deepEqual([again.digest, again.spilledBytes], [digest, 0]);
      }));
  }

  it("is read by dissect.hypervisor", { skip: requireDissect() }, () =>
    withDisk(async (at) => {
      await convert(at("raw"), at("out"), ZLIB);
      assert.ok(readChainWith("dissect-qcow2", [at("out")]).equals(DISK));
    }),
  );

  it("needs no more than a 4 KiB window at any level", () => {
    const cluster = Buffer.alloc(CLUSTER, noise(2, 5 * KIB));
    for (const level of [1, 4, 9]) {
      const encoded = openClusterEncoder({ type: "zlib", level }, "auto")(cluster);
      assert.ok(zlib.inflateRawSync(encoded, { windowBits: 12, chunkSize: 64 }).equals(cluster));
    }
  });

  it("stages nothing of a local image", (t) =>
    withDisk(async (at) => {
      const { mock } = t.mock.method(zlib, "deflateRaw");
      await convert(at("raw"), at("out"), { ...ZLIB, threads: 1 });
      assert.equal(mock.callCount(), 0);
    }));

  it("never writes a cluster twice", () =>
    withDisk(async (at) => {
      const target = openTarget(at("out"), ZLIB);
      await target.begin(MIB);
      const write = () => target.writer.put([{ bytes: Buffer.alloc(CLUSTER, 1), offset: 0, isCompressed: true }]);
      await write();
      await assert.rejects(write, /written twice/);
      target.abort();
    }));

  it("leaves nothing if the disk is full, at once or when the staged clusters are stored", (t) =>
    withDisk(async (at, folder) => {
      const { writeSync } = fs;
      let deflate;
      for (const isFull of [() => true, () => deflate.mock.callCount() > 0]) {
        writeInline(t);
        const write = t.mock.method(fs, "writeSync", (...args) => {
          if (args[0] > 2 && isFull())
            throw Object.assign(new Error("full"), { code: "ENOSPC", errno: -28, syscall: "write" });
          return writeSync(...args);
        });
        deflate = t.mock.method(zlib, "deflateRaw");
        // Out of disk order, the last, short cluster is staged.
        const converting = convert(at("raw"), at("out"), { ...ZLIB, threads: 1, fileOrder: true });
        await assert.rejects(converting, { code: "TARGET_NO_SPACE" });
        write.mock.restore();
        assert.deepEqual(fs.readdirSync(folder), ["raw"]);
      }
    }));

  for (const [args, message] of [
    ["-c", /-c needs -O qcow2/],
    ["-O qcow2 -o compression_type=zstd", /needs -c/],
    ["-O qcow2 --compression-level 3", /needs -c/],
    ["-c -O qcow2 --compression-level 10", /from 1 to 9/],
  ] as const) {
    it(`refuses ${args}`, async () => {
      const { status, stderr } = await runDecant(`convert ${args} blank:1Mi null:`.split(" "));
      assert.equal(status, 2);
      assert.match(stderr, message);
    });
  }
});

describe("-c on mixed data", { skip: requireTools("qemu-img") }, () => {
  it("does not flush the temporary file in the background, where it may be closed by then", (context) =>
    withTemporaryFolder(async (folder) => {
      fs.writeFileSync(`${folder}/base`, Buffer.alloc(70 * MIB, 1));
      qemuImg("create", "-f", "qcow2", "-F", "raw", "-b", "base", `${folder}/top`);
      const unnamed = [];
      context.mock.method(fs, "fdatasync", (fd, done) => {
        if (fs.fstatSync(fd).nlink === 0) unnamed.push(fd);
        done(null);
      });
      await convert(`${folder}/base`, `${folder}/out`, {
        outputFormat: "qcow2",
        compression: "zstd",
        overlays: [`${folder}/top`],
      });
      assert.deepEqual(unnamed, []);
    }));
});
