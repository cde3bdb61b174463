/**
 * The main function of a batch's process.
 */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { describe } from "node:test";
import { pathToFileURL } from "node:url";
import { useBundledThreads } from "./bundled-threads.ts";

/** Lets node:test pass the failure on to its reporter. */
const REPORT_MS = 500;

/** Linux's USER_HZ. */
const TICKS_PER_SECOND = 100;

/**
 * Runs the files in order, and ends the process after the first that fails: a failed test can leave servers and timers
 * behind, which would disturb later files and keep the process alive. The failed file's hooks still clean up.
 * `--test-force-exit` cannot do this, because it also exits between two files that pass.
 * @param journal gets the name of each file that starts, so that the runner can run the others in a new process
 */
export async function runBatch(files: readonly string[], journal: string): Promise<void> {
  if (process.env["DECANT_TEST_BUNDLED_THREADS"] === "1") useBundledThreads();
  let [lastMs, lastCpu] = [0, 0];
  for (const file of files) {
    appendFileSync(journal, `${file}\n`);
    const passed = await passes(file);
    const [ms, cpu] = [performance.now(), cpuSeconds()];
    const times = `${((ms - lastMs) / 1000).toFixed(1)} s, CPU ${(cpu - lastCpu).toFixed(2)} s`;
    // Unlike output, the end of a suite reaches the reporter while earlier batches still run.
    await describe(`${passed ? "✔" : "✖"} ${file} (${times})`);
    [lastMs, lastCpu] = [ms, cpu];
    if (passed) continue;
    setTimeout(() => process.stdout.write("", () => process.exit(1)), REPORT_MS).unref();
    return;
  }
}

async function passes(file: string): Promise<boolean> {
  let suite: { readonly name: string; readonly passed?: boolean } | undefined;
  await describe(file, async (context) => {
    suite = context;
    await import(pathToFileURL(file).href);
  });
  return suite?.passed === true;
}

/** Of this process and, on Linux, of its children that have ended. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const stat = existsSync("/proc/self/stat") ? readFileSync("/proc/self/stat", "utf8") : "";
  const [childUser = 0, childSystem = 0] = stat.split(") ").at(-1).split(" ").slice(13, 15).map(Number);
  return (user + system) / 1e6 + (childUser + childSystem) / TICKS_PER_SECOND;
}
