#!/usr/bin/env node
/**
 * The entry point for `decant convert`. It is bundled without the other commands, which would add a tenth to its start-up.
 */
import { confineHeapLimitToMainThread } from "./heap-limit.ts";
import { exactArguments } from "./options/exact-arguments.ts";
import { processIo } from "./output/command-io.ts";
import { report } from "./output/report-error.ts";

const io = processIo();
// The first argument is "convert".
const args = process.argv.slice(2);
let status: number;
try {
  confineHeapLimitToMainThread();
  const { run } = await import("./convert.ts");
  status = await run(exactArguments(args.slice(1)), io);
} catch (error) {
  status = report(error, io, args.includes("--json"), args);
}
io.exit(status);
