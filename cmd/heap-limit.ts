/**
 * The launcher's --max-old-space-size is meant for the main thread, whose heap is already configured. Left in place, it would
 * override the smaller limit of every worker thread, and each would keep 35 MB more garbage with the portable decoders.
 */
export function confineHeapLimitToMainThread(): void {
  process.getBuiltinModule("node:v8").setFlagsFromString("--max-old-space-size=0");
}
