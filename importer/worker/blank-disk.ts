/**
 * Creates a blank disk of the size that the PVC requests. A device is zeroed only for preallocation.
 */
import { Interrupted } from "../errors.ts";
import type { Target } from "../targets/target.ts";

/**
 * @param size the disk size in bytes
 * @throws TargetError, Interrupted; the target then holds nothing usable
 */
export async function makeBlankDisk(target: Target, size: number, signal: AbortSignal): Promise<void> {
  try {
    target.begin(size);
    if (signal.aborted) throw new Interrupted();
    target.zeros.add(0, size);
    await target.zeros.finish(signal);
    target.resize(size);
    target.flush();
    target.commit();
  } catch (error) {
    target.abort();
    throw error;
  }
}
