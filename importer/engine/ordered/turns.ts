/**
 * Lets threads append the blocks of a table format in the order of their jobs, and then write them at the same time. The file
 * therefore depends neither on the number of threads nor on their speed.
 *
 * A thread runs its jobs in the order of their turns, so the earliest unfinished job never waits.
 */
import type { Structure } from "../../../formats/output/table.ts";
import type { BlockMap } from "../../targets/table/block-map.ts";

const CANCELLED = -1;
/** The numbers wrap around, to fit the shared word. */
const TURNS = 2 ** 30;

/** The main thread's side: numbers the jobs. */
export class Turns {
  /** Holds the number of the job whose turn it is. */
  readonly shared = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  #count = 0;

  next(): number {
    return this.#count++ % TURNS;
  }

  cancel(): void {
    cancel(this.shared);
  }
}

/** A thread's side: keeps a job's writes until its turn. */
export class TurnTaker {
  readonly #map: BlockMap;
  readonly #shared: Int32Array;
  readonly #waiting: (readonly [bytes: Uint8Array, offset: number])[] = [];

  constructor(map: BlockMap, shared: Int32Array) {
    this.#map = map;
    this.#shared = shared;
  }

  /** The bytes must stay valid until `place`. */
  add(bytes: Uint8Array, offset: number): void {
    this.#waiting.push([bytes, offset]);
  }

  /**
   * Waits for the turn, and returns what to write to the file. That is nothing once the turns are cancelled.
   * @param isLast passes the turn on
   * @throws TargetError
   */
  place(turn: number, isLast: boolean): Structure[] {
    const waiting = this.#waiting.splice(0);
    for (let now; (now = Atomics.load(this.#shared, 0)) !== turn; Atomics.wait(this.#shared, 0, now))
      if (now === CANCELLED) return [];
    const writes = waiting.flatMap(([bytes, offset]) => this.#map.place(bytes, offset));
    if (isLast) {
      Atomics.compareExchange(this.#shared, 0, turn, (turn + 1) % TURNS);
      Atomics.notify(this.#shared, 0);
    }
    return writes;
  }

  /** Called after a failure, since the next job would wait forever. */
  cancel(): void {
    cancel(this.#shared);
  }
}

function cancel(shared: Int32Array): void {
  Atomics.store(shared, 0, CANCELLED);
  Atomics.notify(shared, 0);
}
