/** bzip2: concatenated streams, as pbzip2 writes them, and zero padding. */
import { hasMagic } from "../bytes.ts";
import type { Codec } from "./codec.ts";
import { DecodingStream } from "./decoding-stream.ts";
import { missingLibrary, trailingData } from "./errors.ts";
import { StepDecoder } from "./step-decoder.ts";
import { openLibbz2 } from "./system/libbz2.ts";

const BLOCK_MAGIC = [0x31, 0x41, 0x59, 0x26, 0x53, 0x59]; // the digits of pi
const END_MAGIC = [0x17, 0x72, 0x45, 0x38, 0x50, 0x90]; // the digits of its square root; comes first in an empty file

export const bzip2: Codec = {
  name: "bzip2",
  isSlow: true,
  probe(head) {
    if (!hasMagic(head, "BZh")) return false;
    const level = head[3] ?? 0;
    return level >= 0x31 && level <= 0x39 && [BLOCK_MAGIC, END_MAGIC].some((magic) => isAt(head, 4, magic));
  },
  decode(input, { decoders }) {
    const library = decoders === "auto" ? openLibbz2() : undefined;
    let padding = 0;
    const decoder = new StepDecoder("bzip2", (window) => {
      if (library === undefined) throw missingLibrary("bzip2", "libbz2-1.0");
      padding += window.consumeZeros();
      if (window.length === 0) return undefined;
      // Zeros between streams indicate a lost stream.
      if (padding > 0) throw trailingData("bzip2");
      return library.stream();
    });
    return new DecodingStream(input, decoder);
  },
};

function isAt(head: Uint8Array, at: number, magic: readonly number[]): boolean {
  return magic.every((byte, i) => head[at + i] === byte);
}
