/**
 * Builds decant, prepares what the chosen tests need, and runs them with `node --test` under the network guard.
 *
 *   npm test                                            the fast tier
 *   npm test -- --tier=fast --tier=integration          tiers, see runner/tiers.ts
 *   npm test -- test/formats --test-name-pattern=qcow2  folders or files of any tier; other options go to node
 *   npm test -- --coverage                              with a coverage table, and coverage/lcov.info
 *   npm test -- --test-reporter=spec                    lists every test, as a run of one file does
 *   npm test -- --no-build                              keeps dist/, which another run may be using
 *   npm test -- --install-only                          installs the Debian packages of the chosen tests, and runs none
 */
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { CLUSTER_RANGE } from "./cluster/addresses.ts";
import { readState } from "./cluster/state.ts";
import { batchesOf, runBatches } from "./runner/batches.ts";
import { installTools } from "./runner/install.ts";
import { fixturesOf } from "./runner/prepare.ts";
import { testFiles } from "./runner/test-files.ts";
import { tierOf } from "./runner/tiers.ts";
import { LOOPBACK, withNetworkGuard } from "./support/isolation.ts";
import { withTemporaryFolder } from "./support/system/temporary-folder.ts";

/** Ends a test that hangs; longer than any test takes on a slow machine. */
const TEST_TIMEOUT_MS = 15 * 60 * 1000;

/** Unlike Node.js's own report, c8 skips the half-written files of processes that a test kills. */
const COVERAGE = [
  "node_modules/c8/bin/c8.js",
  ...["cmd", "controller", "formats", "importer"].map((folder) => `--include=${folder}/**`),
  "--all",
  "--merge-async",
  "--reporter=text",
  "--reporter=lcovonly",
  process.execPath,
];

process.chdir(path.dirname(import.meta.dirname));
process.exitCode = await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<number> {
  const files = testFiles(args);
  installTools(files);
  if (args.includes("--install-only")) return 0;
  await prepareFor(files, args);
  // node:test would filter out the later files of a batch before it has seen their tests.
  const isFiltered = args.some((arg) => /^--test-(?:name-pattern|only)/.test(arg));
  return await withTemporaryFolder(async (folder) => {
    // Through a file, so that it follows all other output.
    const report = path.join(folder, "summary");
    let summary = "";
    const runScripts = (scripts: readonly string[]) => {
      const status = run(files, scripts, args, report);
      if (fs.existsSync(report)) summary += fs.readFileSync(report, "utf8");
      return status;
    };
    const status = isFiltered ? runScripts(files) : runBatches(batchesOf(files), folder, runScripts);
    // Each process has its own total, and the last one may have no failure.
    process.stdout.write(status === 0 ? summary : `${summary}\nThe run failed.\n`);
    return status;
  });
}

async function prepareFor(files: readonly string[], args: readonly string[]): Promise<void> {
  if (!args.includes("--no-build")) execFileSync(process.execPath, ["scripts/bundle.ts"], { stdio: "inherit" });
  const fixtures = new Map(files.flatMap(fixturesOf));
  if (fixtures.size > 0) console.error(`preparing ${[...fixtures.keys()].join(", ")}; the first time can take minutes`);
  // Concurrently, because downloads and the image build leave a core idle.
  await Promise.all([...fixtures.values()].map(async (prepare) => await prepare()));
}

function run(files: readonly string[], scripts: readonly string[], args: readonly string[], summary: string): number {
  // Only a running cluster routes its range locally.
  const usesCluster =
    files.map(tierOf).some((tier) => tier === "cluster" || tier === "virtctl") && readState()?.running !== undefined;
  const subnets = usesCluster ? [...LOOPBACK, CLUSTER_RANGE] : LOOPBACK;
  // The cache saves stripping types in each test process, but makes coverage imprecise.
  const withCoverage = args.includes("--coverage");
  const cache = withCoverage ? {} : { NODE_COMPILE_CACHE: path.resolve("node_modules/.cache/decant") };
  const threads = { DECANT_TEST_BUNDLED_THREADS: withCoverage ? "0" : "1" };
  const command = [...(withCoverage ? COVERAGE : []), ...nodeOptions(args, files, summary), ...scripts];
  const { status, signal, error } = withNetworkGuard(subnets, (env) =>
    spawnSync(process.execPath, command, { stdio: "inherit", env: { ...env, ...cache, ...threads } }),
  );
  if (error !== undefined) throw error;
  if (signal !== null) console.error(`node --test was ended by ${signal}`);
  return status ?? 1;
}

/** One file more than there are cores, because many tests wait for timers and servers. The slow tier needs quiet. */
function concurrencyFor(files: readonly string[]): number {
  return os.availableParallelism() + (files.some((file) => tierOf(file) === "slow") ? 0 : 1);
}

function nodeOptions(args: readonly string[], files: readonly string[], summary: string): string[] {
  const options = ["--test", `--test-concurrency=${concurrencyFor(files)}`, `--test-timeout=${TEST_TIMEOUT_MS}`];
  const report = (name: string, to: string) =>
    options.push(`--test-reporter=${name}`, `--test-reporter-destination=${to}`);
  if (!args.some((arg) => arg.startsWith("--test-reporter"))) {
    report(files.length === 1 ? "spec" : "./test/runner/progress-reporter.ts", "stdout");
    report("./test/runner/summary-reporter.ts", summary);
  }
  return [...options, ...args.filter((arg) => /^-(?!-tier=|-coverage$|-no-build$)/.test(arg))];
}
