/**
 * Imports a base image, then applies its overlays to the same target, oldest first, and commits once.
 *
 * An overlay whose download restarts after its first write cannot just be applied again: its new version may have holes
 * where the old version wrote data. So the whole chain starts over on a new target.
 */
import { SourceError } from "../../errors.ts";
import type { PhaseRecord, Progress } from "../../phases.ts";
import type { Source } from "../../sources/source.ts";
import type { Owned, Target } from "../../targets/target.ts";
import { ImportAttempts, type ImportEndpoints } from "../attempts.ts";
import { withChecks } from "../meter.ts";
import type { Report } from "../report.ts";
import type { Role } from "../role.ts";
import type { RunOptions } from "../run-options.ts";
import { addUsage, type Usage } from "../usage.ts";
import { addOverlayReport } from "./chain-report.ts";
import { checkCovers, checkOrder } from "./order.ts";
import { inOverlay, isRereadable, type Overlay } from "./overlay.ts";
import { holdsDisk, type AnyTarget } from "../../extract/directory-target.ts";
import { allocatedSize } from "../../sources/source-facts.ts";
import { withTarget } from "../../targets/owner.ts";
import type { Warnings } from "../../warnings.ts";

/** Restarts of the chain are limited, because each restart downloads the base image again. */
const MAX_CHAIN_RESTARTS = 4;

/** An import with or without overlays. */
export type Import = Pick<ImportAttempts, "progress" | "phases" | "usage" | "run">;

export interface Chain {
  /** Oldest first. */
  readonly overlays: readonly Overlay[];
  readonly reopenBase: () => Promise<Source>;
}

/**
 * Thrown if an overlay needs another attempt but has already changed the disk. The import restarts from the base image.
 */
class ChainRestart extends SourceError {}

/** @param role used only if there are no overlays */
export function importOf(
  endpoints: ImportEndpoints,
  options: RunOptions,
  signal: AbortSignal,
  chain?: Chain,
  role?: Role,
): Import {
  if (chain === undefined || chain.overlays.length === 0) return new ImportAttempts(endpoints, options, signal, role);
  return new ChainImport(endpoints, chain, options, signal);
}

class ChainImport implements Import {
  readonly #endpoints: ImportEndpoints;
  readonly #chain: Chain;
  readonly #options: RunOptions;
  readonly #signal: AbortSignal;
  /** The warnings of the layers that are on the target. */
  readonly #scope: Warnings;
  /**
   * The ImportAttempts of each overlay that forced a restart from the base image. They are kept because they record
   * which restarts were already tried. Those of other overlays are dropped, to free their buffers.
   */
  readonly #restarted = new Map<Overlay, ImportAttempts>();
  readonly #threads = new AsyncDisposableStack();
  #target: Owned<Target>;
  #attempts: ImportAttempts | undefined;
  /** The index of the image being imported: 0 for the base, then 1 for the first overlay. */
  #layer = 0;
  /** The usage of the layers below that of `#attempts`. */
  #usageBelow: Usage | undefined;
  /** Each layer's weight in the overall progress, which is its stored size. */
  readonly #weights: (number | undefined)[];

  constructor(endpoints: ImportEndpoints, chain: Chain, options: RunOptions, signal: AbortSignal) {
    this.#endpoints = endpoints;
    this.#chain = chain;
    this.#options = options;
    this.#signal = signal;
    this.#scope = endpoints.scope ?? options.warnings.scope();
    this.#target = this.#keepThread(endpoints.target);
    this.#weights = [allocatedSize(endpoints.source), ...chain.overlays.map(({ size }) => size)];
  }

  get progress(): Progress {
    const { zeros, thread } = this.#target;
    return withChecks(
      { ...zeros.addTo(this.#copyProgress()), ...thread.pendingWrites.progress },
      this.#attempts?.progress.checking,
    );
  }

  /** Progress over the whole chain, in stored bytes of all its sources. */
  #copyProgress(): Progress {
    const { phase = "Info", done = 0, total } = this.#attempts?.progress ?? {};
    const sum = (end: number): number => this.#weights.slice(0, end).reduce<number>((all, one = 0) => all + one, 0);
    const weight = this.#weights[this.#layer];
    const before = sum(this.#layer);
    if (weight === undefined) return { phase, done: before + done, total: undefined };
    const share = phase === "Complete" ? 1 : total === undefined || total === 0 ? 0 : Math.min(1, done / total);
    const isKnown = !this.#weights.includes(undefined);
    return { phase, done: before + Math.floor(share * weight), total: isKnown ? sum(Infinity) : undefined };
  }

  /** The current layer's phases. */
  get phases(): readonly PhaseRecord[] {
    return this.#attempts?.phases ?? [];
  }

  /** Of all layers so far; undefined before `run`. */
  usage(): Usage | undefined {
    const current = this.#attempts?.usage();
    return current && this.#usageBelow ? addUsage(this.#usageBelow, current) : current;
  }

  /** See DataProcessor.run. */
  async run(): Promise<Report> {
    let { source } = this.#endpoints;
    await using threads = this.#threads;
    try {
      const { overlays } = this.#chain;
      // These may then fail the import before anything is written.
      this.#options.warnings.add(...checkOrder(source, overlays), ...overlays.flatMap((overlay) => overlay.warnings));
      for (let restarts = 0; ; restarts++) {
        try {
          return await this.#runLayers(source);
        } catch (error) {
          if (!(error instanceof ChainRestart) || restarts === MAX_CHAIN_RESTARTS || !isRereadable(source)) throw error;
        }
        this.#scope.drop();
        this.#renewTarget();
        source = await this.#chain.reopenBase();
      }
    } catch (error) {
      source.close();
      await threads.disposeAsync();
      this.#target.abort();
      throw error;
    }
  }

  async #runLayers(base: Source): Promise<Report> {
    this.#layer = 0;
    this.#usageBelow = undefined;
    const report = await this.#importBase(base);
    this.#weights[0] ??= report.bytesRead;
    const owner = { signal: this.#signal, onNote: this.#options.warnings.announce, expectedBytes: 0 };
    return await withTarget(this.#target, owner, () => this.#applyOverlays(report));
  }

  async #applyOverlays(base: Report): Promise<Report> {
    let report = base;
    for (const [index, overlay] of this.#chain.overlays.entries()) {
      this.#scope.settle();
      this.#scope.add({ code: "OVERLAY_APPLIED", message: `applied the overlay ${overlay.name}` });
      const scope = this.#scope.scope();
      const source = await overlay.open(scope);
      this.#layer = index + 1;
      this.#usageBelow = report.usage;
      const applied = await this.#apply(overlay, source, scope, report.size);
      this.#weights[this.#layer] ??= applied.bytesRead;
      report = addOverlayReport(report, applied);
    }
    return report;
  }

  /**
   * Imports the base image, and already grows the disk to the size that it has after the last overlay. An overlay then
   * only has to write its extents.
   */
  async #importBase(source: Source): Promise<Report> {
    const { overlays } = this.#chain;
    const [first] = overlays;
    if (first === undefined) throw new Error("a chain needs an overlay");
    const finalSize = (virtualSize: number): number => {
      checkCovers(first, virtualSize);
      return this.#options.finalSize((overlays.at(-1) ?? first).virtualSize);
    };
    const reopenTarget = (_: AnyTarget, savesSpace: boolean): AnyTarget => this.#renewTarget(savesSpace);
    const endpoints = { source, target: this.#target, scope: this.#scope, reopenTarget };
    const options = { ...this.#options, finalSize, digest: false };
    this.#attempts = new ImportAttempts(endpoints, options, this.#signal, { followedBy: "overlay" });
    return await this.#attempts.run();
  }

  async #apply(overlay: Overlay, source: Source, scope: Warnings, diskSize: number): Promise<Report> {
    const isLast = overlay === this.#chain.overlays.at(-1);
    const reopenTarget = (target: AnyTarget): AnyTarget => {
      // If no phase has finished, the overlay failed in Info, the first phase. Info writes nothing, so the target can
      // be reused.
      if (this.#attempts === undefined || this.#attempts.phases.length === 0) return target;
      this.#restarted.set(overlay, this.#attempts);
      const message = `the overlay ${overlay.name} changed or failed after a part of it was written`;
      throw new ChainRestart("SOURCE_CHANGED", message, { remedy: "Start the import again." });
    };
    const options: RunOptions = {
      ...this.#options,
      finalSize: () => diskSize,
      checksum: overlay.checksum,
      digest: isLast && this.#options.digest,
      // Reset these options for an overlay, because the user's values describe only the base image.
      format: undefined,
      member: undefined,
      configuration: undefined,
      archives: true,
      keepsTar: false,
      unwrap: true,
      follow: false,
      reflink: false,
    };
    const [target, earlier] = [this.#target, this.#restarted.get(overlay)];
    const role: Role = { overlay, followedBy: isLast ? undefined : "overlay" };
    earlier?.replace(source, target, scope);
    this.#attempts =
      earlier ?? new ImportAttempts({ source, target, scope, reopenTarget }, options, this.#signal, role);
    try {
      return await this.#attempts.run();
    } catch (error) {
      throw inOverlay(overlay.name, error);
    }
  }

  #renewTarget(savesSpace = false): Owned<Target> {
    return (this.#target = this.#keepThread(this.#endpoints.reopenTarget(this.#target, savesSpace)));
  }

  /** The target's writer, and so its thread, must last from the base to the last overlay. */
  #keepThread(target: AnyTarget): Owned<Target> {
    if (!holdsDisk(target)) throw new Error("overlays need a disk as their target");
    target.thread.announceWork(this.#chain.overlays.reduce((sum, { size = Infinity }) => sum + size, 0));
    this.#threads.use(target.thread.keepAlive());
    return target;
  }
}
