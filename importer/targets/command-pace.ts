/**
 * Chooses the length of zeroing commands from the storage's speed. Each command costs a round trip, so fast storage gets
 * long ones. A command can neither be cancelled nor report its progress, so slow storage gets short ones.
 */
import { performance } from "node:perf_hooks";
import { alignUp, GIB, MIB } from "../../formats/helpers/bytes.ts";
import type { Range } from "./range-set.ts";

const COMMAND_MS = 500;
/** Commands also end on multiples of this length, so that they split no page and no object of Ceph RBD. */
const MIN_LENGTH = 4 * MIB;
/** Limits the wait if the storage turns slow, as a thin volume does where it holds data. */
const MAX_LENGTH = GIB;
/** A short command may be quick only because a cache absorbed it, so the length grows in steps. */
const MAX_GROWTH = 4;

export class CommandPace {
  #length = MIN_LENGTH;

  /** Runs `command` on a range piece by piece, until it returns false. Yields each finished piece. */
  async *run([from, to]: Range, command: (piece: Range) => Promise<boolean>): AsyncGenerator<Range> {
    for (let start = from; start < to;) {
      const end = Math.min(to, alignUp(start + this.#length, MIN_LENGTH));
      const started = performance.now();
      if (!(await command([start, end]))) return;
      this.#adapt(end - start, performance.now() - started);
      yield [start, end];
      start = end;
    }
  }

  #adapt(length: number, ms: number): void {
    // The time of a short, quick command is mostly latency, and says nothing about longer commands.
    if (length < this.#length && ms < COMMAND_MS) return;
    const fitting = Math.floor(length * Math.min(MAX_GROWTH, COMMAND_MS / ms));
    this.#length = Math.max(MIN_LENGTH, Math.min(MAX_LENGTH, fitting));
  }
}
