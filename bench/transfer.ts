/**
 * `npm run bench:transfer [-- NAME]`: jobs other than one image to a raw disk, as real processes on loopback.
 * Prints its figures and writes them to bench/results. Needs socat, nginx, curl, and 4 GB in /dev/shm so that no disk hides the cost.
 */
import { execFileSync } from "node:child_process";
import path from "node:path";
import { describeMachine } from "../cmd/bench/machine.ts";
import { ROOT } from "../test/support/process/run-decant.ts";
import { memoryFolder } from "../test/support/system/temporary-folder.ts";
import { revision, writeResults } from "./result-file.ts";
import { benchmarkClone } from "./transfer/clone.ts";
import { benchmarkCompressed } from "./transfer/compressed.ts";
import { benchmarkDirectSource } from "./transfer/direct-source.ts";
import { benchmarkOva } from "./transfer/ova.ts";
import { benchmarkOverlays } from "./transfer/overlays.ts";
import { benchmarkUpload } from "./transfer/upload.ts";

const BENCHMARKS = {
  clone: benchmarkClone,
  upload: benchmarkUpload,
  overlays: benchmarkOverlays,
  ova: benchmarkOva,
  compressed: benchmarkCompressed,
  direct: benchmarkDirectSource,
};

process.env["PATH"] = [process.env["PATH"], "/usr/sbin"].join(path.delimiter);
const asked = process.argv.slice(2);
const unknown = asked.find((name) => !Object.hasOwn(BENCHMARKS, name));
if (unknown !== undefined)
  throw new Error(`there is no benchmark ${unknown}: choose from ${Object.keys(BENCHMARKS).join(", ")}`);

execFileSync(process.execPath, [path.join(ROOT, "bin", "bundle.ts")], { stdio: "inherit" });
const place = memoryFolder(4e9);
const found: Record<string, object> = {};
const report = {
  started: new Date().toISOString(),
  revision: revision(),
  machine: describeMachine(undefined),
  place,
  found,
};
for (const [name, benchmark] of Object.entries(BENCHMARKS)) {
  if (asked.length > 0 && !asked.includes(name)) continue;
  found[name] = await benchmark(place);
  const file = writeResults(path.join(ROOT, "bench", "results"), "transfer", report);
  process.stdout.write(`${name}: ${JSON.stringify(found[name], undefined, 2)}\n${path.relative(ROOT, file)}\n`);
}
