/**
 * Joins a storage and the layout of an output format into one target. A layout therefore knows nothing of names, ownership or
 * the commit.
 */
import type { Layout, Owned, Target } from "./target.ts";

export interface OwnedLayout extends Layout {
  /** Default: as its storage. */
  readonly keepsData?: boolean;
  /** Releases its temporary files and its objects on the writer thread. It never throws, and may be called again. */
  close(): void;
}

export function formatted(storage: Owned<Target>, layout: OwnedLayout): Owned<Target> {
  const { kind, name, warnings, thread, sectorSize, capacity, isIrrevocable } = storage;
  return {
    kind,
    name,
    warnings,
    thread,
    sectorSize,
    capacity,
    isIrrevocable,
    get keepsData() {
      return layout.keepsData ?? storage.keepsData;
    },
    get lessSpace() {
      return storage.lessSpace;
    },
    requireOwn: () => storage.requireOwn?.(),
    commit() {
      layout.close();
      storage.commit();
    },
    abort() {
      layout.close();
      storage.abort();
    },

    zeros: layout.zeros,
    get writer() {
      return layout.writer;
    },
    get ordered() {
      return layout.ordered;
    },
    get staged() {
      return layout.staged;
    },
    begin: (...args) => layout.begin(...args),
    reach: (size) => layout.reach?.(size),
    writeAt: (bytes, offset) => layout.writeAt(bytes, offset),
    readAt: (into, offset) => layout.readAt(into, offset),
    nextData: (offset) => layout.nextData(offset),
    resize: (size) => layout.resize(size),
    finish: async (signal) => await layout.finish?.(signal),
    flush: (verifies) => layout.flush(verifies),
  };
}
