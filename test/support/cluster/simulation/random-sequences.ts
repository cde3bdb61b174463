/**
 * Runs a simulation on random sequences. The seed is fixed. SIMULATION_SECONDS=1800 goes on for so long with others;
 * SIMULATION_SEED=n repeats a failure.
 */
import type { TestContext } from "node:test";
import fc from "fast-check";
import { ApiError } from "../../../../controller/kube/api-error.ts";

const SEED = 20_261_226;

export async function checkSequences<T>(context: TestContext, property: fc.IAsyncProperty<T>, numRuns: number) {
  const seconds = Number(process.env["SIMULATION_SECONDS"] ?? 0);
  const until = performance.now() + seconds * 1000;
  let seed = Number(process.env["SIMULATION_SEED"] ?? (seconds > 0 ? Date.now() % 2 ** 30 : SEED));
  let runs = 0;
  do {
    await fc.assert(property, { seed: seed++, numRuns, includeErrorInReport: true });
    runs += numRuns;
  } while (performance.now() < until);
  context.diagnostic(`${runs} sequences, up to seed ${seed - 1}`);
}

/** An event that the API server refuses ends there. */
export async function untilRefused(event: () => unknown): Promise<void> {
  try {
    await event();
  } catch (error) {
    if (!(error instanceof ApiError && (error.isRefusal || error.alreadyExists))) throw error;
  }
}
