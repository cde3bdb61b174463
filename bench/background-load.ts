import os from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

const SAMPLE_MS = 500;

/** The cores that other work keeps busy now. The load average would also count the benchmark's own last minute. */
export async function backgroundLoad(): Promise<number> {
  const before = busyMs();
  await sleep(SAMPLE_MS);
  return (busyMs() - before) / SAMPLE_MS;
}

function busyMs(): number {
  return os.cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0);
}
