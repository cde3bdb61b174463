/**
 * Page-aligned buffers for reads and writes.
 *
 * V8's allocations start 16 bytes into a page, after glibc's header. The kernel copies a file in about 30 % less time
 * through aligned memory.
 */
import { loadKernel } from "./kernel.ts";

/** The page size, and so the extra length needed to align a buffer. */
export const PAGE = 4096;

/**
 * A large allocation usually starts this many bytes into a page, after glibc's header. This offset is assumed if a
 * buffer's real address is unavailable.
 */
const LIKELY_REMAINDER = 16;

/** Allocates a page-aligned buffer, whose content is not zeroed. */
export function pageAligned(length: number): Buffer<ArrayBuffer> {
  const memory = Buffer.allocUnsafeSlow(length + PAGE);
  const start = pageStart(memory);
  return memory.subarray(start, start + length);
}

/** False if the address is unavailable. */
export function isPageAligned(memory: Uint8Array): boolean {
  return loadKernel() !== undefined && pageStart(memory) === 0;
}

/** The distance to the next page boundary: 0 to 4095. */
export function pageStart(memory: Uint8Array): number {
  const address = loadKernel()?.address(memory);
  const remainder = address === undefined ? LIKELY_REMAINDER : Number(address % BigInt(PAGE));
  return remainder === 0 ? 0 : PAGE - remainder;
}
