import { THREAD_LIMITS } from "../../../importer/system/threads/thread.ts";
import { Channel } from "../../../importer/system/threads/channel.ts";

/** Lets a target's thread start after so many bytes, until the result is disposed. */
export function inlineLimit(bytes: number): Disposable {
  const { inlineBytes } = THREAD_LIMITS;
  THREAD_LIMITS.inlineBytes = bytes;
  return { [Symbol.dispose]: () => void (THREAD_LIMITS.inlineBytes = inlineBytes) };
}

/** Keeps the target's thread's calls on the main thread until the test ends, since a mock reaches no other thread. */
export function writeInline(context): void {
  const limit = inlineLimit(Infinity);
  context.after(() => limit[Symbol.dispose]());
}

/** Gives threads to images of any size until the test ends. @returns a function that counts the threads that have started */
export function writeThreaded(context): () => number {
  const limit = inlineLimit(0);
  context.after(() => limit[Symbol.dispose]());
  return countThreads(context);
}

/** @returns a function that counts the threads that have started since this call */
export function countThreads(context): () => number {
  const open = Channel.open.bind(Channel);
  let started = 0;
  context.mock.method(Channel, "open", async () => {
    const channel = await open();
    started++;
    return channel;
  });
  return () => started;
}
