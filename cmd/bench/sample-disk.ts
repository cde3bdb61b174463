/**
 * A seeded disk that compresses like the files of a Linux system: to about 40 % with zlib.
 */
import { KIB, MIB } from "../../formats/helpers/bytes.ts";

/** Files are cut from two pools at random offsets, which is fast and leaves deduplicating storage few equal blocks. */
const POOL_LENGTH = 8 * MIB;
const FILE_LENGTH = 64 * KIB;

/** The percentage of files that are compressed already. */
const PACKED_PERCENT = 10;

/** Data and free space alternate in stretches of this length. */
const STRETCH = 16 * MIB;

/** Gives an integer from 0 up to, but not including, `limit`. */
type Random = (limit: number) => number;

/** Yields the disk in order. Half of it is free space. @param dataBytes a multiple of 16 MiB */
export function* sampleDisk(dataBytes: number): Generator<Uint8Array> {
  const random = seededRandom();
  const packed = new Uint8Array(POOL_LENGTH).map(() => random(256));
  const plain = repetitiveBytes(random);
  const free = new Uint8Array(STRETCH);
  for (let made = FILE_LENGTH; made <= dataBytes; made += FILE_LENGTH) {
    const start = random(POOL_LENGTH - FILE_LENGTH);
    yield (random(100) < PACKED_PERCENT ? packed : plain).subarray(start, start + FILE_LENGTH);
    if (made % STRETCH === 0) yield free;
  }
}

/** Like text and machine code: a few new bytes, of which some values are common, and then a repeat of earlier bytes. */
function repetitiveBytes(random: Random): Uint8Array {
  const bytes = new Uint8Array(POOL_LENGTH);
  for (let at = 0; at < bytes.length;) {
    for (let left = random(4); left > 0; left--) bytes[at++] = random(1 + random(160));
    const distance = 1 + random(1 + random(8 * KIB));
    for (let left = 3 + random(1 + random(56)); left > 0; left--, at++) bytes[at] = bytes[at - distance] ?? random(256);
  }
  return bytes;
}

/** Marsaglia's xorshift32. */
function seededRandom(): Random {
  let state = 0x2545_f491;
  return (limit) => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 2) % limit;
  };
}
