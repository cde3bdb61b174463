/**
 * What holds for every format of the registry that has a table, beyond output-formats.test.ts.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { measure } from "../../cmd/bench/measure.ts";
import { GIB, KIB, MIB, TIB } from "../../formats/helpers/bytes.ts";
import { convert } from "../../importer/index.ts";
import { chooseOutput } from "../../importer/targets/output/output.ts";
import { noise } from "../support/builders/noise.ts";
import { OUTPUTS } from "../support/builders/outputs.ts";
import { qemuImg, qemuIo } from "../support/builders/qcow2.ts";
import { assertHolds, assertValid, inFolder, put, qemuIoAs, requireOutputReaders } from "../support/output-readers.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { countThreads, writeThreaded } from "../support/system/inline-writes.ts";

const skip = requireOutputReaders();

function withOptions(outputFormat, formatOptions, compression?) {
  const options = { outputFormat, formatOptions, compression };
  const { format } = chooseOutput(options);
  return { format, options, title: `${format.title} with ${JSON.stringify({ ...formatOptions, compression })}` };
}

const TABLES = OUTPUTS.filter(({ format }) => format.layout.kind === "table");
const VARIANTS = [
  withOptions("vhdx", { block_size: "8M" }),
  withOptions("qcow2", { compat: "0.10", cluster_size: "4k" }),
  withOptions("qcow2", { compat: "0.10", cluster_size: "4096" }, "zlib"),
  withOptions("qcow2", { cluster_size: "2M" }),
  withOptions("qcow2", { cluster_size: "2M" }, "zlib"),
];

/** Half of its bits are random, and it has holes of several lengths. */
const DISK = Buffer.from(noise(1, 12 * MIB + 512).map((byte) => byte & 0x0f))
  .fill(0, 3 * MIB + 700, 7 * MIB)
  .fill(0, 9 * MIB, 9 * MIB + 72 * KIB);

for (const { format, title, options } of [...TABLES, ...VARIANTS]) {
  const { blockSize } = format.layout.open(chooseOutput(options).options);

  describe(`a ${title}`, { skip }, () => {
    it("is the same file whatever the threads, and QEMU can add blocks to it", (context) =>
      inFolder(async (at) => {
        const started = writeThreaded(context);
        qemuImg("convert", "-c", "-O", "qcow2", "-o", "compression_type=zstd", put(at("raw"), DISK), at("image"));
        const files = new Set();
        // Only compressed data may wait in a temporary file.
        const scratch = options.compression === undefined ? at("missing") : undefined;
        for (const threads of [1, 3]) {
          await convert(at("image"), at("out"), {
            ...options,
            scratch,
            threads,
            size: "64Mi",
            force: true,
            verify: true,
          });
          assert.ok(started() >= threads, `${started()} of ${threads} threads ran`);
          files.add(hash("sha256", fs.readFileSync(at("out"))));
        }
        assert.equal(files.size, 1);
        assertHolds(at("out"), format, at("raw"), 64 * MIB, [[0, 14 * MIB]]);
        qemuIoAs(format, at("out"), ["write -P 9 50M 70k"]);
        qemuIoAs({ name: "raw" }, at("raw"), ["truncate 64M", "write -P 9 50M 70k"]);
        assertHolds(at("out"), format, at("raw"), 64 * MIB, [[49 * MIB, 2 * MIB]]);
      }));

    it("takes no space for the blocks that are zeros, or that an overlay zeroes", () =>
      inFolder(async (at) => {
        const length = Math.max(2 * MIB, blockSize);
        const disk = Buffer.alloc(4 * length, noise(2, 9999)).fill(0, length, 3 * length);
        await convert(put(at("raw"), disk), at("direct"), options);
        const base = Buffer.from(disk)
          .fill(1, length, length + 64 * KIB)
          .fill(2, 2 * length, 3 * length);
        qemuImg("create", "-f", "qcow2", "-F", "raw", "-b", put(at("base"), base), at("top"));
        qemuIo(at("top"), [`write -z ${length} 64k`, `write -z ${2 * length} ${length}`]);
        await convert(at("base"), at("out"), { ...options, overlays: [at("top")] });
        assertHolds(at("out"), format, at("raw"), disk.length);
        await convert(`blank:${disk.length}`, at("blank"), options);
        const [blank, direct, out] = ["blank", "direct", "out"].map((name) => fs.statSync(at(name)).size);
        assert.ok(
          Math.max(direct, out) - blank <= 2 * length + 2 * blockSize * Number(format.name === "qcow2") + 16 * KIB,
        );
      }));

    it("makes room for the table of a stream that turns out to be large", () =>
      inFolder(async (at) => {
        const size = Math.min(2000 * GIB, format.maxSize(chooseOutput(options).options));
        const disk = Buffer.alloc(20 * MIB, 7).fill(8, 9 * MIB);
        await convert(put(at("gz"), gzipSync(disk)), at("out"), { ...options, size, verify: true, direct: true });
        assertValid(at("out"), format, size);
        qemuIoAs(format, at("out"), [
          "read -P 7 0 9M",
          "read -P 8 9M 11M",
          "read -P 0 20M 9M",
          `read -P 0 ${size - MIB} 1M`,
        ]);
      }));

    it("holds data whose map overflows the cache", () =>
      inFolder(async (at) => {
        // These places share a slot of the cache, if the blocks have at most 2 MiB.
        const places = [0, 5 * MIB, TIB / 2, TIB, TIB + 9 * MIB];
        qemuImg("create", "-f", "qcow2", at("image"), String(TIB + GIB));
        qemuIo(
          at("image"),
          places.toReversed().map((place, index) => `write -P ${places.length - index} ${place} 68k`),
        );
        for (const source of [at("image"), fs.createReadStream(at("image"))]) {
          await convert(source, at("out"), { ...options, verify: true, force: true });
          assertValid(at("out"), format, TIB + GIB);
          const reads = places.flatMap((place, index) => [
            `read -P ${index + 1} ${place} 68k`,
            `read -P 0 ${place + 68 * KIB} 3M`,
          ]);
          qemuIoAs(format, at("out"), reads);
        }
      }));
  });
}

describe("threads that take turns", { skip }, () => {
  const VDI = { outputFormat: "vdi", force: true };
  /** The first thread runs all jobs until the others have started, and the limit makes the import outlast that. */
  const THREADS = { threads: 4, limitWriteRate: 16 * MIB };
  const withImage = (context, use) =>
    inFolder(async (at, folder) => {
      await convert(put(at("raw"), Buffer.alloc(72 * MIB, DISK)), at("image"), {
        outputFormat: "qcow2",
        compression: "zlib",
        compressionLevel: 1,
      });
      const started = countThreads(context);
      await use(at, put(at("image"), fs.readFileSync(at("image"))), folder);
      assert.ok(started() >= THREADS.threads, `${started()} threads ran`);
    });

  it("write the same file as one thread", (context) =>
    withImage(context, async (at, image) => {
      const files = new Set();
      for (const options of [{ threads: 1 }, THREADS]) {
        await convert(image, at("out"), { ...VDI, ...options });
        files.add(hash("sha256", fs.readFileSync(at("out"))));
      }
      assert.equal(files.size, 1);
    }));

  it("all end after a damaged cluster", (context) =>
    withImage(context, async (at, image, folder) => {
      const bytes = fs.readFileSync(image);
      put(image, bytes.fill(0xff, bytes.length - 5 * MIB, bytes.length - 5 * MIB + 100 * KIB));
      await assert.rejects(convert(image, at("out"), { ...VDI, ...THREADS }), { code: "FORMAT_CORRUPT" });
      assert.deepEqual(fs.readdirSync(folder), ["image", "raw"]);
    }));
});

describe("a disk of 2 TB with data in every part of its map", { skip }, () => {
  it("stays within the memory bound in the format with the largest map", () =>
    inFolder(async (at) => {
      const fd = fs.openSync(at("raw"), "w");
      for (let offset = 0; offset < 2000 * GIB; offset += 128 * MIB) fs.writeSync(fd, "\x07".repeat(512), offset);
      fs.ftruncateSync(fd, 2000 * GIB);
      fs.closeSync(fd);
      const run = (source) =>
        measure(
          `sh bin/decant convert -q --force --no-flush --threads 2 -O vmdk ${source} "$OUT"`,
          { OUT: at("out"), RAW: at("raw") },
          ROOT,
        );
      // The first run after a change compiles the sources, which takes memory that later ones do not.
      await run("blank:1Gi");
      const { peakRssBytes } = await run('"$RAW"');
      assert.ok(peakRssBytes < 150e6, `${peakRssBytes} bytes`);
      qemuIoAs(
        { name: "vmdk" },
        at("out"),
        [0, 1000 * GIB, 2000 * GIB - 128 * MIB].flatMap((place) => [
          `read -P 7 ${place} 512`,
          `read -P 0 ${place + 512} 1M`,
        ]),
      );
    }));
});
