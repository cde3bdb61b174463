import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import type { TestContext } from "node:test";

/** Counts the worker threads of the child processes that get `env`. */
export function threadLog(context: TestContext): { env: Record<string, string>; started: () => number } {
  const folder = fs.mkdtempDisposableSync(path.join(os.tmpdir(), "decant-threads-"));
  context.after(() => folder.remove());
  const log = path.join(folder.path, "log");
  fs.writeFileSync(log, "");
  const preload = JSON.stringify(path.join(import.meta.dirname, "log-threads.cjs"));
  return {
    env: { NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --require ${preload}`, DECANT_TEST_THREAD_LOG: log },
    started: () => fs.statSync(log).size,
  };
}
