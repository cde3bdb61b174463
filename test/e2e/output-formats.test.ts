/**
 * What holds for every output format of the registry. qemu-img and a second reader read the files back.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { alignUp, GIB, KIB, MIB, SECTOR } from "../../formats/helpers/bytes.ts";
import { isBareDisk } from "../../formats/output/registry.ts";
import { convert, convertAllDisks } from "../../importer/index.ts";
import { chooseOutput } from "../../importer/targets/output/output.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { dice } from "../support/builders/mutated-images.ts";
import { noise } from "../support/builders/noise.ts";
import { OUTPUTS, VMDK } from "../support/builders/outputs.ts";
import { buildOva } from "../support/builders/ova.ts";
import { qemuImg, qemuIo } from "../support/builders/qcow2.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { usedImage } from "../support/builders/used-image.ts";
import { buildFooter } from "../support/builders/vhd.ts";
import { buildVhdx, PAYLOAD, writeLog } from "../support/builders/vhdx.ts";
import { assertHolds, inFolder, put, qemuIoAs, requireOutputReaders } from "../support/output-readers.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { countThreads, writeThreaded, writeInline } from "../support/system/inline-writes.ts";

const skip = requireOutputReaders();
const DISK = baseDisk(5 * MIB + 3 * SECTOR);

for (const { format, title, options } of OUTPUTS.filter(({ format }) => !isBareDisk(format))) {
  const rounded = (size) => alignUp(alignUp(size, SECTOR), format.sizeUnit);

  describe(`a ${title}`, { skip }, () => {
    it("holds an empty disk", () =>
      inFolder(async (at) => {
        await convert("blank:3Mi", at("out"), { ...options, verify: true });
        assertHolds(at("out"), format, put(at("raw"), ""), rounded(3 * MIB));
      }));

    it("holds a disk of an odd size, and reports its format, its rounded size and its digest", () =>
      inFolder(async (at) => {
        const result = await convert(put(at("raw"), DISK), at("out"), { ...options, verify: true, digest: true });
        const size = rounded(DISK.length);
        assertHolds(at("out"), format, at("raw"), size);
        assert.deepEqual(
          [result.outputFormat, result.size, result.digest, result.warnings],
          [format.name, size, hash("sha256", Buffer.concat([DISK], size)), []],
        );
      }));

    // QEMU adds no grain to a stream-optimized VMDK.
    if (format.layout.kind !== "sequential")
      it("holds the same disk as a raw file after QEMU has written to both", () =>
        inFolder(async (at) => {
          const size = rounded(21 * MIB + 3 * SECTOR);
          const writes = [MIB + SECTOR, 9 * MIB, size - 4 * KIB, 15 * MIB].map((offset) => `write -P 9 ${offset} 4k`);
          for (const disk of [noise(1, 3 * MIB), Buffer.alloc(3 * MIB)]) {
            for (const source of [put(at("image"), disk), put(at("gz"), gzipSync(disk))]) {
              await convert(source, at("out"), { ...options, size, force: true });
              qemuIoAs(format, at("out"), writes);
              qemuIoAs({ name: "raw" }, put(at("raw"), Buffer.concat([disk], size)), writes);
              assertHolds(at("out"), format, at("raw"), size);
            }
          }
        }));

    it("holds a disk above 4 GiB", () =>
      inFolder(async (at) => {
        const ranges = [0, 2 * GIB - 64 * KIB, 4 * GIB - 64 * KIB, 5 * GIB - 128 * KIB].map((start) => [
          start,
          128 * KIB,
        ]);
        const fd = fs.openSync(at("raw"), "w");
        for (const [start, length] of ranges) fs.writeSync(fd, noise(start % 1000, length), 0, length, start);
        fs.closeSync(fd);
        await convert(at("raw"), at("out"), options);
        assertHolds(at("out"), format, at("raw"), 5 * GIB, [...ranges, [3 * GIB, MIB]]);
      }));

    it("is written from a stream, a download and a checksummed file, and grows", () =>
      inFolder(async (at, folder) => {
        const image = imageOf(DISK, "qcow2", ["-c"]);
        put(at("raw"), DISK);
        await withServer({ bytes: image, etag: '"1"' }, async ({ origin }) => {
          for (const [source, more] of [
            [put(at("gz"), gzipSync(DISK)), {}],
            [`${origin}/image`, {}],
            [put(at("image"), image), { checksum: `sha256:${hash("sha256", image)}` }],
          ]) {
            const progress = [];
            const settings = { ...options, ...more, size: "9Mi", verify: true, force: true };
            await convert(source, at("out"), { ...settings, onProgress: (one) => progress.push(one) });
            assertHolds(at("out"), format, at("raw"), rounded(9 * MIB));
            assert.equal(progress.at(-1).done, progress.at(-1).total);
          }
        });
        assert.deepEqual(fs.readdirSync(folder), ["gz", "image", "out", "raw"]);
      }));

    it("is written from a fixed VHD with a gap before its footer, also as a stream with long runs of zeros", () =>
      inFolder(async (at) => {
        const disk = Buffer.concat([noise(1, 1000), Buffer.alloc(9 * MIB + 777), noise(2, 999)], 15 * MIB);
        const vhd = Buffer.concat([disk, Buffer.alloc(2 * MIB), buildFooter({ type: 2, currentSize: disk.length })]);
        for (const source of [put(at("vhd"), vhd), put(at("zst"), zstdCompressSync(vhd))]) {
          await convert(source, at("out"), { ...options, verify: true, force: true });
          assertHolds(at("out"), format, put(at("raw"), disk), disk.length);
        }
      }));

    it("gets the writes and the zeros of an overlay", () =>
      inFolder(async (at) => {
        qemuImg("create", "-f", "qcow2", "-F", "raw", "-b", put(at("base"), baseDisk(4 * MIB)), at("top"));
        qemuIo(at("top"), ["write -z 64k 128k", "write -P 7 3M 4k"]);
        qemuImg("convert", at("top"), at("raw"));
        await convert(at("base"), at("out"), { ...options, overlays: [at("top")] });
        assertHolds(at("out"), format, at("raw"), rounded(4 * MIB));
      }));

    it("gets the data in a VHDX's log at its place", () =>
      inFolder(async (at) => {
        const [disk, bytes] = [Buffer.from(noise(1, 3 * MIB)), Buffer.alloc(4 * KIB, 9)];
        const image = buildVhdx({ disk });
        writeLog(image, [{ position: 0, sequenceNumber: 1n, changes: [{ offset: PAYLOAD + MIB + 8 * KIB, bytes }] }]);
        disk.set(bytes, MIB + 8 * KIB);
        await convert(put(at("image"), image), at("out"), options);
        assertHolds(at("out"), format, put(at("raw"), disk), rounded(3 * MIB));
      }));

    it("names the disks of an appliance by its suffix", () =>
      inFolder(async (at) => {
        const disks = [{ name: "a.vmdk", content: imageOf(DISK, "vmdk", ["-o", "subformat=streamOptimized"]) }];
        await convertAllDisks(put(at("ova"), buildOva({ disks, manifest: "sha256" })), at("vm"), options);
        assertHolds(at(`vm/disk1.${format.suffix}`), format, put(at("raw"), DISK), rounded(DISK.length));
      }));

    it("is the same file whatever the threads, from a used image and from its stream", (context) =>
      inFolder(async (at, folder) => {
        const started = writeThreaded(context);
        const { image, disk } = usedImage(folder, "compressed qcow2", dice(3));
        for (const source of [image, put(at("gz"), gzipSync(fs.readFileSync(image), { level: 1 }))]) {
          const files = new Set();
          for (const threads of [1, 2, 4]) {
            const earlier = started();
            await convert(source, at("out"), { ...options, threads, force: true });
            assert.ok(started() - earlier >= threads, `${started() - earlier} of ${threads} threads ran`);
            files.add(hash("sha256", fs.readFileSync(at("out"))));
          }
          assertHolds(at("out"), format, at("raw"), rounded(disk.length));
          assert.equal(files.size, 1);
        }
      }));

    it("is left alone by ifChanged until an option changes", () =>
      inFolder((at) =>
        withServer({ bytes: DISK, etag: '"1"' }, async ({ origin }) => {
          const run = async (more) =>
            (await convert(`${origin}/disk`, at("out"), { ...options, ifChanged: true, ...more })).unchanged;
          assert.deepEqual([await run(), await run(), await run({ size: "9Mi" })], [undefined, true, undefined]);
        }),
      ));

    it("refuses a disk that is too large before it reads the disk, and leaves no file", () =>
      inFolder(async (at, folder) => {
        const maxSize = format.maxSize(chooseOutput(options).options);
        const size = maxSize + SECTOR;
        const endless = async function* () {
          for (;;) yield noise(1, MIB);
        };
        const refusal = { code: "TARGET_TOO_SMALL", message: new RegExp(`at most ${maxSize} bytes`) };
        await assert.rejects(convert(`blank:${size}`, at("out"), options), refusal);
        await assert.rejects(convert(endless(), at("out"), { ...options, size }), refusal);
        assert.deepEqual(fs.readdirSync(folder), []);
      }));

    it("leaves no file after a wrong checksum", () =>
      inFolder(async (at, folder) => {
        const converting = convert(put(at("raw"), DISK), at("out"), { ...options, checksum: "1".repeat(64) });
        await assert.rejects(converting, { code: "SOURCE_CHECKSUM" });
        assert.deepEqual(fs.readdirSync(folder), ["raw"]);
      }));

    it("fails verification if the storage has changed the file", (t) =>
      inFolder(async (at, folder) => {
        writeInline(t);
        const image = put(at("image"), gzipSync(imageOf(noise(1, 2 * MIB), "qcow2")));
        for (const source of [put(at("raw"), noise(1, 2 * MIB)), image]) {
          const damage = t.mock.method(fs, "fsyncSync", (fd) =>
            fs.writeSync(fd, "damage", fs.fstatSync(fd).size - 400 * KIB),
          );
          await assert.rejects(convert(source, at("out"), { ...options, verify: true, threads: 1 }), {
            code: "TARGET_IO",
          });
          damage.mock.restore();
        }
        assert.deepEqual(fs.readdirSync(folder), ["image", "raw"]);
      }));
  });
}

it(
  "a qcow2 is the same file whatever the threads, also if an overlay writes zeros in small clusters",
  { skip },
  (context) =>
    inFolder(async (at) => {
      const started = countThreads(context);
      const base = put(at("base"), Buffer.alloc(12 * MIB, 1));
      qemuImg("create", "-f", "qcow2", "-o", "cluster_size=16k", "-F", "raw", "-b", base, at("top"));
      // The gaps shift a job's cuts into the runs of zeros.
      const clusters = Array.from({ length: 768 }, (_, cluster) => cluster).filter((cluster) => cluster % 28 !== 1);
      qemuIo(
        at("top"),
        clusters.map((cluster) => `write -c -P ${cluster & 4} ${cluster * 16}k 16k`),
      );
      // A smaller file gets only one thread.
      fs.truncateSync(at("top"), 9 * MIB);
      for (const overlay of [at("top"), put(at("top.gz"), gzipSync(fs.readFileSync(at("top"))))]) {
        const files = new Set();
        for (const threads of [1, 2, 3, 4]) {
          const earlier = started();
          await convert(base, at("out"), { outputFormat: "qcow2", overlays: [overlay], threads, force: true });
          assert.ok(started() - earlier >= threads, `${started() - earlier} of ${threads} threads ran`);
          files.add(hash("sha256", fs.readFileSync(at("out"))));
        }
        qemuImg("compare", at("top"), at("out"));
        assert.equal(files.size, 1, overlay);
      }
    }),
);

describe("a VMDK's temporary disk", { skip }, () => {
  it("is not needed for a local image or a raw stream", () =>
    inFolder(async (at) => {
      const options = { ...VMDK, scratch: at("missing"), force: true };
      await convert(put(at("image"), imageOf(DISK, "qcow2")), at("out"), options);
      await convert(put(at("gz"), gzipSync(DISK)), at("out"), options);
      await assert.rejects(convert(put(at("gz"), gzipSync(imageOf(DISK, "qcow2"))), at("out"), options), /missing/);
    }));

  it("is gone with the file after an interrupt while it is encoded", () =>
    inFolder(async (at, folder) => {
      const stop = new AbortController();
      const onProgress = ({ checking }) => checking?.encoding && stop.abort();
      const options = { ...VMDK, signal: stop.signal, onProgress, limitWriteRate: 4 * MIB, fileOrder: true };
      const descriptors = fs.readdirSync("/proc/self/fd").length;
      await assert.rejects(convert(put(at("raw"), noise(1, 4 * MIB)), at("out"), options), { message: "interrupted" });
      assert.deepEqual([fs.readdirSync(folder), fs.readdirSync("/proc/self/fd").length], [["raw"], descriptors]);
    }));
});

describe("convert -O", () => {
  for (const [args, message] of [
    ["-O vhdx -o subformat=fixed", /"fixed" of vhdx.* use -O vhdx\./],
    ["-O vmdk -o subformat=monolithicFlat", /use -O vmdk\..* -O vmdk -o subformat=streamOptimized/],
    ["-O vdi -o static", /"static=on" is not supported for vdi/],
    ["-O vhdx -o block_size=3M", /a power of two from 1 MiB to 256 MiB/],
    ["-O qcow2 -o cluster_size=2k", /a power of two from 4 KiB to 2 MiB/],
    ["-O qcow2 -c -o compat=0.10,compression_type=zstd", /needs compat=1.1/],
    ['-O vmdk -o toolsversion=1"', /a whole number/],
    ["-O vmdk -c", /sparse VMDK cannot be compressed/],
    ["-O vmdk -o subformat=streamOptimized,adapter_type=sata", /Use ide or lsilogic/],
    ["-O vmdk -o compat6,hwversion=13", /mutually exclusive/],
    ["-O vmdk -o subformat=streamOptimized --reflink", /not supported for vmdk output/],
    ["-O vpc -o subformat=fixed -c", /fixed VHD cannot be compressed/],
  ] as const) {
    it(`refuses ${args}`, async () => {
      const { status, stderr } = await runDecant(`convert ${args} blank:1Mi null:`.split(" "));
      assert.equal(status, 2);
      assert.match(stderr, message);
    });
  }

  it("takes qemu-img's spellings, and warns that the digest is not the file's", () =>
    inFolder(async (at, cwd) => {
      const run = (args) => runDecant(`convert -q --digest ${args}`.split(" "), { cwd });
      assert.match(
        (await run("-O vpc -o subformat=fixed,force_size blank:1Mi a.vhd")).stderr,
        /^[^\n]*DIGEST_NOT_OF_TARGET\]\n$/,
      );
      await run("-c -O vmdk -o adapter_type=lsilogic,subformat=streamOptimized blank:1Mi a.vmdk");
      assert.match(fs.readFileSync(at("a.vmdk"), "latin1"), /ddb\.adapterType = "lsilogic"/);
    }));
});
