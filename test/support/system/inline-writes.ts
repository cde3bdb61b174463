import { THREAD_LIMITS } from "../../../importer/system/threads/thread.ts";

/** Keeps the writer thread's calls on the main thread until the test ends, since a mock reaches no other thread. */
export function writeInline(context): void {
  const { inlineBytes } = THREAD_LIMITS;
  THREAD_LIMITS.inlineBytes = Infinity;
  context.after(() => void (THREAD_LIMITS.inlineBytes = inlineBytes));
}
