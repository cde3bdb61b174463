/**
 * xz: concatenated streams with optional padding.
 *
 * The memory that a block needs is compared with the limit before it is allocated: by liblzma, or by the walker that runs ahead
 * of the portable decoder.
 * @see "The .xz File Format" 1.2.0
 */
import type { ByteStream } from "../../helpers/byte-stream.ts";
import { hasMagic } from "../../helpers/bytes.ts";
import type { Codec, DecodeOptions } from "../codec.ts";
import { DecodingStream } from "../decoding-stream.ts";
import { openLiblzma } from "../system/liblzma.ts";
import { XZ_MAGIC } from "./framing.ts";
import { PortableXz } from "./portable-xz.ts";
import { sizeFromIndex } from "./stated-size.ts";
import { skipZeroBlocks } from "./zero-blocks.ts";

export const xz: Codec = {
  name: "xz",
  probe: (head) => hasMagic(head, XZ_MAGIC),
  statedSize: (_, file) => file && sizeFromIndex(file),
  decode(input: ByteStream, options: DecodeOptions): ByteStream {
    const native = options.decoders === "auto" ? openLiblzma()?.streamDecoder(options) : undefined;
    return skipZeroBlocks(input, (kept) => new DecodingStream(kept, native ?? new PortableXz(options.memoryLimit)));
  },
};
