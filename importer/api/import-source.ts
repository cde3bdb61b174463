/**
 * Opens, checks and imports one source. The command, the library and the worker all call this, so a check that is
 * added here protects each of them.
 */
import { amended, FormatError, isError, isRefusedForWarnings } from "../../formats/errors.ts";
import { UsageError } from "../errors.ts";
import { parseChecksum, withAlgorithm } from "../io/checksum.ts";
import { importOf, type Import } from "../processor/overlays/chain-import.ts";
import type { Report } from "../processor/report.ts";
import type { Role } from "../processor/role.ts";
import type { RunOptions } from "../processor/run-options.ts";
import type { Source } from "../sources/source.ts";
import { isSameStorage } from "../system/same-storage.ts";
import type { AnyTarget } from "../extract/directory-target.ts";
import { pathOrUrl, type Call, type PendingSource } from "./call.ts";
import { readChecksumFile, type ChecksumFile } from "./checksum-file.ts";
import { checkExclusive } from "./exclusive-options.ts";
import { checkNeighbours, JOIN_PIECES } from "./neighbours.ts";
import { probeOverlays } from "./overlays.ts";
import { SavedProgress, type SaveOptions } from "../resume/saved-progress.ts";
import type { ConvertOptions } from "./types.ts";
import { unusedOptionNotes } from "./unused-options.ts";

/** The options of a run that depend on the front end. */
export type Policy = Pick<
  RunOptions,
  "finalSize" | "checkRoom" | "spillFolder" | "onPhase" | "keepsTar" | "unwrapsByName" | "beforeCommit"
>;

export interface ImportPlan {
  readonly source: PendingSource;
  readonly options: ConvertOptions;
  readonly targetName: string;
  /** Called for each attempt. */
  readonly openTarget: (aborted?: AnyTarget, savesSpace?: boolean) => AnyTarget;
  /** Opens the target before the source, so that a bad target does not waste a one-time download link. */
  readonly opensTargetFirst?: boolean;
  /** The checksum list, if it was already read. */
  readonly listed?: ChecksumFile | undefined;
  readonly saving?: Omit<SaveOptions, "isExplicit">;
  /** Called once the source is open. */
  readonly policy: (source: Source) => Policy;
  /** Runs the import, and reports its progress meanwhile. */
  readonly run: (running: Import) => Promise<Report>;
  readonly role?: Role | undefined;
  /** The options that get no note if they have no effect. */
  readonly unnoted?: readonly string[];
}

export interface Imported {
  readonly report: Report;
  /** The first attempt's source and target, which are closed by now. */
  readonly source: Source;
  readonly target: AnyTarget;
  /** The checksum that the source matched. */
  readonly checksum: RunOptions["checksum"];
}

/** @throws FormatError, SourceError, TargetError, UsageError, Interrupted */
export async function importSource(call: Call, plan: ImportPlan): Promise<Imported> {
  const saved = call.resources.use(
    new SavedProgress({ ...plan.saving, isExplicit: plan.options.resume === true }, call.warnings),
  );
  const targets: AnyTarget[] = [];
  const openTarget: ImportPlan["openTarget"] = (...args) => (targets[targets.length] = plan.openTarget(...args));
  return await importSaving(call, { ...plan, openTarget }, saved).catch((error: unknown) => {
    saved.noteKeptFiles(error);
    if (isError(error) && targets.some(({ hasOverwritten }) => hasOverwritten))
      error.message += `; ${plan.targetName} was already overwritten, so its old data is lost`;
    throw error;
  });
}

async function importSaving(call: Call, plan: ImportPlan, saved: SavedProgress): Promise<Imported> {
  const { source: pending, options, targetName, openTarget, role } = plan;
  checkExclusive(options, call.follows);
  const given = options.checksum === undefined ? undefined : parseChecksum(withAlgorithm(options.checksum));
  const early = plan.opensTargetFirst === true ? openTarget() : undefined;
  if (early !== undefined && role?.followedBy === undefined) call.resources.use({ close: () => early.abort() });
  const { checksumFile, overlays: names = [] } = options;
  const listed =
    plan.listed ??
    (checksumFile === undefined
      ? undefined
      : await readChecksumFile(checksumFile, pending, names.map(pathOrUrl), call));
  const overlays = names.length === 0 ? [] : await probeOverlays(pending, targetName, options, call, listed);
  // A redirect from https to http is allowed if there is a checksum, which would reveal any tampering.
  const http = {
    allowsDowngrade: (listed ?? given) !== undefined,
    revalidates: options.ifChanged === true || listed?.revalidates,
  };
  const scope = call.warnings.scope();
  const open = (): Promise<Source> => call.open(pending, { ...http, copy: saved.copy, scope });
  const source = await open();
  const checksum = listed?.checksumOf(pending, source.pieces) ?? given;
  const runOptions = { ...toRunOptions(options, call, plan.policy(source)), checksum, saved };
  const isPiece = await checkNeighbours(source, options, call);
  refuseOwnInput(source, targetName, options);
  const target = early ?? openTarget();
  // Standard input has a path too, but can be read only once.
  const reopenFile =
    typeof pending === "string" && source.path !== undefined && source.file !== undefined ? open : undefined;
  const endpoints = { source, target, scope, reopenFile, reopenTarget: openTarget };
  const running = importOf(endpoints, runOptions, call.signal, { overlays, reopenBase: open }, role);
  const report = await plan.run(running).catch((error: unknown) => {
    if (!isPiece || !(error instanceof FormatError) || isRefusedForWarnings(error)) throw error;
    throw amended(error, { remedy: JOIN_PIECES });
  });
  const conversion = { source: pending, wrappers: report.wrappers, target: target.kind, unnoted: plan.unnoted };
  call.warnings.settle();
  // The disks of an archive share its options, which are judged once.
  if (role?.followedBy !== "other disks") call.warnings.add(...unusedOptionNotes(options, conversion, call.access));
  return { source, target, checksum, report };
}

function refuseOwnInput(source: Source, targetName: string, options: ConvertOptions): void {
  if (source.path !== undefined && isSameStorage(source.path, targetName)) {
    throw new UsageError(`the target ${targetName} is the same as the source`);
  }
  const { checksumFile } = options;
  const others = [...(source.paths?.() ?? []), ...(checksumFile === undefined ? [] : [pathOrUrl(checksumFile)])];
  const shared = others.find((file) => isSameStorage(file, targetName));
  if (shared !== undefined) throw new UsageError(`the target ${targetName} is the same as ${shared}, which is read`);
}

function toRunOptions(options: ConvertOptions, call: Call, policy: Policy): Omit<RunOptions, "checksum"> {
  const { format, member, configuration, unwrap } = options;
  const keepsTar = policy.keepsTar === true && member === undefined;
  return {
    ...call.decoding,
    ...policy,
    format,
    member,
    configuration,
    unwrap,
    keepsTar,
    archives: !keepsTar || format !== "raw",
    follow: call.follows,
    followDirs: call.followDirs,
    verify: options.verify === true,
    digest: options.digest === true,
    reflink: options.reflink === true,
    limitWriteRate: options.limitWriteRate,
    fileOrder: options.fileOrder === true,
    strict: options.strict === true,
    accept: options.accept,
    warnings: call.warnings,
  };
}
