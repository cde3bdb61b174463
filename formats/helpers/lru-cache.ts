/**
 * A map of bounded size that evicts its least recently used entries.
 */
export class LruCache<Value> {
  readonly #capacity: number;
  readonly #sizeOf: (value: Value) => number;
  /** Least recently used first. */
  readonly #entries = new Map<number, Value>();
  #size = 0;

  /** @param capacity in the unit of `sizeOf`, by default entries. The newest entry is kept even if it is larger. */
  constructor(capacity: number, sizeOf: (value: Value) => number = () => 1) {
    this.#capacity = capacity;
    this.#sizeOf = sizeOf;
  }

  get size(): number {
    return this.#size;
  }

  /** Like `get`, but does not count as a use. */
  peek(key: number): Value | undefined {
    return this.#entries.get(key);
  }

  get(key: number): Value | undefined {
    const value = this.#entries.get(key);
    if (value !== undefined) this.set(key, value);
    return value;
  }

  set(key: number, value: Value): void {
    this.delete(key);
    this.#entries.set(key, value);
    this.#size += this.#sizeOf(value);
    for (const oldest of this.#entries.keys()) {
      if (this.#size <= this.#capacity || oldest === key) break;
      this.delete(oldest);
    }
  }

  delete(key: number): void {
    const value = this.#entries.get(key);
    if (value !== undefined) this.#size -= this.#sizeOf(value);
    this.#entries.delete(key);
  }
}
