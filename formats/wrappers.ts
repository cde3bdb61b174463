/**
 * Recognises the compression or archive format around an image.
 */
import type { Archive } from "./archives/archive.ts";
import type { CompressedArchive } from "./archives/compressed-archive.ts";
import { detectArchive } from "./archives/registry.ts";
import type { Codec } from "./codecs/codec.ts";
import { detectCodec } from "./codecs/registry.ts";
import { isCertainlyDisk } from "./identify/disk-layout.ts";
import { detectFormat } from "./registry.ts";

export type Wrapper = Codec | Archive | CompressedArchive;

/** Nothing that is a disk is unwrapped. @param head the first 64 KiB of the file, or all of it */
export function detectWrapper(head: Uint8Array): Wrapper | undefined {
  const archive = detectArchive(head);
  // A tar starts with a file name, which may look like any magic; its header checksum is stronger evidence.
  if (archive?.name === "tar") return archive;
  if (detectFormat(head, undefined).name !== "raw") return undefined;
  return isCertainlyDisk(head) ? undefined : (archive ?? detectCodec(head));
}

export const CODEC_SUFFIX = /\.(?:gz|gzip|xz|lzma|zst|zstd|bz2|bzip2|lz4)$/i;

/** An archive may be compressed under any of these names. */
const ARCHIVE_SUFFIX = /\.(?:tar|t[gx]z|tbz2?|tzst|ova|box|zip|7z)$/i;

export function isNamedAsWrapped(name: string): boolean {
  return CODEC_SUFFIX.test(name) || ARCHIVE_SUFFIX.test(name);
}
