/** The data processor, including the steps of its phases: the target gets the complete disk or nothing. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { FormatError } from "../../../formats/errors.ts";
import { qcow2 } from "../../../formats/qcow2/qcow2.ts";
import { Interrupted, SourceError, TargetError, UsageError } from "../../../importer/errors.ts";
import { DataProcessor } from "../../../importer/processor/data-processor.ts";
import type { Report } from "../../../importer/processor/report.ts";
import type { RunOptions } from "../../../importer/processor/run-options.ts";
import { openFile } from "../../../importer/sources/file.ts";
import type { Source } from "../../../importer/sources/source.ts";
import { openTarget } from "../../../importer/targets/open-target.ts";
import type { Target } from "../../../importer/targets/target.ts";
import { ovaEntries } from "../../support/builders/ova.ts";
import { dataFirst } from "../../support/builders/qcow2.ts";
import { sampleBytes, samples } from "../../support/builders/sample-images.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { readDisk } from "../../support/drivers/parse.ts";
import { plainRun } from "../../support/drivers/run-options.ts";
import { recordingTarget } from "../../support/fakes/recording-target.ts";
import { failingStream, streamOf } from "../../support/fakes/streams.ts";
import { withFolder } from "../../support/system/loop-device.ts";
import { writeThreaded } from "../../support/system/inline-writes.ts";

const MIB = 1024 * 1024;
const image = sampleBytes("qcow2/zlib.qcow2");
const disk = Buffer.from(readDisk(qcow2, image));

interface Scenario {
  readonly options?: Partial<RunOptions>;
  /** Opens the source; the default is a file containing `bytes`. */
  readonly source?: (file: string) => Source;
  readonly target?: (name: string) => Target;
  readonly signal?: AbortSignal;
}

interface Result {
  readonly report: Report;
  readonly disk: Buffer;
}

/** Converts in a temporary directory, and asserts that a failure leaves no output. */
async function runProcessor(bytes: Uint8Array, scenario: Scenario = {}): Promise<Result> {
  return await withFolder(async (folder) => {
    const [file, name] = [path.join(folder, "image"), path.join(folder, "disk.raw")];
    fs.writeFileSync(file, bytes);
    const source = (scenario.source ?? openFile)(file);
    const target = (scenario.target ?? openTarget)(name);
    const signal = scenario.signal ?? new AbortController().signal;
    const options = { ...plainRun, ...scenario.options };
    const processor = new DataProcessor(source, target, options, signal);
    try {
      const report = { ...(await processor.run()), ...options.warnings.shown() };
      return { report, disk: fs.existsSync(name) ? fs.readFileSync(name) : Buffer.alloc(0) };
    } catch (error) {
      assert.deepEqual(fs.readdirSync(folder), ["image"], "nothing is left");
      throw error;
    }
  });
}

/** A source without random access. */
function streamSource(bytes: Uint8Array, onClose: () => void = () => undefined): Source {
  const stream = streamOf(bytes, (i) => 1 + ((i * 7919) % 100_000));
  return {
    name: "a stream",
    path: undefined,
    size: bytes.length,
    file: undefined,
    stream: () => stream,
    close: onClose,
  };
}

function phasesOf({ phases }: Report): string {
  return phases.map(({ phase, outcome }) => `${phase}${outcome === undefined ? "" : ` ${outcome}`}`).join(", ");
}

describe("DataProcessor", () => {
  it("converts an image with random access", async (context) => {
    for (const threads of [1, 2]) {
      const started = threads > 1 ? writeThreaded(context) : undefined;
      const result = await runProcessor(image, { options: { threads } });
      assert.notEqual(started?.(), 0);
      assert.ok(result.disk.equals(disk));
      assert.equal(phasesOf(result.report), "Info random-access, Convert converted, Resize resized, Complete");
      const { wrappers, format, virtualSize, bytesWritten, bytesZeroed, spilledBytes, warnings } = result.report;
      assert.deepEqual([wrappers, format, virtualSize, spilledBytes, warnings], [[], "qcow2", disk.length, 0, []]);
      assert.equal(bytesWritten + bytesZeroed, disk.length);
      assert.ok(bytesWritten > 0 && bytesWritten < disk.length);
    }
  });

  it("transfers a plain or gzip-compressed stream", async (context) => {
    const started = writeThreaded(context);
    for (const [bytes, wrappers] of [
      [image, []],
      [zlib.gzipSync(image), ["gzip"]],
    ] as const) {
      const result = await runProcessor(new Uint8Array(0), {
        source: () => streamSource(bytes),
        options: { threads: 2 },
      });
      assert.ok(result.disk.equals(disk));
      assert.equal(phasesOf(result.report), "Info stream, Transfer on-target, Resize resized, Complete");
      assert.deepEqual([result.report.wrappers, result.report.bytesRead], [wrappers, bytes.length]);
    }
    assert.ok(started() > 0);
  });

  it("reads a compressed file as a stream", async () => {
    const result = await runProcessor(zlib.zstdCompressSync(image));
    assert.ok(result.disk.equals(disk));
    assert.equal(phasesOf(result.report), "Info stream, Transfer on-target, Resize resized, Complete");
  });

  it("spills a stream whose data precedes its metadata, and fails without a scratch directory", async () => {
    const clusters = 500;
    const bytes = dataFirst(clusters);
    const options = { spillFolder: "/tmp" };
    const result = await runProcessor(new Uint8Array(0), { source: () => streamSource(bytes), options });
    assert.equal(phasesOf(result.report), "Info stream, Transfer spilled, Convert converted, Resize resized, Complete");
    assert.ok(result.report.spilledBytes > 0);
    assert.ok(result.disk.equals(bytes.subarray(65_536, (1 + clusters) * 65_536)));
    await assert.rejects(runProcessor(new Uint8Array(0), { source: () => streamSource(bytes) }), (error) => {
      return (
        error instanceof FormatError && error.code === "FORMAT_UNSUPPORTED" && /option scratch/.test(error.remedy ?? "")
      );
    });
  });

  it("grows the disk to finalSize, which is called with the virtual size", async () => {
    const size = disk.length + 3 * MIB + 512;
    for (const scenario of [{}, { source: () => streamSource(image) }]) {
      const result = await runProcessor(image, { ...scenario, options: { finalSize: () => size } });
      assert.equal(result.disk.length, size);
      assert.ok(result.disk.subarray(0, disk.length).equals(disk));
      assert.ok(result.disk.subarray(disk.length).equals(Buffer.alloc(size - disk.length)));
      const refuse = (virtualSize: number): never => {
        throw new UsageError(`${virtualSize} bytes are too many`);
      };
      await assert.rejects(runProcessor(image, { ...scenario, options: { finalSize: refuse } }), (error) => {
        return error instanceof UsageError && error.message.includes(`${disk.length} bytes`);
      });
    }
  });

  it("zeroes the grown tail on a target that does not start zeroed", async () => {
    for (const scenario of [{}, { source: () => streamSource(image) }]) {
      const target = recordingTarget({ size: disk.length + MIB });
      await runProcessor(image, { ...scenario, target: () => target, options: { finalSize: () => disk.length + MIB } });
      const zeroed = target.calls.filter(([name]) => name === "zero");
      assert.ok(zeroed.some(([, offset, length]) => offset + length === disk.length + MIB));
      assert.ok(target.disk.subarray(disk.length).equals(Buffer.alloc(MIB)));
    }
  });

  it("verifies the source checksum and leaves no disk on a mismatch", async () => {
    const hex = createHash("sha256").update(image).digest("hex");
    const result = await runProcessor(image, { options: { checksum: { algorithm: "sha256", hex } } });
    assert.ok(result.disk.equals(disk));
    assert.match(phasesOf(result.report), /^Info stream, Transfer/);
    const wrong = { algorithm: "sha256", hex: hex.replace(/^./, (digit) => (digit === "0" ? "1" : "0")) } as const;
    await assert.rejects(runProcessor(image, { options: { checksum: wrong } }), (error) => {
      return error instanceof SourceError && error.code === "SOURCE_CHECKSUM";
    });
  });

  it("reports the disk's digest, including after a resize and for a null: target", async () => {
    const size = disk.length + MIB;
    const digest = createHash("sha256").update(disk).digest("hex");
    const grown = createHash("sha256").update(disk).update(Buffer.alloc(MIB)).digest("hex");
    assert.equal((await runProcessor(image, { options: { digest: true } })).report.digest, digest);
    assert.equal(
      (await runProcessor(image, { options: { digest: true, finalSize: () => size } })).report.digest,
      grown,
    );
    const none = (): Target => openTarget("null:");
    assert.equal((await runProcessor(image, { options: { digest: true }, target: none })).report.digest, digest);
    assert.equal(
      (await runProcessor(image, { options: { digest: true, finalSize: () => size }, target: none })).report.digest,
      grown,
    );
  });

  it("rejects a digest or verification for a null: target that it cannot provide", async () => {
    const target = (): Target => openTarget("null:");
    await assert.rejects(runProcessor(zlib.gzipSync(image), { options: { digest: true }, target }), /read twice/);
    await assert.rejects(runProcessor(image, { options: { verify: true }, target }), /discards its data/);
  });

  it("rejects an image whose size differs from the capacity that its source announced", async () => {
    const announcing = (capacity: number): Scenario => ({ source: () => ({ ...streamSource(image), capacity }) });
    assert.ok((await runProcessor(image, announcing(disk.length))).disk.equals(disk));
    await assert.rejects(runProcessor(image, announcing(disk.length + 512)), { code: "SOURCE_CHANGED" });
  });

  it("verifies the target and reports the offset of the first difference", async () => {
    assert.ok((await runProcessor(image, { options: { verify: true } })).disk.equals(disk));
    for (const at of [0, 70_001, disk.length - 1]) {
      const corruptingTarget = (name: string): Target => {
        const target = openTarget(name);
        const overrides: Partial<Target> = {
          nextData: (offset) => offset,
          readAt(into, offset) {
            const count = target.readAt(into, offset);
            if (offset <= at && at < offset + count) into[at - offset] = (into[at - offset] ?? 0) ^ 1;
            return count;
          },
        };
        return new Proxy(target, {
          get: (of, key) => {
            if (Object.hasOwn(overrides, key)) return overrides[key as keyof Target];
            const value: unknown = Reflect.get(of, key, of);
            return typeof value === "function" ? value.bind(of) : value;
          },
        });
      };
      await assert.rejects(runProcessor(image, { options: { verify: true }, target: corruptingTarget }), (error) => {
        return error instanceof TargetError && error.code === "TARGET_IO" && error.context["offset"] === at;
      });
    }
  });

  it("reports a format warning, and fails on it in strict mode", async () => {
    const layer = sampleBytes("parallels/expanding.hds");
    const { report } = await runProcessor(layer);
    assert.deepEqual(
      report.warnings.map(({ code }) => code),
      ["PARALLELS_ONE_LAYER"],
    );
    await assert.rejects(runProcessor(layer, { options: { strict: true } }), (error) => {
      return error instanceof FormatError && /PARALLELS_ONE_LAYER/.test(error.message);
    });
  });

  it("reports an archive warning, and fails on it in strict mode", async () => {
    // The disk's length differs from the descriptor's.
    const vmdk = sampleBytes("vmdk/stream-optimized.vmdk");
    const disks = [{ name: "disk.vmdk", content: vmdk }];
    const ova = buildTar(
      ovaEntries({ disks }).map((entry) => {
        return entry.name === "disk.vmdk" ? { ...entry, content: Buffer.concat([vmdk, Buffer.alloc(512)]) } : entry;
      }),
    );
    // A stream detects this only at the end of the archive.
    for (const archive of [ova, zlib.gzipSync(ova)]) {
      const { report } = await runProcessor(archive);
      assert.deepEqual(
        report.warnings.map(({ code }) => code),
        ["OVA_SIZE_DIFFERS"],
      );
      await assert.rejects(runProcessor(archive, { options: { strict: true } }), (error) => {
        return error instanceof FormatError && /OVA_SIZE_DIFFERS/.test(error.message);
      });
    }
  });

  it("leaves no output for a rejected or truncated image", async (context) => {
    for (const { name, refused } of samples().filter((sample) => sample.refused !== undefined)) {
      await assert.rejects(
        runProcessor(sampleBytes(name)),
        (error) => error instanceof FormatError && error.code === refused,
      );
    }
    for (const threads of [1, 2]) {
      const started = threads > 1 ? writeThreaded(context) : undefined;
      const cut = image.subarray(0, image.length - 5000);
      await assert.rejects(runProcessor(cut, { options: { threads } }), FormatError);
      await assert.rejects(runProcessor(cut, { source: () => streamSource(cut), options: { threads } }), FormatError);
      assert.notEqual(started?.(), 0);
    }
    await assert.rejects(runProcessor(zlib.gzipSync(image).subarray(0, -4)), FormatError);
  });

  it("rethrows a stream error and closes the source", async () => {
    const failure = new SourceError("SOURCE_UNAVAILABLE", "the cable was cut");
    let closes = 0;
    const source = (): Source => ({
      ...streamSource(image, () => (closes += 1)),
      stream: () => failingStream(image, 90_000, failure),
    });
    await assert.rejects(runProcessor(image, { source }), failure);
    assert.ok(closes > 0);
  });

  it("stops when aborted before the start or while waiting for data", async () => {
    const stopped = new AbortController();
    stopped.abort();
    await assert.rejects(runProcessor(image, { signal: stopped.signal }), Interrupted);
    const stop = new AbortController();
    const stallingSource = (): Source => {
      const inner = streamOf(image.subarray(0, 100_000));
      let end: (() => void) | undefined;
      return {
        ...streamSource(image, () => end?.()),
        stream: () => ({
          async read(into) {
            const count = await inner.read(into);
            if (count > 0) return count;
            setTimeout(() => stop.abort(), 20);
            await new Promise<void>((resolve) => (end = resolve)); // the source stalls
            return 0;
          },
          close: () => undefined,
        }),
      };
    };

    await assert.rejects(
      runProcessor(image, { source: stallingSource, signal: stop.signal, options: { threads: 2 } }),
      Interrupted,
    );
  });

  it("reports the phase and the progress, not counting holes", async () => {
    await withFolder(async (folder) => {
      const file = path.join(folder, "image");
      fs.writeFileSync(file, image);
      const target = openTarget(path.join(folder, "disk.raw"));
      const processor = new DataProcessor(openFile(file), target, plainRun, new AbortController().signal);
      assert.deepEqual(processor.progress, { phase: "Info", done: 0, total: image.length });
      await processor.run();
      const { phase, done, total } = processor.progress;
      assert.deepEqual([phase, done], ["Complete", total]);
      assert.ok(
        total !== undefined && total > 0 && total < disk.length,
        `${total} of ${disk.length}: holes do not count`,
      );
    });
  });
});
