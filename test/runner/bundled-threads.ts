/**
 * Starts decant's threads from the build, as an installed decant does. From the sources, each start costs twice as much.
 */
import { syncBuiltinESMExports } from "node:module";
import path from "node:path";
import threads from "node:worker_threads";

const ROOT = path.join(import.meta.dirname, "..", "..");
const SOURCE = path.join(ROOT, "importer/engine/threads/decant-thread.ts");
const BUNDLE = path.join(ROOT, "dist/decant-thread.js");

export function useBundledThreads(): void {
  threads.Worker = new Proxy(threads.Worker, {
    construct: (Worker, [script, ...rest], target) =>
      Reflect.construct(Worker, [script === SOURCE ? BUNDLE : script, ...rest], target),
  });
  syncBuiltinESMExports();
}
