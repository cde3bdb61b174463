/**
 * Wraps a stream. When it ends, `check` is called with its last bytes and total length before the reader sees the end.
 */
import { asRead, readSparse, type ByteStream } from "../../formats/helpers/byte-stream.ts";
import { TAIL_LENGTH } from "../../formats/disk-format.ts";

/** @param watch gets the bytes as they pass, or undefined for zeros */
export function withTailCheck(
  stream: ByteStream,
  check: (tail: Uint8Array, size: number) => unknown,
  watch?: (bytes: Uint8Array | undefined, length: number) => void,
): ByteStream {
  const tail = new Uint8Array(TAIL_LENGTH);
  let size = 0;
  let isChecked = false;
  const checkEnd = async (): Promise<number> => {
    await check(tail.subarray(Math.max(0, TAIL_LENGTH - size)), size);
    isChecked = true;
    return 0;
  };
  const passed = (into: Uint8Array, count: number): number | Promise<number> => {
    if (count === 0) return isChecked ? 0 : checkEnd();
    watch?.(count > 0 ? into.subarray(0, count) : undefined, Math.abs(count));
    const fresh = Math.min(TAIL_LENGTH, Math.abs(count));
    tail.copyWithin(0, fresh).fill(0, TAIL_LENGTH - fresh);
    if (count > 0) tail.set(into.subarray(count - fresh, count), TAIL_LENGTH - fresh);
    size += Math.abs(count);
    return count;
  };
  const sparse = (into: Uint8Array, maxZeros?: number): number | Promise<number> => {
    const result = readSparse(stream, into, maxZeros);
    return typeof result === "number" ? passed(into, result) : result.then((count) => passed(into, count));
  };
  return { read: (into) => asRead(sparse(into), into), readSparse: sparse, close: () => stream.close() };
}
