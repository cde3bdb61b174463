/**
 * Runs every fuzzer and property test with fresh seeds: `npm run fuzz -- MINUTES`. A failure prints the seed that repeats it.
 */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { importsBelow } from "./runner/imports.ts";

/** The runner ends a test after 15 minutes, so a longer time is split into rounds. */
const MAX_SECONDS_PER_FILE = 600;
const PROPERTY_SHARE = 0.25;

process.chdir(path.dirname(import.meta.dirname));
const minutes = Number(process.argv[2] ?? 20);
if (!(minutes > 0)) throw new Error("usage: npm run fuzz -- MINUTES");

const all = fs.globSync("test/**/*.test.ts");
const fuzzers = all.filter((file) => /\/(?:seeds|random-sequences)\.ts";$/m.test(fs.readFileSync(file, "utf8")));
const properties = all.filter(
  (file) => !fuzzers.includes(file) && importsBelow(file).some(([, name]) => name === "test/support/property.ts"),
);

// A fuzzer tries seeds for as long as it is told to.
const batches = Math.ceil(fuzzers.length / (os.availableParallelism() + 1));
const seconds = (minutes * 60 * (1 - PROPERTY_SHARE)) / batches;
const rounds = Math.ceil(seconds / MAX_SECONDS_PER_FILE);
for (let round = 0; round < rounds; round++) run(fuzzers, seconds / rounds);

// A property takes one fresh seed in each run.
const end = performance.now() + minutes * 60_000 * PROPERTY_SHARE;
while (performance.now() < end) run(["--no-build", ...properties], 0);

function run(args: readonly string[], secondsPerFile: number): void {
  const env = { ...process.env, FUZZ_SECONDS: String(secondsPerFile) };
  const { status } = spawnSync(process.execPath, ["test/run.ts", ...args], { stdio: "inherit", env });
  if (status !== 0) process.exitCode = 1;
}
