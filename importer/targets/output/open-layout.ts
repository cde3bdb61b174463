/**
 * Gives a storage the layout that an output format needs on it.
 */
import path from "node:path";
import { outputFormats } from "../../../formats/output/registry.ts";
import { advise } from "../../../formats/remedy.ts";
import { UsageError } from "../../errors.ts";
import { formatted, type LayoutOptions, type OwnedLayout } from "../formatted.ts";
import { TableLayout } from "../table/table.ts";
import type { Owned, Target } from "../target.ts";
import { flatEncoder, withTrailer } from "./flat.ts";
import { formatsAdvice, type Output } from "./output.ts";
import { SequentialLayout } from "./sequential.ts";

/** Takes ownership of `storage`. @throws UsageError, TargetError */
export function inFormat(storage: Owned<Target>, output: Output, options: LayoutOptions): Owned<Target> {
  try {
    const layout = openLayout(storage, output, options);
    return layout === undefined ? storage : formatted(storage, output.format, layout);
  } catch (error) {
    storage.abort();
    throw error;
  }
}

/** Undefined if the storage holds the disk as it is. */
function openLayout(storage: Target, output: Output, options: LayoutOptions): Partial<OwnedLayout> | undefined {
  const { layout, name, title } = output.format;
  const isPipe = storage.isIrrevocable === true;
  if (layout.kind === "sequential") {
    const encoder = layout.open(output.options, isPipe ? "" : path.basename(storage.name));
    return new SequentialLayout(storage, output, encoder, options);
  }
  if (layout.kind === "flat") {
    if (isPipe) return new SequentialLayout(storage, output, flatEncoder(layout), options);
    return layout.trailer && withTrailer(storage, layout.trailer);
  }
  if (isPipe) {
    const others = outputFormats.filter((one) => one.name === name && one.layout.kind !== "table");
    throw new UsageError(`a ${title} cannot be written to a pipe: its table depends on all of its data`, {
      remedy:
        others.length === 0
          ? "Write it to a file."
          : advise`Write it to a file, or choose another subformat. ${formatsAdvice(others)}`,
    });
  }
  return new TableLayout(storage, output, layout.open(output.options, output.compression), options);
}
