import { crc32 } from "node:zlib";
import type { DecodeOptions } from "./codec.ts";
import type { Crc32 } from "./input-window.ts";
import { openIsalCrc32 } from "./system/isal.ts";

/** Bound once, since an archive may have thousands of members. */
let fastest: Crc32 | undefined;

export function chooseCrc32({ decoders }: Pick<DecodeOptions, "decoders">): Crc32 {
  return decoders === "auto" ? (fastest ??= openIsalCrc32() ?? crc32) : crc32;
}
