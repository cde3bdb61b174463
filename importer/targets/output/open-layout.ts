/**
 * Gives a storage the layout that an output format needs on it.
 */
import { UsageError } from "../../errors.ts";
import { formatted, type LayoutOptions, type OwnedLayout } from "../formatted.ts";
import { TableLayout } from "../table/table.ts";
import type { Owned, Target } from "../target.ts";
import { flatEncoder, withTrailer } from "./flat.ts";
import type { Output } from "./output.ts";
import { SequentialLayout } from "./sequential.ts";

/** Takes ownership of `storage`. @throws UsageError, TargetError */
export function inFormat(storage: Owned<Target>, output: Output, options: LayoutOptions): Owned<Target> {
  try {
    const layout = openLayout(storage, output, options);
    return layout === undefined ? storage : formatted(storage, layout);
  } catch (error) {
    storage.abort();
    throw error;
  }
}

/** Undefined if the storage holds the disk as it is. */
function openLayout(storage: Target, output: Output, options: LayoutOptions): Partial<OwnedLayout> | undefined {
  const { layout, title } = output.format;
  const isPipe = storage.isIrrevocable === true;
  if (layout.kind === "sequential") return new SequentialLayout(storage, output, layout.open(output.options), options);
  if (layout.kind === "flat") {
    if (isPipe) return new SequentialLayout(storage, output, flatEncoder(layout), options);
    return layout.trailer && withTrailer(storage, layout.trailer);
  }
  if (isPipe) {
    throw new UsageError(`a ${title} cannot be written to a pipe: its header depends on all of its data`, {
      remedy: "Write it to a file.",
    });
  }
  return new TableLayout(storage, output, layout.open(output.options, output.compression), options);
}
