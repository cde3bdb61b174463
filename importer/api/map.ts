/**
 * map() and openMap(): the allocation map of a disk.
 */
import { orInterrupted } from "../system/or-interrupted.ts";
import { Resources } from "../system/resources.ts";
import { adoptSource, Call } from "./call.ts";
import { IMAGE_RULES } from "./check-options.ts";
import { mapRows } from "./map-rows.ts";
import { interruptible } from "../system/event-loop-yielder.ts";
import { openImage } from "./open-image.ts";
import type { DiskMap, ImageOptions, ImageSource, OpenMap } from "./types.ts";
import { enter, withReason, withWarnings } from "./entry.ts";
import type { Audience } from "../../formats/remedy.ts";

/**
 * Returns the allocation map, with the rows of `qemu-img map`.
 * @throws FormatError, SourceError, UsageError, Interrupted
 */
export async function map(source: ImageSource, options: ImageOptions = {}): Promise<DiskMap> {
  const { close, rows, ...image } = await openMap(source, options);
  try {
    return {
      ...image,
      rows: await orInterrupted(Array.fromAsync(rows), AbortSignal.any(options.signal ? [options.signal] : [])),
    };
  } catch (error) {
    throw withWarnings(withReason(error, options), image.warnings);
  } finally {
    await close();
  }
}

/** Like `map`, in constant memory however fragmented the disk is. The caller closes the result. */
export async function openMap(
  source: ImageSource,
  options: ImageOptions = {},
  /** @internal */ to: Audience = "library",
): Promise<OpenMap> {
  return await enter(to, options, async (warnings) => {
    const resources = new Resources();
    try {
      const pending = adoptSource(source, resources);
      const call = new Call(options, IMAGE_RULES, resources, warnings);
      const opened = await orInterrupted(openImage(call, pending), call.signal);
      warnings.scope().add(...opened.warnings);
      // Closing cancels the call, so that no more rows are read from a closed file descriptor.
      resources.use({ close: () => call.cancel() });
      return {
        source: opened.name,
        format: opened.image.format,
        virtualSize: opened.virtualSize,
        warnings: warnings.shown().warnings,
        rows: interruptible(mapRows(opened), call.signal),
        close: () => resources.close(),
      };
    } catch (error) {
      await resources.close();
      throw error;
    }
  });
}
