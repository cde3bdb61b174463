import { THREAD_LIMITS } from "../../../importer/system/threads/thread.ts";

/** Lets a writer thread start after so many bytes, until the result is disposed. */
export function inlineLimit(bytes: number): Disposable {
  const { inlineBytes } = THREAD_LIMITS;
  THREAD_LIMITS.inlineBytes = bytes;
  return { [Symbol.dispose]: () => void (THREAD_LIMITS.inlineBytes = inlineBytes) };
}

/** Keeps the writer thread's calls on the main thread until the test ends, since a mock reaches no other thread. */
export function writeInline(context): void {
  const limit = inlineLimit(Infinity);
  context.after(() => limit[Symbol.dispose]());
}
