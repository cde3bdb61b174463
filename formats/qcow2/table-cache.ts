/**
 * An LRU cache of tables, so that a walk over the disk in small steps reads each table only once.
 *
 * Its size is limited in bytes. Concurrent walks may share it: a returned view stays valid after eviction, and at worst
 * a table is read twice.
 */
import { viewOf } from "../bytes.ts";
import type { Parsing } from "../disk-format.ts";

export class TableCache {
  readonly #limit: number;
  readonly #views = new Map<number, DataView>();
  #held = 0;

  /** @param limit the capacity in bytes; a single larger table is still cached */
  constructor(limit: number) {
    this.#limit = limit;
  }

  /**
   * The table at a host offset.
   * @param length the number of bytes needed; the result may be longer
   */
  *read(offset: number, length: number): Parsing<DataView> {
    const found = this.#views.get(offset);
    if (found !== undefined && found.byteLength >= length) {
      this.#views.delete(offset);
      this.#views.set(offset, found);
      return found;
    }
    const view = viewOf(new Uint8Array(yield { offset, length }));
    this.#forget(offset); // the cached copy is shorter, or another walk added it meanwhile
    this.#views.set(offset, view);
    this.#held += length;
    for (const oldest of this.#views.keys()) {
      if (this.#held <= this.#limit || oldest === offset) break;
      this.#forget(oldest);
    }
    return view;
  }

  #forget(offset: number): void {
    this.#held -= this.#views.get(offset)?.byteLength ?? 0;
    this.#views.delete(offset);
  }
}
