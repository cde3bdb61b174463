/**
 * Reads this process's I/O counter, so that a test can assert how much was read.
 */
import fs from "node:fs";

/** Runs `work`; `bytes` is what every thread of this process read meanwhile, from files, pipes and sockets alike. */
export async function bytesReadBy<T>(work: () => Promise<T>): Promise<{ readonly result: T; readonly bytes: number }> {
  const before = bytesRead();
  const result = await work();
  return { result, bytes: bytesRead() - before };
}

function bytesRead(): number {
  const text = fs.readFileSync("/proc/self/io", "latin1");
  const found = /^rchar: (\d+)$/m.exec(text)?.[1];
  if (found === undefined) throw new Error("/proc/self/io has no rchar");
  return Number(found);
}
