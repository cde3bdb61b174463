#!/usr/bin/env -S node --disable-sigusr1
/**
 * `cdi-image-size-detection`, which CDI's controller runs to get the size of the disk in a PVC. The termination message
 * is the size in bytes. Failures are reported by the exit status and the log.
 *
 * Like `qemu-img info`, it reads only the headers and does not decompress or unpack.
 */
import { parseArgs } from "node:util";
import { HEAD_LENGTH, TAIL_LENGTH } from "../formats/disk-format.ts";
import { FormatError } from "../formats/errors.ts";
import { detectFormat } from "../formats/registry.ts";
import { driveParser } from "../importer/io/drive-parser.ts";
import { SourceError, UsageError, asError } from "../importer/errors.ts";
import { openFile } from "../importer/sources/file.ts";
import { openWorkerLog, writeToStandardError } from "../importer/worker/log.ts";
import { workerPaths } from "../importer/worker/paths.ts";
import { writeTerminationLog } from "../importer/worker/termination-log.ts";
import { processIo, type CommandIo } from "./output/command-io.ts";

/** CDI's exit statuses. */
const EXITS = { found: 0, wrongArguments: 1, wrongFile: 2, wrongPath: 3, messageNotWritten: 4, unknown: 5 } as const;

const SCHEME = "file://";

const io = processIo();
io.exit(await run(process.argv.slice(2), io));

async function run(args: readonly string[], { env }: CommandIo): Promise<number> {
  const log = openWorkerLog({ verbosity: 0, write: writeToStandardError, now: () => new Date() });
  let size: number;
  try {
    size = await readVirtualSize(readImagePath(args));
  } catch (error) {
    log.error("cannot determine the image size", error);
    return exitOf(error);
  }
  log.info("detected the image size", { virtualSize: size });
  const path = workerPaths(env).terminationLog;
  try {
    writeTerminationLog(path, String(size));
    return EXITS.found;
  } catch (error) {
    log.error("cannot write the termination message", error, { path });
    return EXITS.messageNotWritten;
  }
}

/** @throws UsageError */
function readImagePath(args: readonly string[]): string {
  const { "image-path": path = "", scheme } = parse(args);
  if (path === "") throw new UsageError("-image-path is required");
  if (scheme !== SCHEME && scheme !== "") {
    throw new UsageError(`unsupported -scheme=${scheme.slice(0, 100)}: only ${SCHEME} is supported`);
  }
  return path;
}

function parse(args: readonly string[]): { readonly "image-path"?: string | undefined; readonly scheme: string } {
  // CDI passes Go-style flags with one dash.
  const twoDashes = args.map((arg) => (/^-[a-z]{2}/.test(arg) ? `-${arg}` : arg));
  try {
    const options = { "image-path": { type: "string" }, scheme: { type: "string", default: SCHEME } } as const;
    return parseArgs({ args: twoDashes, options, strict: true, allowPositionals: false }).values;
  } catch (error) {
    throw new UsageError(asError(error).message);
  }
}

/** Returns the size in bytes. @throws SourceError, FormatError */
async function readVirtualSize(path: string): Promise<number> {
  const source = openFile(path);
  try {
    const { file } = source;
    if (file === undefined) throw new SourceError("SOURCE_UNAVAILABLE", `${path} is neither a file nor a block device`);
    const head = new Uint8Array(Math.min(HEAD_LENGTH, file.size));
    const tail = new Uint8Array(Math.min(TAIL_LENGTH, file.size));
    await file.readAt(head, 0);
    await file.readAt(tail, file.size - tail.length);
    const image = await driveParser(detectFormat(head, tail).open(file.size), file);
    if (image.virtualSize === undefined) throw new Error("an image file must have a virtual size");
    return image.virtualSize;
  } finally {
    source.close();
  }
}

function exitOf(error: unknown): number {
  if (error instanceof UsageError) return EXITS.wrongArguments;
  if (error instanceof SourceError && error.code === "SOURCE_NOT_FOUND") return EXITS.wrongPath;
  return error instanceof FormatError || error instanceof SourceError ? EXITS.wrongFile : EXITS.unknown;
}
