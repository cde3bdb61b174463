/**
 * Runs one conversion, for convert() and convertAllDisks(). This module's types depend on Node.js's typings, so the
 * package's public declarations must not import it.
 */
import { performance } from "node:perf_hooks";
import { isBareDisk } from "../../formats/output/registry.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { UsageError } from "../errors.ts";
import type { Role } from "../processor/role.ts";
import { stagesOf, throughputOf } from "../processor/usage.ts";
import { sourceTypeOf } from "../sources/registry.ts";
import type { Source } from "../sources/source.ts";
import { Resources } from "../system/resources.ts";
import { openTarget } from "../targets/open-target.ts";
import { chooseOutput, sizeIn, type Output } from "../targets/output/output.ts";
import { pipeOf, type Pipe } from "../targets/pipe.ts";
import { progressPaths } from "../targets/progress-paths.ts";
import type { BaseTarget, Owned, Target } from "../targets/target.ts";
import { Call, pathOrUrl, type PendingSource } from "./call.ts";
import { CONVERT_RULES } from "./check-options.ts";
import { spillFolderOf, unflushedBytes } from "./defaults.ts";
import type { IfChanged } from "./if-changed/if-changed.ts";
import { ProgressReports } from "./progress-reports.ts";
import { importSource, type Policy } from "./import-source.ts";
import { growthTo } from "./size.ts";
import { checkTargetName } from "./target-names.ts";
import type { ConvertOptions, ConvertResult, DiskStream } from "./types.ts";
import type { Warnings } from "../warnings.ts";
import type { Warning } from "../../formats/disk-format.ts";

/** Hooks that convertAllDisks() uses when the disk is one of several. */
export interface ConvertHooks {
  readonly role?: Role;
  /** The bytes to leave for later disks. */
  readonly reservedSpace?: number;
  /** The rate limit under which the archive is read. */
  readonly rateLimit?: Call["rateLimit"];
  /** Called with each target that is opened, so that the caller can commit all disks together at the end. */
  readonly onTarget?: (target: Owned<Target>) => void;
  /** The permission bits of the archive. */
  readonly sourceMode?: Call["sourceMode"];
  readonly warningsOf?: (source: Source) => readonly Warning[];
}

export async function convertOne(
  adopt: (resources: Resources) => PendingSource,
  target: string | URL | DiskStream,
  options: ConvertOptions,
  warnings: Warnings,
  hooks: ConvertHooks = {},
): Promise<ConvertResult> {
  const { warningsOf, role, rateLimit } = hooks;
  const started = performance.now();
  await using resources = new Resources();
  const pipe = resources.use(pipeOf(target));
  const pending = adopt(resources);
  if (pipe === undefined && typeof target !== "string" && !(target instanceof URL))
    throw new UsageError("the target must be a path or a writable stream");
  const targetName = pipe?.path ?? pathOrUrl(target as string | URL);
  const call = new Call(options, CONVERT_RULES, resources, warnings, targetName);
  checkTargetName(targetName, options.outputFormat);
  if (pipe !== undefined && options.verify === true)
    throw new UsageError(advise`${OPTION.verify} reads the target back, which a pipe does not allow`);
  const chosen = chooseOutput(options);
  const { format, compression } = chosen;
  const policy = policyOf(targetName, options, chosen);
  const { onProgress, onNote } = options;
  using reports = new ProgressReports(call, onProgress);
  warnings.onNote = onNote && reports.guard(onNote);
  const ifChanged =
    options.ifChanged === true
      ? new (await import("./if-changed/if-changed.ts")).IfChanged(
          call,
          pending,
          pipe ? undefined : targetName,
          options,
        )
      : undefined;
  const output = {
    ...(!isBareDisk(format) && { outputFormat: format.name as NonNullable<ConvertResult["outputFormat"]> }),
    ...(compression !== undefined && { compression: compression.type }),
  };
  const unchanged = await ifChanged?.unchanged();
  if (unchanged !== undefined) {
    const seconds = Math.round(performance.now() - started) / 1000;
    return { ...unchanged, seconds, ...warnings.shown(), target: targetName, ...output };
  }
  await ifChanged?.requireUnused();
  const { report, ...opened } = await importSource(call, {
    source: pending,
    options: ifChanged?.needsDigest === true ? { ...options, digest: true } : options,
    targetName,
    openTarget: targetOpener(pipe ?? targetName, options, call, hooks, ifChanged),
    listed: ifChanged?.listed,
    // A local source is opened first, since it may be the same file as the target.
    opensTargetFirst: isRemote(pending),
    saving: {
      paths: pipe === undefined ? progressPaths(targetName, stateFolderOf(call.env)) : undefined,
      preallocates: (options.preallocate ?? "off") !== "off",
    },
    policy(source) {
      warnings.add(...(warningsOf?.(source) ?? []));
      return { ...policy, beforeCommit: ifChanged?.beforeCommit };
    },
    run: (running) => reports.during(running, checkOf(options)),
    role,
  }).catch((error: unknown) => {
    throw reports.failure ?? error;
  });
  const { seconds, bottleneck, cpuUse, limitRate, pauseSeconds } = throughputOf(
    report.usage,
    performance.now() - started,
    rateLimit ?? call.rateLimit,
    opened.target.kind === "null" ? undefined : options.limitWriteRate,
  );
  return {
    source: opened.source.name,
    ...(report.sourceVersion && { sourceVersion: report.sourceVersion }),
    wrappers: report.wrappers,
    format: report.format,
    virtualSize: report.virtualSize,
    size: report.size,
    firmware: report.firmware,
    bytesRead: report.bytesRead,
    bytesWritten: report.bytesWritten,
    ...(report.totals.bytesShared === 0 ? {} : { bytesShared: report.totals.bytesShared }),
    bytesZeroed: report.bytesZeroed,
    ...(report.usage.bytesFilled > 0 && { bytesFilled: report.usage.bytesFilled }),
    spilledBytes: report.spilledBytes,
    resumes: report.resumes,
    seconds,
    phases: report.phases,
    stages: stagesOf(report.usage),
    ...(bottleneck !== undefined && { bottleneck }),
    ...(limitRate !== undefined && { limitRate }),
    ...(pauseSeconds !== undefined && { pauseSeconds }),
    ...(cpuUse !== undefined && { cpuUse }),
    ...warnings.shown(),
    target: opened.target.name,
    ...output,
    ...(options.digest === true && report.digest !== undefined && { digest: report.digest }),
  };
}

export function isRemote(source: PendingSource): boolean {
  return typeof source === "string" && !["file", "stdin", "blank"].includes(sourceTypeOf(source));
}

function targetOpener(
  place: string | Pipe,
  options: ConvertOptions,
  { env, warnings, decoding, sourceMode: ownMode }: Call,
  { role, onTarget, reservedSpace, sourceMode = ownMode }: ConvertHooks,
  ifChanged: IfChanged | undefined,
): (aborted?: BaseTarget, savesSpace?: boolean) => Owned<Target> {
  const { force = false, preallocate = "off", direct = false, resume = false } = options;
  const { outputFormat, formatOptions, compression, compressionLevel, scratch, overlays = [] } = options;
  const { assumeZero = false, unwrittenIsZero = false } = options;
  const settings = {
    outputFormat,
    formatOptions,
    compression,
    compressionLevel,
    layout: { scratch, hasOverlays: overlays.length > 0, threads: decoding.threads, libraries: decoding.decoders },
    force: force || ifChanged?.ownsTarget === true,
    record: ifChanged?.record,
    sourceMode,
    preallocate,
    direct,
    extentSizeHint: options.extentSizeHint,
    nocow: options.nocow,
    reflink: options.reflink,
    reservedSpace,
    unflushedBytes: options.flush === false ? unflushedBytes(role !== undefined) : undefined,
    resume,
    stateFolder: stateFolderOf(env),
  };
  return (aborted, savesSpace) => {
    // An aborted attempt may have written data, so the next attempt cannot assume that the whole device is zero
    // (`assumeZero`), only that its unwritten blocks are (`unwrittenIsZero`).
    const zeros =
      aborted === undefined
        ? { assumeZero, unwrittenIsZero }
        : { aborted, unwrittenIsZero: unwrittenIsZero || assumeZero };
    const target = openTarget(place, { ...settings, ...zeros, savesSpace });
    if (aborted === undefined && resume && target.kind === "block-device" && target.checkpoints === undefined) {
      const advice = advise`${OPTION.resume} has no effect on a device without DECANT_STATE_DIR`;
      warnings.add({ code: "NO_CHECKPOINT", message: "", advice });
    }
    onTarget?.(target);
    return target;
  };
}

function stateFolderOf(env: Call["env"]): string | undefined {
  return env["DECANT_STATE_DIR"] || undefined;
}

function checkOf({ digest, verify }: ConvertOptions): string | undefined {
  if (digest === true) return "the digest of the whole disk";
  return verify === true ? "the verification of the disk" : undefined;
}

function policyOf(targetName: string, options: ConvertOptions, output: Output): Policy {
  const grown = growthTo(options.size);
  return {
    finalSize: (virtualSize) => sizeIn(output, grown(virtualSize)),
    checkRoom: (leastSize) => void sizeIn(output, leastSize),
    spillFolder: spillFolderOf(targetName, options.scratch),
    unwrapsByName: true,
  };
}
