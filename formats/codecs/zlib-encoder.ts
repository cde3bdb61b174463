/**
 * Compresses single blocks to zlib streams. libdeflate is several times as fast as node:zlib at the same size.
 */
import zlib from "node:zlib";
import { CHUNK_SIZE, freeEncoded, type Compression } from "./cluster-encoder.ts";
import type { DecoderChoice } from "./codec.ts";
import { openLibdeflateEncoder, type ZlibEncoder } from "./system/libdeflate.ts";

export function openZlibEncoder({ level }: Compression, libraries: DecoderChoice): ZlibEncoder {
  return (libraries === "auto" ? openLibdeflateEncoder(level, CHUNK_SIZE) : undefined) ?? portableEncoder(level);
}

function portableEncoder(level: number): ZlibEncoder {
  let last: Uint8Array | undefined;
  return {
    encode(block) {
      if (last !== undefined) freeEncoded(last);
      return (last = zlib.deflateSync(block, { level, chunkSize: CHUNK_SIZE }));
    },
  };
}
