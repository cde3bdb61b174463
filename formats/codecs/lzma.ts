/**
 * lzma, the format before xz ("lzma alone"). It has no checksum.
 *
 * It has no magic number, so the probe checks every header field to avoid mistaking a raw disk for it.
 * @see lzma-file-format.txt of XZ Utils
 */
import { u64le, viewOf } from "../helpers/bytes.ts";
import type { Codec } from "./codec.ts";
import { DecodingStream } from "./decoding-stream.ts";
import { singleStream } from "./step-decoder.ts";
import { openRawLzma } from "./system/liblzma-raw.ts";

const HEADER_LENGTH = 13;
const COMMON_PROPERTIES = 0x5d; // lc 3, lp 0, pb 2: what every encoder writes unless told otherwise
const MAX_PROPERTIES = 224;
const MIN_DICTIONARY = 4096;
const MAX_DICTIONARY = 0xffff_ffff; // means "the largest"
const MAX_SIZE_HIGH_HALF = 0x40; // 256 GiB, above which XZ Utils also rejects the header
const SIZE_UNKNOWN = 0xffff_ffff; // both halves

export const lzma: Codec = {
  name: "lzma",
  probe(head) {
    if (head.length <= HEADER_LENGTH || (head[0] ?? 0) > MAX_PROPERTIES) return false;
    const view = viewOf(head);
    const low = view.getUint32(5, true);
    const high = view.getUint32(9, true);
    const dictionary = view.getUint32(1, true);
    // The range coder's first byte is always zero.
    if (head[HEADER_LENGTH] !== 0 || dictionary < MIN_DICTIONARY) return false;
    const isCommon = head[0] === COMMON_PROPERTIES;
    if (high === SIZE_UNKNOWN)
      return low === SIZE_UNKNOWN && isPlausibleDictionary(dictionary) && (isCommon || dictionary < MAX_DICTIONARY);
    // Unusual properties need more evidence: a size in whole sectors, and no run of zeros where the data starts.
    const isLikely =
      isCommon ||
      (low % 512 === 0 && head.length > 64 && !Buffer.from(head.subarray(HEADER_LENGTH, 64)).includes("\0\0\0\0"));
    return high < MAX_SIZE_HIGH_HALF && high + low > 0 && isPlausibleDictionary(dictionary) && isLikely;
  },
  statedSize,
  decode(input, options) {
    // Without an end marker, the zeros of an unfinished download could decode to the declared size.
    let hasEndMarker = false;
    const decoder = singleStream(
      "lzma",
      (window) => {
        if (window.length < HEADER_LENGTH) return undefined;
        const header = window.bytes();
        const size = statedSize(header);
        hasEndMarker = size === undefined;
        window.consume(HEADER_LENGTH);
        return openRawLzma([{ name: "lzma", properties: header.subarray(0, 5) }], size, options);
      },
      () => hasEndMarker,
    );
    return new DecodingStream(input, decoder);
  },
};

function statedSize(header: Uint8Array): number | undefined {
  const view = viewOf(header);
  return view.getBigInt64(5, true) === -1n ? undefined : u64le(view, 5, "the lzma size");
}

/** XZ Utils writes 2^n or 1.5 * 2^n; the LZMA SDK also writes any whole number of MiB. */
function isPlausibleDictionary(size: number): boolean {
  const power = 2 ** Math.floor(Math.log2(size));
  return size === MAX_DICTIONARY || size === power || size === power * 1.5 || size % 2 ** 20 === 0;
}
