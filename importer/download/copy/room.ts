/**
 * Watches whether a download's copy leaves the import enough space and memory. On a network share each check takes
 * a round trip, so checks are frequent only when room is short.
 */
import path from "node:path";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { filesystemInBackground } from "../../system/filesystem.ts";
import { memoryForFiles } from "../../system/machine/machine.ts";

/** More than an import usually writes between two checks. An import that runs out of space anyway starts again. */
const SPARE_SPACE = 64 * MIB;
/** Larger, because a process that runs out of memory is killed. */
const SPARE_MEMORY = 256 * MIB;

/** Room is checked by time too, because a few downloaded bytes can expand to many on the disk. */
export const CHECK_INTERVAL = { bytes: 4 * MIB, ms: 50 };
/** The interval grows by CHECK_INTERVAL for each such amount of room, up to MAX_INTERVALS times. */
const ROOM_PER_INTERVAL = 128 * MIB;
const MAX_INTERVALS = 40;
/** On slow storage, timed checks take at most this share of the time. */
const MAX_SHARE = 0.05;

export class Room {
  readonly #folder: string;
  #memory = 0;
  #due = { length: 0, ms: 0 };

  constructor(file: string) {
    this.#folder = path.dirname(file);
  }

  /**
   * @param length the bytes in the copy
   * @param needed bytes that the import is about to allocate at once, which are always checked
   * @returns what is running short, if a check is due and finds anything
   * @throws errors of node:fs
   */
  async shortage(length: number, needed: number): Promise<"space" | "memory" | undefined> {
    const started = performance.now();
    if (needed === 0 && length < this.#due.length && started < this.#due.ms) return undefined;
    // Timed checks must not pile up while the storage pauses.
    this.#due = { length: length + CHECK_INTERVAL.bytes, ms: Infinity };
    const { free, total } = await filesystemInBackground(this.#folder);
    // Infinity means that the files are not in memory, which cannot change.
    if (this.#memory !== Infinity) this.#memory = memoryForFiles(this.#folder);
    const space = total > 0 ? free - needed - SPARE_SPACE : Infinity;
    const room = Math.min(space, this.#memory - needed - SPARE_MEMORY);
    if (room < 0) return space < 0 ? "space" : "memory";
    const intervals = Math.min(MAX_INTERVALS, room / ROOM_PER_INTERVAL);
    const leastMs = this.#memory === Infinity ? (performance.now() - started) / MAX_SHARE : 0;
    this.#due = {
      length: length + Math.max(1, intervals) * CHECK_INTERVAL.bytes,
      ms: started + Math.max(leastMs, intervals * CHECK_INTERVAL.ms),
    };
    return undefined;
  }
}
