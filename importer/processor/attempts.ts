/**
 * Runs an import, and restarts it as `nextAttempt` decides. Each attempt gets a new source and target. Of a failed
 * attempt's data, only the saved progress that `afterFailure` keeps carries over.
 */
import { DataProcessor } from "./data-processor.ts";
import { expectChanges } from "../sources/changes/changes.ts";
import { reopenWhenStable } from "../sources/changes/reopen-when-stable.ts";
import type { Report } from "./report.ts";
import { PassedMember } from "../../formats/archives/choose-member.ts";
import { amended, FormatError } from "../../formats/errors.ts";
import { advise } from "../../formats/remedy.ts";
import { isFull, SourceError } from "../errors.ts";
import { isSameVersion, isSeenChange, restartCauses, showsChange } from "../sources/restart-causes.ts";
import { errorText } from "../contract/outcome.ts";
import type { PhaseRecord, Progress } from "../phases.ts";
import type { Role } from "./role.ts";
import type { RunOptions } from "./run-options.ts";
import type { Usage } from "./usage.ts";
import type { Source } from "../sources/source.ts";
import type { AnyTarget } from "../extract/directory-target.ts";
import { hasCause, nextAttempt, type AttemptFailure, type Cause, type Restart } from "./next-attempt.ts";
import { trace } from "../system/trace.ts";
import type { Warnings } from "../warnings.ts";

/** A tar that is read again as a raw disk has not changed, but may be the wrong file. */
const SUSPECT_CAUSES: readonly Cause[] = ["mixed-versions", "tar-without-disk"];

const LOCAL_CAUSES: readonly (Cause | undefined)[] = ["no-room", "passed-member"];

export interface ImportEndpoints {
  readonly source: Source;
  readonly target: AnyTarget;
  /** The scope that the source was opened with. It gets the warnings of the current attempt. */
  readonly scope?: Warnings;
  /** Reopens a local file. Used only for `LOCAL_CAUSES`. */
  readonly reopenFile?: (() => Promise<Source>) | undefined;
  /** Reopens the target after it was aborted. @param savesSpace an attempt has run out of space */
  readonly reopenTarget: (aborted: AnyTarget, savesSpace: boolean) => AnyTarget;
}

export class ImportAttempts {
  readonly #endpoints: ImportEndpoints;
  readonly #signal: AbortSignal;
  #processor: DataProcessor;
  #role: Role;
  #options: RunOptions;
  #scope: Warnings;
  readonly #history: Restart[];
  #sawChange = false;
  /** Whether the source may have changed before one of the restarts. */
  #isRetry = false;

  constructor(endpoints: ImportEndpoints, options: RunOptions, signal: AbortSignal, role: Role = {}) {
    this.#endpoints = endpoints;
    this.#options = options;
    this.#scope = endpoints.scope ?? options.warnings.scope();
    this.#signal = signal;
    this.#history = role.ranges === "unusable" ? [{ cause: "ranges-unusable", isHarmless: true }] : [];
    this.#role = role;
    this.#processor = this.#processorOf(endpoints.source, endpoints.target);
  }

  /** The current attempt's progress. */
  get progress(): Progress {
    return this.#processor.progress;
  }

  /** The current attempt's phases. */
  get phases(): readonly PhaseRecord[] {
    return this.#processor.phases;
  }

  /** The current attempt's usage. */
  usage(): Usage | undefined {
    return this.#processor.usage();
  }

  /** See DataProcessor.run. @throws the last attempt's error */
  async run(): Promise<Report> {
    for (;;) {
      try {
        return await this.#processor.run();
      } catch (error) {
        await this.#startAgain(error);
      }
    }
  }

  /**
   * Prepares another call of `run` after a failure, with a new source and target. Earlier restarts stay on record, so
   * that the limit on restarts still holds.
   */
  replace(source: Source, target: AnyTarget, scope = this.#scope): void {
    this.#scope = scope;
    this.#processor = this.#processorOf(source, target);
  }

  #processorOf(source: Source, target: AnyTarget): DataProcessor {
    const history = this.#history;
    const { checksum, archives } = this.#options;
    expectChanges(source, {
      hasChecksum: checksum !== undefined,
      isRetry: this.#isRetry,
      sawChange: this.#sawChange,
      canRestart: source.reopen !== undefined,
    });
    const needed = hasCause(history, "needs-ranges") ? "needed" : undefined;
    const ranges = hasCause(history, "ranges-unusable") ? "unusable" : needed;
    const options = { ...this.#options, archives: archives && !hasCause(history, "tar-without-disk") };
    return new DataProcessor(source, target, options, this.#signal, { ...this.#role, ranges }, this.#scope);
  }

  /** Prepares the next attempt. @throws `error` if another attempt cannot help */
  async #startAgain(error: unknown): Promise<void> {
    const { source: first, reopenFile } = this.#endpoints;
    const restart = nextAttempt(this.#history, failureOf(error, this.#processor, this.#options));
    const reopen = first.reopen?.bind(first) ?? (LOCAL_CAUSES.includes(restart?.cause) ? reopenFile : undefined);
    if (restart === undefined || reopen === undefined || this.#signal.aborted)
      throw adviseLessSpace(error, this.#processor.target);
    this.#history.push(restart);
    this.#scope.drop();
    this.#sawChange ||= error instanceof SourceError && error.code === "SOURCE_CHANGED";
    trace(`restarting (${restart.cause}): ${errorText(error)}`);
    const passed = PassedMember.of(error);
    if (passed !== undefined) {
      this.#options = { ...this.#options, member: passed.member };
      this.#options.warnings.add(...passed.doubts);
    }
    const wasComplete =
      restart.cause === "mixed-versions" && this.progress.phase === "Complete" && error instanceof SourceError;
    const isWatched = this.#options.strict && wasComplete;
    // The remote file changed during the import: it was either replaced or is still being written. Strict mode would
    // fail on a restart warning, so give none. Instead, the next attempt watches the file longer for changes.
    if (isWatched) this.#role = { ...this.#role, hasChanged: true };
    const warns = !restart.isHarmless && !isWatched;
    const isSuspect = showsChange(error) || SUSPECT_CAUSES.includes(restart.cause);
    this.#isRetry ||= isSuspect && !restart.isHarmless;
    // This precedes the wait for a stable source, which strict mode would refuse anyway.
    if (warns && isSuspect) this.#warn(error, true);
    const failed = this.#processor.source;
    const source = await reopenWhenStable(reopen, failed, this.#signal);
    try {
      if (warns && !isSuspect) this.#warn(error, !isSameVersion(failed, source, this.#options.checksum !== undefined));
      this.replace(source, this.#endpoints.reopenTarget(this.#processor.target, hasCause(this.#history, "no-room")));
    } catch (failure) {
      source.close();
      throw failure;
    }
  }

  #warn(error: unknown, isAboutDisk: boolean): void {
    const { warnings } = this.#options;
    this.#isRetry ||= isAboutDisk;
    const message = `restarted from the beginning: ${errorText(error, warnings.audience)}`;
    warnings.add({ code: "SOURCE_RESTARTED", message, severity: isAboutDisk ? "disk-warning" : "warning" });
    warnings.check(this.#options);
  }
}

function failureOf(
  error: unknown,
  { source, target, phases }: DataProcessor,
  { keepsTar, saved }: RunOptions,
): AttemptFailure {
  const causes: Cause[] = restartCauses(source, error);
  if (saved?.restartCause !== undefined) causes.unshift(saved.restartCause);
  if (isFull(error) && target.lessSpace?.canRestart === true) causes.push("no-room");
  if (error instanceof FormatError && error.context.holdsDisk === false && keepsTar === true)
    causes.push("tar-without-disk");
  if (source.path !== undefined && PassedMember.of(error) !== undefined) causes.push("passed-member");
  return { causes, isEarlyChange: isSeenChange(source, error) && phases.length === 0 };
}

/** For an import that cannot restart. */
function adviseLessSpace(error: unknown, { lessSpace }: AnyTarget): unknown {
  if (!isFull(error) || lessSpace === undefined) return error;
  const { advice = "" } = error;
  const local = advise`${advice} ${lessSpace.advice}`;
  return amended(error, { remedy: { local, job: local, pod: advice } });
}
