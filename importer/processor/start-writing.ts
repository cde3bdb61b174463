/**
 * Prepares the target and starts the jobs that fill it, once the image is known and before anything is written.
 */
import { alignDown, MIB } from "../../formats/helpers/bytes.ts";
import { TAIL_LENGTH } from "../../formats/disk-format.ts";
import { VOLUME_PROBE_LENGTH } from "../../formats/identify/known-volume.ts";
import { checkFits, diskOutlet } from "../engine/disk-outlet.ts";
import { DiskSums } from "../engine/disk-sums.ts";
import { JobLedger } from "../engine/jobs/job-ledger.ts";
import { confirmUnchanged } from "../sources/changes/changes.ts";
import { stampOf } from "../sources/source-facts.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import { isBare, type WritePlan } from "../targets/target.ts";
import { checkFirst } from "./check-first.ts";
import { mostSpace } from "./most-space.ts";
import { resumeKey } from "../resume/resume-key.ts";
import { startPool } from "./start-pool.ts";
import type { Context, Input, Writing, StateOf } from "./state.ts";
import { changeCheck } from "./steps/complete.ts";
import { canReadBack } from "./same-disk.ts";
import type { Put } from "../targets/writer/writer-handle.ts";

export async function startWriting(context: Context, state: StateOf<"stream" | "random-access">): Promise<Writing> {
  const { source, target, options, role, activities, meter } = context;
  const isOverlay = role.overlay !== undefined || source.openDelta !== undefined;
  const stop = new AbortController();
  const signal = AbortSignal.any([context.signal, stop.signal]);
  const { image, unwrapped, frozenCopy } = state.input;
  // A target can be resumed only if it began with its size.
  const { virtualSize = frozenCopy?.size } = image;
  if (image.virtualSize === undefined) checkStatedSize(context, state.input);
  const leastSize = virtualSize ?? leastSizeOfStream(context, state.input);
  const key = state.outcome === "stream" ? undefined : target.checkpoints && resumeKey(source, image, unwrapped.head);
  const store = key === undefined ? undefined : target.checkpoints;
  const restored = key === undefined ? undefined : store?.restore(key, virtualSize ?? 0, stampOf(source));
  const finalSize = virtualSize === undefined ? undefined : options.finalSize(virtualSize);
  // Ask now, so that strict mode fails before the target is overwritten.
  if (options.strict && finalSize !== undefined) context.warnings.add(...(target.warningsFor?.(finalSize) ?? []));
  const plan = isOverlay ? undefined : await planWrites(context, state, finalSize);
  options.warnings.check(options);
  if (plan !== undefined) await checkFirst(context, state, finalSize);
  if (plan === undefined) target.zeros.beginOverlay();
  else await beginTarget(context, finalSize, plan);
  const needsSums = options.verify ? state.input.secondReading === undefined : options.strict && !canReadBack(context);
  const sums = role.sums ?? (needsSums ? new DiskSums() : undefined);
  const ledger =
    store === undefined || !isBare(target)
      ? undefined
      : new JobLedger({ store, restored, target, virtualSize: virtualSize ?? 0, sums, signal, fail: context.fail });
  if (finalSize === undefined) target.reach?.(leastSize);
  await meter.timeTarget("zero", () => target.zeros.expect(finalSize ?? leastSize, signal));
  // A scan does not report holes, so treat the whole disk as a hole until its data is reported. Raw streams have
  // neither holes nor a known size.
  if (!isOverlay && state.outcome === "stream") target.zeros.add(0, image.virtualSize ?? 0);
  throwIfInterrupted(signal);
  const head = target.keepsData ? undefined : new Uint8Array(new SharedArrayBuffer(VOLUME_PROBE_LENGTH));
  const needsUuid = target.format?.hasUuid === true && !isOverlay && role.followedBy !== "overlay";
  const contentSums = sums ?? (needsUuid ? new DiskSums() : undefined);
  const file = state.outcome === "random-access" ? state.file : undefined;
  const jobs = { file, isAscending: isAscending(context, state), sums: contentSums?.shared, head, signal };
  const put: Put | undefined = frozenCopy && ((pieces) => target.writer.put(frozenCopy.withoutKept(pieces)));
  const pool = meter.countJobs(startPool(context, { ...jobs, skipsZeros: target.zeros.startsZeroed }, put));
  const plain = { ...diskOutlet(target, pool, signal), ledger };
  const outlet = frozenCopy?.saving(plain, signal, context.fail) ?? plain;
  // Stop reading and zeroing first, since the pool may have to wait for the target's thread.
  activities.use({ close: () => stop.abort() });
  return { signal, outlet: isOverlay ? { ...outlet, hole: () => undefined } : outlet, sums, contentSums, head };
}

async function planWrites(
  context: Context,
  state: StateOf<"stream" | "random-access">,
  finalSize: number | undefined,
): Promise<WritePlan> {
  const { source, target, options } = context;
  const plan = {
    mostSpace: mostSpace(context, state, finalSize),
    isAscending: isAscending(context, state),
    onError: context.fail,
  };
  // A stream's checksums come at its end, and a digest reads the disk back.
  const canCheckFirst =
    plan.isAscending && state.outcome === "random-access" && source.confirm === undefined && !options.digest;
  if (target.isIrrevocable !== true || !canCheckFirst) return plan;
  await confirmUnchanged(source, changeCheck(context, state.input));
  return { ...plan, isChecked: true };
}

async function beginTarget(
  { source, target, options, meter, signal }: Context,
  size: number | undefined,
  plan: WritePlan,
): Promise<void> {
  throwIfInterrupted(signal);
  target.requireOwn?.();
  options.saved?.begin(source, target);
  await options.saved?.beforeGrowing(target, size ?? 0);
  await meter.timeTarget("zero", () => target.begin(size, plan));
}

/** Whether all of the disk's data will come in disk order. */
function isAscending({ options, role }: Context, state: StateOf<"stream" | "random-access">): boolean {
  if (role.overlay !== undefined || role.followedBy === "overlay") return false;
  if (state.outcome === "stream") return state.input.image.virtualSize === undefined;
  return state.file.spec.remote === undefined && options.fileOrder !== true;
}

/** Fails before the first write if the size that a raw stream or its wrapper states cannot fit on the target. */
function checkStatedSize({ source, target, options }: Context, { unwrapped }: Input): void {
  const hasNoWrapper = unwrapped.wrappers.length === 0;
  const stated = hasNoWrapper ? source.size : unwrapped.statedSize;
  const check = (size: number): void => {
    if (stated !== undefined) options.checkRoom?.(size, hasNoWrapper ? "exactly" : "at least");
    checkFits(target, size, stated);
    if (target.capacity !== undefined) checkFits(target, options.finalSize(size));
  };
  try {
    check(withoutFooter(stated));
  } catch (error) {
    // The refusal must name a size that also works if there is no footer.
    check(stated ?? 0);
    throw error;
  }
}

/** A size that the disk is certain to reach. A wrapper's word is not enough to zero that much of a device. */
function leastSizeOfStream({ source, target, options }: Context, { unwrapped }: Input): number {
  const least = unwrapped.wrappers.length === 0 ? withoutFooter(source.size) : 0;
  return alignDown(target.capacity === undefined ? least : Math.max(options.finalSize(0), least), MIB);
}

/** A stream that looks raw may end with a VHD's footer. */
function withoutFooter(length = 0): number {
  return Math.max(0, length - TAIL_LENGTH);
}
