/**
 * The worker's gauges of its rate and the time left.
 */
import type { Gauge, Registry } from "prom-client";
import { RATE_METRIC, TIME_LEFT_METRIC } from "../contract/speed-metrics.ts";
import { Rate, timeLeft } from "../contract/time-left.ts";
import type { Progress } from "../phases.ts";

const SAMPLE_MS = 500;

/** Samples the progress until the result is disposed, so that the rate does not depend on who scrapes it. */
export async function registerSpeed(registry: Registry, progress: () => Omit<Progress, "phase">): Promise<Disposable> {
  const client = await import("prom-client");
  const rate = new Rate();
  let speed = 0;
  const add = (metric: { readonly name: string; readonly help: string }, read: () => number | undefined): void => {
    function collect(this: Gauge): void {
      const value = read();
      if (value === undefined) this.remove();
      else this.set(value);
    }
    registry.registerMetric(new client.Gauge({ ...metric, registers: [], collect }));
  };
  // Before the first byte it is not known whether there is a total.
  add(RATE_METRIC, () => (progress().total || progress().done > 0 ? Math.round(speed) : undefined));
  add(TIME_LEFT_METRIC, () => (progress().total ? (timeLeft(progress(), speed)?.seconds ?? Infinity) : undefined));
  const sample = (): void => void (speed = rate.sample(progress()));
  sample();
  return setInterval(sample, SAMPLE_MS).unref();
}
