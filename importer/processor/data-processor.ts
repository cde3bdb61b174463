/**
 * Runs the state machine for one image, from its first byte to a committed disk.
 *
 * There is no error phase. When a step throws, the processor stops its jobs and reads, and `withTarget` aborts the target.
 */
import { performance } from "node:perf_hooks";
import { WARNING_CODES } from "../../formats/warning-codes.ts";
import { Interrupted } from "../errors.ts";
import { nextPhase, transitions, type Outcome, type Phase, type PhaseRecord, type Progress } from "../phases.ts";
import { orInterrupted, throwIfInterrupted } from "../system/or-interrupted.ts";
import { Resources } from "../system/resources.ts";
import { Meter } from "./meter.ts";
import { reportOf, type Completion, type Report } from "./report.ts";
import type { Role } from "./role.ts";
import type { RunOptions } from "./run-options.ts";
import type { Source } from "../sources/source.ts";
import type { Before, Context, State } from "./state.ts";
import { complete } from "./steps/complete.ts";
import { convert } from "./steps/convert.ts";
import { info } from "./steps/info.ts";
import { resize } from "./steps/resize.ts";
import { transfer } from "./steps/transfer.ts";
import { completeArchive, openArchive, unpack } from "./steps/unpack.ts";
import type { Usage } from "./usage.ts";
import { holdsDisk, type AnyTarget, type DirectoryTarget } from "../extract/directory-target.ts";
import { confirmDamaged } from "../sources/changes/changes.ts";
import { openNullTarget } from "../targets/null.ts";
import { commit, withTarget } from "../targets/owner.ts";
import { isBlank } from "../sources/blank.ts";
import { Warnings } from "../warnings.ts";

/** After a failure, how long to wait for the running step to notice that its threads and source are closed. */
const STOP_GRACE_MS = 1000;

export class DataProcessor {
  readonly #context: Context<AnyTarget>;
  readonly #phases: PhaseRecord[] = [];
  readonly #backgroundFailure = Promise.withResolvers<never>();
  #phase: Phase = "Info";

  /** @param scope the attempt's scope in `options.warnings` */
  constructor(
    source: Source,
    target: AnyTarget,
    options: RunOptions,
    signal: AbortSignal,
    role: Role = {},
    scope = options.warnings.scope(),
  ) {
    this.#context = {
      role,
      source,
      target,
      options,
      signal,
      meter: new Meter(source, holdsDisk(target) ? target.zeros : undefined, target.thread.pendingWrites),
      warnings: scope.scope(),
      activities: new Resources(),
      inputs: new Resources(),
      async decodeInto(sums, again) {
        const plain = { ...options, verify: false, digest: false, reflink: false, strict: false, onPhase: undefined };
        // The import itself judges the source.
        const apart = { ...plain, accept: Object.keys(WARNING_CODES), saved: undefined, warnings: new Warnings() };
        const reading = new DataProcessor(again, openNullTarget(), apart, signal, { ...role, sums });
        return (await reading.run()).virtualSize;
      },
      commit: () => commit(role.followedBy === undefined ? [target] : [], signal),
      fail: this.#backgroundFailure.reject,
    };
    scope.scope().watch(() => target.warnings.all);
  }

  get progress(): Progress {
    const { meter, role } = this.#context;
    // The layers of a chain share their zeroing, so the chain adds it to their progress.
    const isLayer = role.overlay !== undefined || role.followedBy === "overlay";
    return isLayer ? { ...meter.copyProgress(this.#phase), checking: meter.checking } : meter.progress(this.#phase);
  }

  usage(): Usage {
    return this.#context.meter.usage();
  }

  get target(): AnyTarget {
    return this.#context.target;
  }

  get source(): Source {
    return this.#context.source;
  }

  /** The phases completed so far. */
  get phases(): readonly PhaseRecord[] {
    return this.#phases;
  }

  /**
   * Runs all phases. When this settles, the threads have stopped and the source is closed. After a failure the target
   * is not bootable.
   * @throws the first error of any step; Interrupted if the signal came first; ScratchNeeded
   */
  async run(): Promise<Report> {
    const { source, target, options, signal, role } = this.#context;
    await using inputs = this.#context.inputs;
    inputs.use(source);
    const owner = {
      signal,
      onNote: options.warnings.announce,
      expectedBytes: isBlank(source.file) ? 0 : source.size,
      beforeAbort: (error: unknown) => options.saved?.settle(error, target),
    };
    try {
      // An overlay's target belongs to its chain.
      return await (role.overlay === undefined
        ? withTarget(target, owner, () => this.#runPhases())
        : this.#runPhases());
    } catch (error) {
      await source.finish?.(false);
      // Progress has shown the disk as written, so a user may think that only the check was skipped.
      const { checking } = this.#context.meter;
      if (error instanceof Interrupted && checking !== undefined && checking.encoding !== true)
        throw new Interrupted("interrupted during the check; the new disk is not usable, so repeat the import");
      throw source.explain?.(error) ?? error;
    }
  }

  async #runPhases(): Promise<Report> {
    const { source, target, signal, role } = this.#context;
    await using activities = this.#context.activities;
    const phases = holdsDisk(target)
      ? this.#writeDisk({ ...this.#context, target })
      : this.#unpackArchive({ ...this.#context, target });
    const work = phases.catch(async (error: unknown) => {
      if (role.sums === undefined) await confirmDamaged(source, error, signal);
      throw error;
    });
    try {
      const completion = await orInterrupted(Promise.race([work, this.#backgroundFailure.promise]), signal);
      await source.finish?.(true);
      return reportOf(this.#context, completion, this.#phases);
    } catch (error) {
      await activities.close();
      // Close a stream now, since a read from it may never return. A file stays open while a step may still read it.
      if (source.file === undefined) source.close();
      await settled(work, STOP_GRACE_MS);
      throw error;
    }
  }

  /** Transitions only lead forward, so each phase runs at most once, in this order. */
  async #writeDisk(context: Context): Promise<Completion> {
    let state: State = await this.#step("Info", info, context, undefined);
    if (leadsTo("Transfer", state)) state = await this.#step("Transfer", transfer, context, state);
    if (leadsTo("Convert", state)) state = await this.#step("Convert", convert, context, state);
    if (leadsTo("Resize", state)) state = await this.#step("Resize", resize, context, state);
    return await this.#complete(() => complete(context, state));
  }

  async #unpackArchive(context: Context<DirectoryTarget>): Promise<Completion> {
    const opened = await this.#step("Info", openArchive, context, undefined);
    const unpacked = await this.#step("Transfer", unpack, context, opened);
    return await this.#complete(() => completeArchive(context, unpacked));
  }

  async #complete(step: () => Promise<Completion>): Promise<Completion> {
    const started = performance.now();
    this.#context.options.onPhase?.("Complete");
    const completion = await step();
    this.#record("Complete", undefined, started);
    return completion;
  }

  async #step<P extends Phase, C, From, To extends { readonly outcome: Outcome<P> }>(
    phase: P,
    step: (context: C, state: From) => Promise<To>,
    context: C,
    state: From,
  ): Promise<To> {
    const started = performance.now();
    throwIfInterrupted(this.#context.signal);
    this.#context.options.onPhase?.(phase);
    const next = await step(context, state);
    this.#record(phase, next.outcome, started);
    this.#phase = nextPhase(phase, next.outcome);
    return next;
  }

  #record(phase: Phase, outcome: string | undefined, started: number): void {
    this.#phases.push({ phase, outcome, seconds: (performance.now() - started) / 1000 });
  }
}

function leadsTo<P extends Phase>(phase: P, state: State): state is Before<P> {
  return Object.values<Partial<Record<string, Phase>>>(transitions).some((row) => row[state.outcome] === phase);
}

async function settled(work: Promise<unknown>, timeoutMs: number): Promise<void> {
  const timeout = Promise.withResolvers<void>();
  using _ = setTimeout(timeout.resolve, timeoutMs);
  await Promise.race([work.catch(() => undefined), timeout.promise]);
}
