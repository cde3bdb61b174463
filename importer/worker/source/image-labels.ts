/**
 * Gets the PVC labels of the disk's container image. They are optional, so a failure does not fail the import.
 */
import type { ImageLabels } from "../../contract/labels.ts";
import { orInterrupted } from "../../system/or-interrupted.ts";
import type { Log } from "../log.ts";

/**
 * @param ask undefined if the source is not a container image
 * @param signal on abort, the finished disk is reported without labels
 */
export async function fetchLabels(
  ask: (() => Promise<ImageLabels>) | undefined,
  log: Log,
  signal: AbortSignal,
): Promise<Readonly<Record<string, string>>> {
  if (ask === undefined) return {};
  try {
    const { labels, refused } = await orInterrupted(ask(), signal, () => undefined);
    if (refused.length > 0)
      log.warn("skipped image environment variables that are not valid labels", { keys: refused });
    return labels;
  } catch (error) {
    log.error("cannot read the image's labels", error);
    return {};
  }
}
