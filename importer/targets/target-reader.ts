/**
 * Reads a target back in order, and skips its holes.
 */
import { asRead, zerosAtOnce, type ByteStream } from "../../formats/helpers/byte-stream.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { TargetError } from "../errors.ts";
import type { DiskPiece } from "../io/range-reader.ts";
import type { Target } from "./target.ts";

/** The first `size` bytes of the disk. @throws TargetError */
export function readBack(target: Target, size: number): AsyncIterable<DiskPiece> {
  return target.readBack?.(size) ?? readSparsely(target, 0, size);
}

/**
 * Ascending, contiguous pieces of [start, end).
 * @param buffer for a caller with many ranges, whose buffers would be collected late
 * @throws TargetError TARGET_IO where the target ends before `end`, or cannot be read
 */
export async function* readSparsely(
  target: Pick<Target, "name" | "readAt" | "nextData">,
  start: number,
  end: number,
  buffer: Uint8Array = new Uint8Array(Math.min(MIB, end - start)),
): AsyncGenerator<DiskPiece> {
  for (let offset = start, length; offset < end; offset += length) {
    const hole = Math.min(end, (await target.nextData?.(offset)) ?? offset) - offset;
    const bytes = hole > 0 ? undefined : buffer.subarray(0, end - offset);
    length = bytes?.length ?? hole;
    if (bytes !== undefined && (await target.readAt(bytes, offset)) < length) {
      throw new TargetError("TARGET_IO", `${target.name} ends before byte ${offset + length}`, {
        context: { offset, size: end },
      });
    }
    yield { offset, length, bytes };
  }
}

/** The disk as a stream, which reports its holes as zeros. */
export function targetStream(target: Target, size: number): ByteStream {
  const pieces = readBack(target, size)[Symbol.asyncIterator]();
  let rest: Omit<DiskPiece, "offset"> = { length: 0, bytes: undefined };
  const readSparse = async (into: Uint8Array, maxZeros?: number): Promise<number> => {
    if (rest.length === 0) rest = (await pieces.next()).value ?? rest;
    const { length, bytes } = rest;
    if (length === 0) return 0;
    const count = bytes === undefined ? zerosAtOnce(length, into, maxZeros) : Math.min(length, into.length);
    into.set(bytes?.subarray(0, count) ?? []);
    rest = { length: length - count, bytes: bytes?.subarray(count) };
    return bytes === undefined ? -count : count;
  };
  const close = async (): Promise<void> => void (await pieces.return?.());
  return { read: async (into) => await asRead(await readSparse(into), into), readSparse, close };
}
