/**
 * Requests bytes in a way that works for both random access and a single pass.
 *
 * `extents` always receives bytes, but `scan` also receives undefined after it yields extents. Both can delegate to a
 * generator of type `Asking<T>`.
 */
import type { Need } from "../disk-format.ts";

/** A `Parsing<T>` that may be used inside `scan` too. */
export type Asking<T> = Generator<Need, T, Uint8Array | undefined>;

/** Yields `need` and returns the bytes, which are valid until the next yield only. */
export function* ask(need: Need): Asking<Uint8Array> {
  const bytes = yield need;
  if (bytes === undefined) throw new Error(`a read request at offset ${need.offset} got no answer`);
  return bytes;
}
