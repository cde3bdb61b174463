/**
 * Runs one conversion, for convert() and convertAllDisks(). This module's types depend on Node.js's typings, so the
 * package's public declarations must not import it.
 */
import os from "node:os";
import path from "node:path";
import { performance } from "node:perf_hooks";
import { COMPRESSION_LEVELS } from "../../formats/codecs/cluster-encoder.ts";
import { FormatError } from "../../formats/errors.ts";
import { advise, OPTION, wordWarnings } from "../../formats/remedy.ts";
import { asError, UsageError } from "../errors.ts";
import { parseChecksum, withAlgorithm } from "../io/checksum.ts";
import type { Progress } from "../phases.ts";
import { importOf } from "../processor/overlays/chain-import.ts";
import type { Import } from "../processor/overlays/chain-import.ts";
import type { Report } from "../processor/report.ts";
import type { Role } from "../processor/role.ts";
import type { RunOptions } from "../processor/run-options.ts";
import { stagesOf, throughputOf } from "../processor/usage.ts";
import { piecesAround } from "../sources/pieces-around.ts";
import { sourceTypeOf } from "../sources/registry.ts";
import type { Source } from "../sources/source.ts";
import { Resources } from "../system/resources.ts";
import { openTarget } from "../targets/open-target.ts";
import type { TargetOptions } from "../targets/open-target.ts";
import type { Target } from "../targets/target.ts";
import { isSameStorage } from "../system/same-storage.ts";
import { newerSnapshotWarnings } from "../unwrap/newer-snapshots.ts";
import { Call, nameOf } from "./call.ts";
import type { PendingSource } from "./call.ts";
import { CONVERT_RULES } from "./check-options.ts";
import { readChecksumFile } from "./checksum-file.ts";
import { defaultThreads } from "./defaults.ts";
import { checkExclusive } from "./exclusive-options.ts";
import { probeOverlays } from "./overlays.ts";
import { growthTo } from "./size.ts";
import type { ConvertOptions, ConvertResult } from "./types.ts";
import { refuseEncryptedExtent } from "../unwrap/encrypted-extent.ts";

const PROGRESS_INTERVAL_MS = 100;
const JOIN_PIECES = advise`If the numbered files beside it are its other pieces, use ${OPTION.join}, else ${OPTION.noJoin}.`;
const NOT_RAW_SUFFIX = /\.(?:qcow2?|qed|vmdk|vdi|vhdx?|vpc|ova|gz|xz|zst|bz2|lz4|lzma|zip|7z|tar)$/i;

/** Hooks that convertAllDisks() uses when the disk is one of several. */
export interface ConvertHooks {
  readonly role?: Role;
  /** Called with each target that is opened, so that the caller can commit all disks together at the end. */
  readonly onTarget?: (target: Target) => void;
  readonly warningsOf?: (source: Source) => Call["warnings"];
}

export async function convertOne(
  adopt: (resources: Resources) => PendingSource,
  target: string | URL,
  options: ConvertOptions,
  { warningsOf, role, onTarget }: ConvertHooks = {},
): Promise<ConvertResult> {
  const started = performance.now();
  await using resources = new Resources();
  const pending = adopt(resources);
  if (typeof target !== "string" && !(target instanceof URL)) throw new UsageError("the target must be a path");
  const targetName = nameOf(target);
  const call = new Call(options, CONVERT_RULES, resources, targetName);
  const given = toRunOptions(targetName, options, call);
  const openOwn = targetOpener(targetName, options, call, onTarget);
  // Open the target before a remote source, so that a bad target does not waste a one-time download link. A local
  // source is opened before the target, since the two may be the same file.
  const early = isRemote(pending) ? openOwn() : undefined;
  if (early !== undefined && role?.followedBy === undefined) resources.use({ close: () => early.abort() });
  const { checksumFile, overlays: names = [] } = options;
  const listed =
    checksumFile === undefined ? undefined : await readChecksumFile(checksumFile, pending, names.map(nameOf), call);
  const overlays = names.length === 0 ? [] : await probeOverlays(pending, targetName, options, call, given, listed);
  // A redirect from https to http is allowed if there is a checksum, which would reveal any tampering.
  const open = (): Promise<Source> => call.open(pending, { allowsDowngrade: (listed ?? given.checksum) !== undefined });
  const opened = await open();
  const runOptions = { ...given, checksum: listed?.checksumOf(pending, opened.pieces) ?? given.checksum };
  call.warnings.push(...(warningsOf?.(opened) ?? []));
  if (opened.path !== undefined && options.format === undefined) await refuseEncryptedExtent(opened.path);
  const isPiece =
    !call.follows && options.join === undefined && opened.path !== undefined && (await mayBePiece(opened.path));
  if (isPiece)
    call.warnings.push({
      code: "SOURCE_MAY_BE_PIECE",
      message: `only ${opened.name} was read. `,
      advice: JOIN_PIECES,
    });
  if (opened.path !== undefined) call.warnings.push(...(await newerSnapshotWarnings(opened.path, overlays.length > 0)));
  refuseOwnInput(opened, targetName, options);
  const endpoints = { source: opened, target: early ?? openOwn(), reopenTarget: openOwn };
  if (
    options.resume === true &&
    endpoints.target.kind === "block-device" &&
    endpoints.target.checkpoints === undefined
  ) {
    call.warnings.push({
      code: "NO_CHECKPOINT",
      message: "",
      advice: advise`${OPTION.resume} has no effect on a device without DECANT_STATE_DIR`,
    });
  }
  const { onProgress } = options;
  const chain = { overlays, reopenBase: open };
  const attempts = importOf(endpoints, { ...runOptions, warnings: call.warnings }, call.signal, chain, role);
  const running =
    onProgress === undefined ? attempts.run() : runWithProgress(attempts, call, onProgress, runOptions.digest);
  const report = await running.catch((error: unknown) => {
    if (!isPiece || !(error instanceof FormatError) || "warnings" in error.context) throw error;
    throw new FormatError(error.code, error.message, {
      remedy: JOIN_PIECES,
      context: error.context,
      cause: error.cause,
    });
  });
  const { seconds, bottleneck } = throughputOf(report.usage, performance.now() - started);
  return {
    source: opened.name,
    wrappers: report.wrappers,
    format: report.format,
    virtualSize: report.virtualSize,
    size: report.size,
    firmware: report.firmware,
    bytesRead: report.bytesRead,
    bytesWritten: report.bytesWritten,
    ...(report.totals.bytesShared === 0 ? {} : { bytesShared: report.totals.bytesShared }),
    bytesZeroed: report.bytesZeroed,
    spilledBytes: report.spilledBytes,
    resumes: report.resumes,
    seconds,
    phases: report.phases,
    stages: stagesOf(report.usage),
    ...(bottleneck !== undefined && { bottleneck }),
    warnings: wordWarnings(report.warnings),
    notes: wordWarnings([...(listed?.notes ?? []), ...call.notes, ...report.notes]),
    target: endpoints.target.name,
    ...(options.outputFormat === "qcow2" && { outputFormat: "qcow2" }),
    ...(options.compression !== undefined && { compression: options.compression }),
    ...(report.digest === undefined ? {} : { digest: report.digest }),
  };
}

async function mayBePiece(file: string): Promise<boolean> {
  const found = piecesAround(file);
  if (found === undefined) return false;
  const { judgePieces } = await import("../sources/piece-evidence.ts");
  const verdict = await judgePieces(path.dirname(file), found);
  return verdict !== "whole" && (verdict !== "may-be-whole" || found.style === "split");
}

export function isRemote(source: PendingSource): boolean {
  return typeof source === "string" && !["file", "stdin", "blank"].includes(sourceTypeOf(source));
}

function refuseOwnInput(source: Source, targetName: string, options: ConvertOptions): void {
  if (source.path !== undefined && isSameStorage(source.path, targetName)) {
    throw new UsageError(`the target ${targetName} is the same as the source`);
  }
  const { checksumFile } = options;
  const others = [...(source.paths?.() ?? []), ...(checksumFile === undefined ? [] : [nameOf(checksumFile)])];
  const shared = others.find((file) => isSameStorage(file, targetName));
  if (shared !== undefined) throw new UsageError(`the target ${targetName} is the same as ${shared}, which is read`);
}

function targetOpener(
  name: string,
  options: ConvertOptions,
  { env }: Call,
  onTarget: ConvertHooks["onTarget"],
): (aborted?: Target) => Target {
  const { force = false, preallocate = "off", direct = false, resume = false, outputFormat: format } = options;
  const { assumeZero = false, unwrittenIsZero = false } = options;
  const settings = {
    compression: compressionOf(options),
    format,
    force,
    preallocate,
    direct,
    resume,
    stateFolder: env["DECANT_STATE_DIR"] || undefined,
  };
  return (aborted) => {
    // An aborted attempt may have written data, so the next attempt cannot assume that the whole device is zero
    // (`assumeZero`), only that its unwritten blocks are (`unwrittenIsZero`).
    const zeros =
      aborted === undefined
        ? { assumeZero, unwrittenIsZero }
        : { aborted, unwrittenIsZero: unwrittenIsZero || assumeZero };
    const target = openTarget(name, { ...settings, ...zeros });
    onTarget?.(target);
    return target;
  };
}

function compressionOf(options: ConvertOptions): TargetOptions["compression"] {
  const { compression: type, compressionLevel, scratch, overlays = [], threads = defaultThreads() } = options;
  if (type === undefined) return undefined;
  const level = compressionLevel ?? COMPRESSION_LEVELS[type].usual;
  return { type, level, folder: scratch, hasOverlays: overlays.length > 0, threads };
}

async function runWithProgress(
  attempts: Import,
  call: Call,
  onProgress: (progress: Progress) => void,
  hasDigest: boolean,
): Promise<Report> {
  let failure: Error | undefined;
  const tick = (): void => {
    try {
      const { signal, isReconnecting } = call;
      // Hashing a large disk takes minutes in which the progress stands still, so tell the user what is going on.
      const isHashing = hasDigest && attempts.progress.phase === "Complete";
      const waitingFor = call.waitingFor ?? (isHashing && "the digest of the whole disk");
      if (!signal.aborted)
        onProgress({
          ...attempts.progress,
          ...(isReconnecting && { reconnecting: true }),
          ...(waitingFor && { waitingFor }),
        });
    } catch (error) {
      // An exception thrown from a timer would end the process, so keep it and cancel the call.
      failure = asError(error);
      call.cancel();
    }
  };
  using _ = setInterval(tick, PROGRESS_INTERVAL_MS);
  tick();
  const report = await attempts.run().catch((error: unknown) => {
    throw failure ?? error;
  });
  onProgress(attempts.progress);
  return report;
}

function toRunOptions(
  targetName: string,
  options: ConvertOptions,
  { decoding, warnings, follows, followDirs }: Call,
): RunOptions {
  checkExclusive(options, follows);
  if (options.outputFormat !== "qcow2" && NOT_RAW_SUFFIX.test(targetName)) {
    warnings.push({
      code: "TARGET_IS_RAW",
      message: `${targetName} is a raw disk despite its name`,
      advice: advise`; ${OPTION.qcow2} writes a qcow2`,
    });
  }
  return {
    ...decoding,
    finalSize: growthTo(options.size, warnings),
    format: options.format,
    member: options.member,
    configuration: options.configuration,
    archives: true,
    unwrap: options.unwrap,
    follow: follows,
    followDirs,
    checksum: options.checksum === undefined ? undefined : parseChecksum(withAlgorithm(options.checksum)),
    verify: options.verify === true,
    digest: options.digest === true,
    reflink: options.reflink === true,
    strict: options.strict === true,
    spillFolder:
      options.scratch ??
      (targetName === "null:" || targetName.startsWith("/dev/") ? os.tmpdir() : path.dirname(targetName)),
  };
}
