/**
 * bzip2: concatenated streams, as pbzip2 writes them, and zero padding. libbz2 decodes several blocks at once and verifies
 * their CRCs; the framing and the stream CRCs are verified here.
 */
import type { ByteStream } from "../../helpers/byte-stream.ts";
import { hasMagic, isZero, MIB } from "../../helpers/bytes.ts";
import type { Codec } from "../codec.ts";
import { corruptData, trailingData, truncatedData } from "../errors.ts";
import { generatedStream, type BytesOrZeros } from "../generated-stream.ts";
import { BlockQueue } from "./queue.ts";
import { BLOCK_MARKER, END_MARKER, MARKER_BITS, readBits, type Segment } from "./segments.ts";

const HEADER_LENGTH = 4;
const CRC_BITS = 32;

export const bzip2: Codec = {
  name: "bzip2",
  probe: (head) => isHeader(head) && [BLOCK_MARKER, END_MARKER].includes(readBits(head, 32, MARKER_BITS)),
  decode(input, options) {
    const queue = new BlockQueue(input, options);
    return generatedStream(decodeStreams(queue, input), {
      close() {
        queue.close();
        return input.close();
      },
    });
  },
};

async function* decodeStreams(queue: BlockQueue, input: ByteStream): AsyncGenerator<BytesOrZeros> {
  let crc = 0;
  for (;;) {
    const segment = await queue.next();
    if (segment.marker === BLOCK_MARKER) {
      yield* queue.decode();
      crc = (((crc << 1) | (crc >>> 31)) ^ storedCrc(segment)) >>> 0;
    } else if (segment.marker === END_MARKER) {
      const length = Math.ceil((segment.start + MARKER_BITS + CRC_BITS) / 8);
      if (segment.bytes.length < length) throw truncatedData("bzip2");
      if (storedCrc(segment) !== crc) throw corruptData("bzip2", "the CRC of the stream does not match");
      crc = 0;
      if (segment.end === undefined && isZero(segment.bytes.subarray(length))) return await skipPadding(input);
      expectHeader(segment, length);
    } else {
      expectHeader(segment, 0);
    }
  }
}

function storedCrc({ bytes, start }: Segment): number {
  return readBits(bytes, start + MARKER_BITS, CRC_BITS);
}

/** Only a stream header may stand between `offset` and the next marker. Zeros there indicate a lost stream. */
function expectHeader({ bytes, end }: Segment, offset: number): void {
  const rest = bytes.subarray(offset);
  if (isHeader(rest) && end === (offset + HEADER_LENGTH) * 8) return;
  if (offset > 0 && !isHeader(rest)) throw trailingData("bzip2");
  const isCutShort = rest.length <= HEADER_LENGTH + MARKER_BITS / 8;
  throw isCutShort ? truncatedData("bzip2") : corruptData("bzip2", "a stream has no valid header");
}

function isHeader(bytes: Uint8Array): boolean {
  const level = bytes[3] ?? 0;
  return hasMagic(bytes, "BZh") && level >= 0x31 && level <= 0x39;
}

async function skipPadding(input: ByteStream): Promise<void> {
  const buffer = new Uint8Array(MIB / 4);
  for (let count; (count = await input.read(buffer)) > 0;) {
    if (!isZero(buffer, 0, count)) throw trailingData("bzip2");
  }
}
