/**
 * The seeds of a fuzzer. They are fixed by default, FUZZ_SEED=n repeats one failure, and FUZZ_SECONDS=600 tries fresh
 * seeds for that long. `npm run fuzz` runs every test file that imports this one or property.ts.
 */
import { randomInt } from "node:crypto";

const { FUZZ_SEED, FUZZ_SECONDS } = process.env;

export const IS_REPEAT = FUZZ_SEED !== undefined;

/** @param tests the number of tests in the file that share FUZZ_SECONDS */
export function* seeds(count: number, { first = 0, tests = 1 } = {}): Generator<number> {
  if (IS_REPEAT) {
    yield Number(FUZZ_SEED);
    return;
  }
  const end = performance.now() + (1000 * Number(FUZZ_SECONDS ?? 0)) / tests;
  const start = FUZZ_SECONDS === undefined ? first : randomInt(2 ** 30);
  for (let seed = start; seed < start + count || performance.now() < end; seed++) yield seed;
}
