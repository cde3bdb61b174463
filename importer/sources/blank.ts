/**
 * A blank disk of a given size. Its zeros are never read, and are not written if the target starts zeroed.
 */
import { packExtents } from "../../formats/archives/packed-extents.ts";
import { UsageError } from "../errors.ts";
import { FileStream } from "../io/file-stream.ts";
import { decimalWarning, quantityInBytes, withBinaryUnit } from "../contract/quantity.ts";
import { openLocalAccess, type RandomAccess } from "../io/random-access.ts";
import type { Warnings } from "../warnings.ts";
import type { Source } from "./source.ts";

/** The prefix of a blank source. Write `./blank:…` for a file of that name. */
export const BLANK = "blank:";

/**
 * @param name `blank:10Gi`
 * @param isLocal `10G` is binary, as in qemu-img, instead of a Kubernetes quantity
 * @throws UsageError without a size
 */
export function openBlank(name: string, isLocal = false, warnings?: Warnings): Source {
  const given = name.slice(BLANK.length);
  const quantity = isLocal ? withBinaryUnit(given) : given;
  const size = quantityInBytes(quantity);
  if (size === undefined || size === 0 || !Number.isSafeInteger(size)) {
    throw new UsageError(`${name.slice(0, 100)} has no valid size`, {
      remedy: "Put the size after the colon, e.g. blank:10Gi",
    });
  }
  if (/\d[kMGTP]$/.test(quantity)) warnings?.add(decimalWarning(quantity, size, withBinaryUnit(quantity)));
  return blankSource(size, name);
}

export function blankSource(size: number, name = `${BLANK}${size}`): Source {
  // An empty `segments` list makes the whole file a hole, so no read ever uses the invalid file descriptor.
  const file = openLocalAccess({ fd: -1, name, size, segments: packExtents([]) });
  return {
    name,
    path: undefined,
    size,
    file,
    guestDisk: "plain",
    stream: () => new FileStream(file),
    close: () => undefined,
  };
}

export function isBlank(file: RandomAccess | undefined): boolean {
  return file?.spec.segments?.length === 0;
}
