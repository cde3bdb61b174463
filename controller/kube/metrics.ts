/**
 * The controller's Prometheus metrics.
 */
import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from "prom-client";
import type { Verb } from "./api-client.ts";
import type { ClusterCache } from "./cache.ts";
import { boundedWords } from "./label-values.ts";
import type { WorkQueue } from "./queue.ts";

export type Sample = readonly [labels: Readonly<Record<string, string>>, value: number];

export interface Metrics {
  /** The body and content type of /metrics. */
  page(): Promise<{ readonly text: string; readonly type: string }>;
  /** Adds a gauge that is computed at scrape time. Samples with equal labels are summed. */
  readonly gauge: (name: string, help: string, labelNames: readonly string[], read: () => readonly Sample[]) => void;
  countCall(verb: Verb, kind: string): void;
  /** Records the duration of a reconcile. */
  observePlan(of: string, ms: number): void;
  countFailure(of: string): void;
  /** Adds the gauges of the queue and the cache. */
  observe(sources: MetricsSources): void;
  startLeading(): void;
  /** Also removes the gauges, which would be stale and be summed with the next leader's. */
  stopLeading(): void;
}

export interface MetricsSources {
  readonly queue: () => Pick<WorkQueue, "depth" | "scheduled"> | undefined;
  readonly cache: ClusterCache;
}

const BUCKETS_SECONDS = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 30];

export function createMetrics(): Metrics {
  const registry = new Registry();
  const registers = [registry];
  // The process itself: memory, CPU time, delays of the event loop.
  collectDefaultMetrics({ register: registry });
  const calls = new Counter({
    name: "decant_controller_api_calls_total",
    help: "Requests to the Kubernetes API",
    labelNames: ["verb", "kind"],
    registers,
  });
  const plans = new Histogram({
    name: "decant_controller_reconcile_seconds",
    help: "Duration of reconciles",
    labelNames: ["of"],
    buckets: BUCKETS_SECONDS,
    registers,
  });
  const failures = new Counter({
    name: "decant_controller_reconcile_failures_total",
    help: "Reconciles that failed and are retried",
    labelNames: ["of"],
    registers,
  });
  const leading = new Gauge({ name: "decant_controller_leading", help: "1 in the leader", registers });
  const gaugeNames: string[] = [];

  function observe({ queue, cache }: MetricsSources): void {
    gauge("decant_controller_queue_depth", "Keys in the work queue", [], () => [[{}, queue()?.depth ?? 0]]);
    gauge("decant_controller_queue_scheduled", "Keys that are requeued after a delay", [], () => [
      [{}, queue()?.scheduled ?? 0],
    ]);
    gauge("decant_controller_objects", "Cached objects", ["kind"], () =>
      Object.entries(cache.sizes()).map(([kind, size]) => [{ kind }, size]),
    );
    const importsHelp = "DataVolumes by phase, and by the reason of their Running condition";
    gauge("decant_controller_imports", importsHelp, ["phase", "reason"], () => importsOf(cache));
  }

  function stopLeading(): void {
    leading.set(0);
    for (const name of gaugeNames) registry.removeSingleMetric(name);
  }

  function gauge(name: string, help: string, labelNames: readonly string[], read: () => readonly Sample[]): void {
    gaugeNames.push(name);
    registry.registerMetric(
      new Gauge({
        name,
        help,
        labelNames,
        registers: [],
        collect() {
          this.reset();
          for (const [labels, value] of read()) this.inc(labels, value);
        },
      }),
    );
  }

  return {
    page: async () => await pageOf(registry),
    gauge,
    countCall: (verb, kind) => calls.inc({ verb, kind }),
    observePlan: (of, ms) => plans.observe({ of }, ms / 1000),
    countFailure: (of) => failures.inc({ of }),
    observe,
    startLeading: () => leading.set(1),
    stopLeading,
  };
}

export async function pageOf(registry: Registry): ReturnType<Metrics["page"]> {
  return { text: await registry.metrics(), type: registry.contentType };
}

function importsOf(cache: ClusterCache): Sample[] {
  const [phase, reason] = [boundedWords(), boundedWords()];
  return [...cache.dataVolumes.all()].map(({ status }) => {
    const running = status?.conditions?.find(({ type }) => type === "Running");
    return [{ phase: phase(status?.phase ?? ""), reason: reason(running?.reason ?? "") }, 1];
  });
}
