/**
 * Runs a simulation on random sequences.
 */
import type { TestContext } from "node:test";
import type { Property } from "fast-check";
import { ApiError } from "../../../../controller/kube/api-error.ts";
import { seeds } from "../../seeds.ts";
import { assertProperty } from "../../property.ts";

const SEED = 20_261_226;

export async function checkSequences<T>(context: TestContext, property: Property<T>, numRuns: number) {
  let runs = 0;
  for (const seed of seeds(1, { first: SEED })) {
    await assertProperty(property, { seed, numRuns, includeErrorInReport: true });
    runs += numRuns;
  }
  context.diagnostic(`${runs} sequences`);
}

/** An event that the API server refuses ends there. */
export async function untilRefused(event: () => unknown): Promise<void> {
  try {
    await event();
  } catch (error) {
    if (!(error instanceof ApiError && (error.isRefusal || error.alreadyExists))) throw error;
  }
}
