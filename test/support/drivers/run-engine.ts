/**
 * Runs an in-memory image through the real engine, as a file with random access or as a stream in chosen chunks.
 */
import fs from "node:fs";
import path from "node:path";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import { errorCode, type ErrorCode } from "../../../importer/contract/outcome.ts";
import { DataProcessor } from "../../../importer/processor/data-processor.ts";
import type { Report } from "../../../importer/processor/report.ts";
import { openFile } from "../../../importer/sources/file.ts";
import type { Source } from "../../../importer/sources/source.ts";
import { NULL_TARGET } from "../../../importer/targets/null.ts";
import { openTarget } from "../../../importer/targets/open-target.ts";
import { timeCheck } from "../check-times.ts";
import { streamOf } from "../fakes/streams.ts";
import { inlineLimit } from "../system/inline-writes.ts";
import { plainRun } from "./run-options.ts";

export type AccessKind = "file" | "stream";

export interface EngineOptions {
  /** Of a stream: the length of its i-th piece. Default: all at once. */
  readonly pieces?: (piece: number) => number;
  readonly decoders?: DecoderChoice;
  /** False: decode and throw away. */
  readonly keep?: boolean;
  readonly signal?: AbortSignal;
  /** Holds the image, the disk and the spill file. */
  readonly folder: string;
}

export interface EngineResult {
  /** Undefined: the disk is complete. */
  readonly code: ErrorCode | undefined;
  readonly error: unknown;
  readonly report: Report | undefined;
  /** The disk, if it was kept and is no longer than MAX_LOADED_BYTES. */
  readonly disk: Buffer | undefined;
}

/** Longer disks are not read. */
const MAX_LOADED_BYTES = 64 * 1024 * 1024;

export async function runEngine(bytes: Uint8Array, access: AccessKind, options: EngineOptions): Promise<EngineResult> {
  // Tests run thousands of small images, and a thread's start would take five times as long as each run.
  using _ = inlineLimit(Infinity);
  const source = access === "stream" ? streamSource(bytes, options) : fileSource(bytes, options.folder);
  return await runEngineOnSource(source, options);
}

/** Writes disk.raw in the folder. */
export async function runEngineOnSource(source: Source, options: EngineOptions): Promise<EngineResult> {
  const target = options.keep === false ? NULL_TARGET : path.join(options.folder, "disk.raw");
  const settings = { ...plainRun, decoders: options.decoders ?? "auto", spillFolder: options.folder };
  const processor = new DataProcessor(
    source,
    openTarget(target, { force: true }),
    settings,
    options.signal ?? new AbortController().signal,
  );
  const checkTimes = timeCheck();
  try {
    const report = { ...(await processor.run()), ...settings.warnings.shown() };
    checkTimes(JSON.stringify(report.usage));
    const kept = options.keep !== false && report.virtualSize <= MAX_LOADED_BYTES;
    return { code: undefined, error: undefined, report, disk: kept ? fs.readFileSync(target) : undefined };
  } catch (error) {
    return { code: errorCode(error), error, report: undefined, disk: undefined };
  }
}

function fileSource(bytes: Uint8Array, folder: string): Source {
  const file = path.join(folder, "image");
  fs.writeFileSync(file, bytes);
  return openFile(file);
}

function streamSource(bytes: Uint8Array, options: EngineOptions): Source {
  const stream = streamOf(bytes, options.pieces);
  return {
    name: "a stream",
    path: undefined,
    size: undefined,
    file: undefined,
    stream: () => stream,
    close: () => undefined,
  };
}
