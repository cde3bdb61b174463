/**
 * The codecs in probe order: strong magic numbers first, and lz4 before zstd because both use the same skippable
 * frames.
 */
import { bzip2 } from "./bzip2/bzip2.ts";
import type { Codec } from "./codec.ts";
import { gzip } from "./gzip/gzip.ts";
import { lz4 } from "./lz4.ts";
import { lzma } from "./lzma.ts";
import { xz } from "./xz/xz.ts";
import { zstd } from "./zstd/zstd.ts";

export const codecs: readonly Codec[] = [xz, lz4, zstd, bzip2, gzip, lzma];

/** @param head the first 64 KiB of the stream, or all of it */
export function detectCodec(head: Uint8Array): Codec | undefined {
  return codecs.find((codec) => codec.probe(head));
}
