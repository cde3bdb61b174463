/**
 * The target as one image of a chain sees it. Only the base prepares it, and only the last overlay commits it.
 */
import type { Target } from "../../targets/target.ts";

export interface LayerTarget extends Target {
  /** The layer may have changed the disk, which no later attempt can undo. */
  readonly hasBegun: boolean;
}

export function layerTarget(target: Target, layer: "base" | "overlay" | "last overlay"): LayerTarget {
  let hasBegun = false;
  const { kind, name, sectorSize, capacity, writer, notes, warnings = [], sideEffects = [] } = target;
  return {
    kind,
    name,
    sectorSize,
    capacity,
    writer,
    notes,
    warnings,
    sideEffects,
    zeros: target.zeros,
    expectsOverlay: layer !== "last overlay",
    get hasBegun() {
      return hasBegun;
    },
    get startsZeroed() {
      return target.startsZeroed;
    },
    get zeroAhead() {
      return layer === "base" ? target.zeroAhead : undefined;
    },
    begin(size) {
      hasBegun = true;
      if (layer === "base") target.begin(size);
      else target.beginOverlay?.();
    },
    reach: (size) => target.reach?.(size),
    writeAt: (bytes, offset) => target.writeAt(bytes, offset),
    readAt: (into, offset) => target.readAt(into, offset),
    nextData: (offset) => target.nextData(offset),
    resize: (size) => target.resize(size),
    flush: () => target.flush(),
    commit() {
      if (layer === "last overlay") target.commit();
    },
    abort() {
      if (hasBegun) target.abort();
    },
  };
}
