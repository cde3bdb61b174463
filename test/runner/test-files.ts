/**
 * Selects test files from the arguments of a runner. Paths are relative to the working directory, the repository's root.
 */
import { globSync } from "node:fs";
import path from "node:path";
import { tierOf, TIERS } from "./tiers.ts";

/** The files in the named folders and files, else those of the `--tier=` options, else the fast tier. */
export function testFiles(args: readonly string[]): string[] {
  const all = globSync("test/**/*.test.ts").sort();
  const places = args.filter((arg) => !arg.startsWith("-")).map((place) => path.relative(".", place));
  const isIn = (place: string, file: string) => `${file}/`.startsWith(`${place}/`);
  const empty = places.find((place) => !all.some((file) => isIn(place, file)));
  if (empty !== undefined) throw new Error(`no test file matches ${empty}`);
  if (places.length > 0) return all.filter((file) => places.some((place) => isIn(place, file)));
  const tiers = args.flatMap((arg) => /^--tier=(.*)/.exec(arg)?.[1] ?? []);
  const unknown = tiers.find((tier) => !TIERS.some((known) => known === tier));
  if (unknown !== undefined) throw new Error(`there is no tier ${unknown}; the tiers are ${TIERS.join(", ")}`);
  return all.filter((file) => (tiers.length === 0 ? ["fast"] : tiers).includes(tierOf(file)));
}
