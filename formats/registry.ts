/**
 * The disk formats in probe order. Raw matches everything and must stay last.
 */
import type { DiskFormat } from "./disk-format.ts";
import { FormatError } from "./errors.ts";
import { parallels } from "./parallels.ts";
import { qcow2 } from "./qcow2/qcow2.ts";
import { namedRaw, raw, streamedFixedVhd } from "./raw.ts";
import { vdi } from "./vdi.ts";
import { vhdx } from "./vhdx/vhdx.ts";
import { vmdk } from "./vmdk/vmdk.ts";
import { vpc } from "./vpc/vpc.ts";

export const diskFormats: readonly DiskFormat[] = [qcow2, parallels, vdi, vhdx, vmdk, vpc, raw];

/** The first format that recognises the file; raw if none does. */
export function detectFormat(head: Uint8Array, tail: Uint8Array | undefined): DiskFormat {
  return diskFormats.find((format) => format.probe(head, tail)) ?? raw;
}

/**
 * The format that the user named, else the detected one.
 * @param tail undefined for a stream
 * @throws FormatError FORMAT_UNRECOGNISED if the file is not of the named format
 */
export function chooseFormat(
  name: DiskFormat["name"] | undefined,
  head: Uint8Array,
  tail: Uint8Array | undefined,
): DiskFormat {
  if (name === "raw") return namedRaw;
  const detected = detectFormat(head, tail);
  const named = diskFormats.find((format) => format.name === name) ?? detected;
  if (named.probe(head, tail)) return named;
  if (named === vpc && tail === undefined) return streamedFixedVhd;
  throw new FormatError("FORMAT_UNRECOGNISED", `the image is not ${name}: it looks like ${detected.name}`);
}
