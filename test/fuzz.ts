/**
 * Runs every seeded fuzzer with fresh seeds: `npm run fuzz -- MINUTES`. A failure prints the seed that repeats it.
 */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";

/** The runner ends a test after 15 minutes, so a longer time is split into rounds. */
const MAX_SECONDS_PER_FILE = 600;

process.chdir(path.dirname(import.meta.dirname));
const minutes = Number(process.argv[2] ?? 20);
if (!(minutes > 0)) throw new Error("usage: npm run fuzz -- MINUTES");

const files = fs
  .globSync("test/**/*.test.ts")
  .filter((file) => /\/(?:seeds|random-sequences)\.ts";$/m.test(fs.readFileSync(file, "utf8")));
const batches = Math.ceil(files.length / (os.availableParallelism() + 1));
const seconds = (minutes * 60) / batches;
const rounds = Math.ceil(seconds / MAX_SECONDS_PER_FILE);
const env = { ...process.env, FUZZ_SECONDS: String(seconds / rounds) };
for (let round = 0; round < rounds; round++) {
  const { status } = spawnSync(process.execPath, ["test/run.ts", ...files], { stdio: "inherit", env });
  if (status !== 0) process.exitCode = 1;
}
