/**
 * An LRU cache of tables, so that a walk over the disk in small steps reads each table only once.
 *
 * Its size is limited in bytes. Concurrent walks may share it: a returned view stays valid after eviction, and at worst
 * a table is read twice.
 */
import { viewOf } from "../helpers/bytes.ts";
import type { Parsing } from "../disk-format.ts";
import { LruCache } from "../helpers/lru-cache.ts";

export class TableCache {
  readonly #views: LruCache<DataView>;

  /** @param limit the capacity in bytes; a single larger table is still cached */
  constructor(limit: number) {
    this.#views = new LruCache(limit, (view) => view.byteLength);
  }

  /**
   * The table at a host offset.
   * @param length the number of bytes needed; the result may be longer
   */
  *read(offset: number, length: number): Parsing<DataView> {
    const found = this.#views.get(offset);
    if (found !== undefined && found.byteLength >= length) return found;
    const view = viewOf(new Uint8Array(yield { offset, length }));
    this.#views.set(offset, view);
    return view;
  }
}
