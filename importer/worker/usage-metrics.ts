/**
 * The worker's counters of bytes and stage times.
 */
import type { Counter, Registry } from "prom-client";
import type { Stages } from "../phases.ts";
import type { Usage } from "../processor/usage.ts";

const STAGE_LABELS: readonly (readonly [key: keyof Stages, label: string])[] = [
  ["sourceWaitMs", "source_wait"],
  ["readMs", "read"],
  ["unwrapMs", "unwrap"],
  ["decodeMs", "decode"],
  ["zeroSearchMs", "zero_search"],
  ["writeMs", "write"],
  ["flushMs", "flush"],
];

/** @param usage undefined until the import starts */
export async function registerUsage(registry: Registry, usage: () => Usage | undefined): Promise<void> {
  const client = await import("prom-client");
  const add = (
    name: string,
    help: string,
    labelNames: string[],
    fill: (counter: Counter, now: Usage) => void,
  ): void => {
    function collect(this: Counter): void {
      const now = usage();
      this.reset();
      if (now !== undefined) fill(this, now);
    }
    registry.registerMetric(new client.Counter({ name, help, labelNames, registers: [], collect }));
  };
  add("decant_worker_read_bytes_total", "Bytes read from the source", [], (counter, now) => counter.inc(now.bytesRead));
  add("decant_worker_written_bytes_total", "Bytes of data written to the volume", [], (counter, now) =>
    counter.inc(now.bytesWritten),
  );
  // Some stage times are differences, and can dip. Prometheus would take a dip for a restart from zero.
  const highestMs: Partial<Record<keyof Stages, number>> = {};
  add("decant_worker_stage_seconds_total", "Time in each stage, summed over threads", ["stage"], (counter, now) => {
    for (const [key, stage] of STAGE_LABELS) {
      highestMs[key] = Math.max(highestMs[key] ?? 0, now.stages[key]);
      counter.inc({ stage }, highestMs[key] / 1000);
    }
  });
}
