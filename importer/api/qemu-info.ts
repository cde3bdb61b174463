/**
 * The keys of `qemu-img info --output=json` that an inspection lacks.
 */
import fs from "node:fs";
import type { DiskFormat, DiskImage, HeaderInfo, Parsing } from "../../formats/disk-format.ts";
import { SECTOR } from "../../formats/helpers/bytes.ts";
import { diskFormats } from "../../formats/registry.ts";
import { driveParser } from "../io/drive-parser.ts";
import type { Source } from "../sources/source.ts";
import { unlessUnreadable } from "../unwrap/find-parent.ts";
import type { Unwrapped } from "../unwrap/unwrap.ts";

/** @param image undefined if it was refused, as an overlay is without its parent */
export async function qemuInfo(source: Source, unwrapped: Unwrapped, image: DiskImage | undefined): Promise<object> {
  // With `follow`, the unwrapped file and format stand for the whole chain.
  const file = (unwrapped.wrappers.length === 0 ? source.file : undefined) ?? unwrapped.file;
  const format = diskFormats.find(({ name }) => name === unwrapped.format.name);
  const reading = format && driveParser(headerInfo(format, file?.size, source.name), file ?? headOf(unwrapped));
  const info = reading && (await unlessUnreadable(reading));
  return {
    "actual-size": actualSize(source),
    "cluster-size": image?.clusterSize,
    ...info,
  };
}

/** Reads only the image's first bytes, which a stream has kept. */
export function headOf({ head }: Unwrapped): { readAt(into: Uint8Array, offset: number): number } {
  return { readAt: (into, offset) => Buffer.from(head.subarray(offset)).copy(into) };
}

function* headerInfo(format: DiskFormat, size: number | undefined, name: string): Parsing<HeaderInfo> {
  if (format.info !== undefined) return yield* format.info(size ?? Infinity, name);
  const links = format.links && (yield* format.links(size ?? Infinity));
  return links?.kind === "overlay" ? { "cluster-size": links.image.clusterSize } : {};
}

/** The space that a local file takes. A device states 0, as in qemu-img. */
function actualSize({ file }: Source): number | undefined {
  const fd = file?.spec.fd ?? -1;
  return fd < 0 ? undefined : fs.fstatSync(fd).blocks * SECTOR;
}
