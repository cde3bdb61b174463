/**
 * inspect(): describes an image from its headers.
 */
import type { Audience } from "../../formats/remedy.ts";
import { FormatError } from "../../formats/errors.ts";
import { unlessUnreadable } from "../unwrap/find-parent.ts";
import type { Source } from "../sources/source.ts";
import type { Unwrapped } from "../unwrap/unwrap.ts";
import { qemuInfo } from "./qemu-info.ts";
import { contentSize } from "../../formats/codecs/zstd/content-size.ts";
import type { ImageOptions, ImageSource, Inspection } from "./types.ts";
import { enter } from "./entry.ts";
import { inspectWith, refusalOf, type Details } from "./inspection.ts";

/**
 * Describes an image. If `convert` would refuse it, the result gives the reason instead of throwing.
 * @throws SourceError, UsageError, Interrupted
 */
export async function inspect(
  source: ImageSource,
  options: ImageOptions = {},
  /** @internal */ to: Audience = "library",
  /** @internal */ asQemuImg = false,
): Promise<Inspection> {
  return await enter(to, options, async (warnings) => {
    const details: Details = async (opened, unwrapped, image) => ({
      ...(image !== undefined && image.virtualSize === undefined && (await statedSizeOf(opened, unwrapped))),
      ...(asQemuImg && (await qemuInfo(opened, unwrapped, image))),
    });
    const inspection = await inspectWith(source, options, warnings, { details });
    try {
      if (inspection.refused === null) warnings.check({ accept: options.accept });
      return inspection;
    } catch (error) {
      if (!(error instanceof FormatError)) throw error;
      return { ...inspection, refused: refusalOf(error, warnings) };
    }
  });
}

/** The size that the wrapper of a local raw disk states. The header of zstd or LZ4 covers only the first frame. */
async function statedSizeOf({ file }: Source, { wrappers, statedSize }: Unwrapped): Promise<object> {
  if (file === undefined) return {};
  const innermost = wrappers.at(-1);
  let virtualSize = innermost === "zstd" || innermost === "lz4" ? undefined : statedSize;
  if (wrappers.join() === "zstd") virtualSize = await unlessUnreadable(contentSize(file));
  return virtualSize === undefined ? {} : { virtualSize };
}
