/**
 * Runs fast-check's properties with a seed that CI can repeat, and that `npm run fuzz` changes.
 */
import { assert } from "fast-check";
import { seeds } from "./seeds.ts";

/** As `fc.assert`. `seed` applies unless FUZZ_SEED or FUZZ_SECONDS is set. */
export const assertProperty: typeof assert = (property, { seed: first = 1, ...parameters } = {}) => {
  const [seed] = seeds(1, { first });
  return assert(property, { ...parameters, seed });
};
