/**
 * Gives a bare target an output format.
 */
import { outputFormats } from "../../../formats/output/registry.ts";
import { advise } from "../../../formats/remedy.ts";
import { UsageError } from "../../errors.ts";
import type { BareTarget, Owned, Target } from "../target.ts";
import { TrailerTarget, type LayoutOptions } from "./formatted-target.ts";
import { formatsAdvice, type Output } from "./output.ts";
import { SequentialTarget } from "./sequential-target.ts";
import { TableTarget } from "./table-target.ts";

/** Takes ownership of `bare`. @throws UsageError, TargetError */
export function inFormat(bare: Owned<BareTarget>, output: Output, options: LayoutOptions): Owned<Target> {
  const { layout, name, title } = output.format;
  const isPipe = bare.isIrrevocable === true;
  try {
    if (layout.kind === "flat" && !isPipe) return layout.trailer ? new TrailerTarget(bare, output, options) : bare;
    if (layout.kind !== "table") return new SequentialTarget(bare, output, options);
    if (!isPipe) return new TableTarget(bare, output, options);
    const others = outputFormats.filter((one) => one.name === name && one.layout.kind !== "table");
    throw new UsageError(`a ${title} cannot be written to a pipe: its table depends on all of its data`, {
      remedy:
        others.length === 0
          ? "Write it to a file."
          : advise`Write it to a file, or choose another subformat. ${formatsAdvice(others)}`,
    });
  } catch (error) {
    bare.abort();
    throw error;
  }
}
