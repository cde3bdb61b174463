/**
 * The decoded size of a zstd file. Each frame states only its own, and only the block headers lead to the next frame.
 */
import type { SeekableFile } from "../../helpers/byte-stream.ts";
import { BLOCK_HEADER_LENGTH, CHECKSUM_LENGTH, readBlockHeader, readFrameHeader } from "./frame.ts";

const MAX_FRAME_HEADER_LENGTH = 18;
/** Bounds the time. Full blocks reach 128 GiB with it. */
const MAX_HEADERS = 2 ** 20;

/** @returns undefined unless every frame states its size @throws FormatError */
export async function contentSize(file: SeekableFile): Promise<number | undefined> {
  const buffer = new Uint8Array(MAX_FRAME_HEADER_LENGTH);
  let [offset, size, headers] = [0, 0, 0];
  const read = async (): Promise<Uint8Array> =>
    buffer.subarray(0, ++headers > MAX_HEADERS ? 0 : await file.readAt(buffer, offset));
  while (offset < file.size) {
    const frame = readFrameHeader(await read());
    if (frame?.kind === "skippable") {
      offset += frame.length;
      continue;
    }
    if (frame?.contentSize === undefined) return undefined;
    size += frame.contentSize;
    offset += frame.headerLength;
    for (let isLast = false; !isLast;) {
      const block = readBlockHeader(await read());
      if (block === undefined) return undefined;
      offset += BLOCK_HEADER_LENGTH + block.storedLength;
      ({ isLast } = block);
    }
    if (frame.hasChecksum) offset += CHECKSUM_LENGTH;
  }
  return offset === file.size && Number.isSafeInteger(size) ? size : undefined;
}
