/**
 * The main function of a batch's process.
 */
import { describe } from "node:test";
import { pathToFileURL } from "node:url";

/** Lets node:test pass the failure on to its reporter. */
const REPORT_MS = 500;

/**
 * Runs the files in order, and ends the process after the first that fails: a failed test can leave servers and timers
 * behind, which would disturb later files and keep the process alive. The failed file's hooks still clean up.
 * `--test-force-exit` cannot do this, because it also exits between two files that pass.
 */
export async function runBatch(files: readonly string[]): Promise<void> {
  for (const [at, file] of files.entries()) {
    if (await passes(file)) continue;
    const rest = files.slice(at + 1);
    if (rest.length > 0) console.error(`${file} failed, so these files were not run: ${rest.join(" ")}`);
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
