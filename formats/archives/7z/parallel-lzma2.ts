/**
 * Decodes a 7z folder of LZMA2 in parallel, if two of the parts that 7-Zip's threads compress fit the budget.
 */
import type { ByteStream } from "../../helpers/byte-stream.ts";
import { MIB } from "../../helpers/bytes.ts";
import { reserveMemory, unreservedMemory } from "../../codecs/budget.ts";
import type { DecodeOptions } from "../../codecs/codec.ts";
import { DecodingStream } from "../../codecs/decoding-stream.ts";
import type { LzmaFilter } from "../../codecs/system/liblzma-raw.ts";
import { openLiblzma } from "../../codecs/system/liblzma.ts";
import { DECODER_OVERHEAD } from "../../codecs/xz/block-memory.ts";
import { lzma2AsXz } from "../../codecs/xz/lzma2-blocks.ts";
import { skipZeroBlocks } from "../../codecs/xz/zero-blocks.ts";

/** Parts up to this length are held whatever the dictionary, since an archiver can be told their length. */
const SHORT_PART = 16 * MIB;

/**
 * @param size of the decoded folder
 * @returns undefined if the folder has to be decoded serially
 */
export function decodeInParallel(
  [filter, ...others]: readonly LzmaFilter[],
  size: number,
  packed: ByteStream,
  options: DecodeOptions,
): ByteStream | undefined {
  if (filter?.name !== "lzma2" || filter.properties.length !== 1 || others.length > 0) return undefined;
  const [property = 0] = filter.properties;
  const dictionary = (2 + (property & 1)) * 2 ** ((property >> 1) + 11);
  const part = partLength(dictionary);
  if (size <= part || options.decoders !== "auto") return undefined;
  const liblzma = openLiblzma();
  if (liblzma?.hasThreads !== true) return undefined;
  const decoder = liblzma.streamDecoder(options, "7z");
  // A part is held until its sizes are known, so two threads mean three packed parts. Random data grows a little.
  const room = Math.floor((unreservedMemory(options) - 2 * (DECODER_OVERHEAD + dictionary + part)) / 3);
  const decoded = Math.max(SHORT_PART, part);
  const held = reserveMemory(options, MIB, Math.min(room, decoded + MIB));
  if (held === undefined) return undefined;
  const input: ByteStream = {
    read: (into) => packed.read(into),
    close() {
      held.release();
      return packed.close();
    },
  };
  const blocks = lzma2AsXz(input, property, { packed: held.bytes, decoded });
  return skipZeroBlocks(blocks, (kept) => new DecodingStream(kept, decoder));
}

/** 7-Zip's default: four dictionaries, within 1 to 256 MiB, and at least one dictionary. */
function partLength(dictionary: number): number {
  return Math.max(MIB, dictionary, Math.min(4 * dictionary, 256 * MIB));
}
