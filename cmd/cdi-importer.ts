#!/usr/bin/env -S node --disable-sigusr1
/**
 * The entry point of an importer pod, equivalent to `decant import`.
 */
import { confineHeapLimitToMainThread } from "./heap-limit.ts";
import { processIo } from "./output/command-io.ts";
import { report } from "./output/report-error.ts";

const io = processIo();
let status: number;
try {
  // Install the signal handlers before loading the rest: the kernel drops signals that PID 1 does not handle.
  io.signal.throwIfAborted();
  confineHeapLimitToMainThread();
  const { run } = await import("./import.ts");
  status = await run(process.argv.slice(2), io);
} catch (error) {
  status = report(error, io, false);
}
io.exit(status);
