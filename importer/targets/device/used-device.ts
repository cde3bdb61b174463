/**
 * Keeps a mistyped device name from costing a disk.
 */
import { alignDown, SECTOR } from "../../../formats/helpers/bytes.ts";
import { knownVolume } from "../../../formats/identify/known-volume.ts";
import { detectFormat } from "../../../formats/registry.ts";
import { advise } from "../../../formats/remedy.ts";
import { UsageError } from "../../errors.ts";
import { OPTION } from "../../options.ts";
import { blkidType } from "../../system/blkid.ts";
import { BOOT_AREA, type BareTarget } from "../target.ts";
import { signaturesAtEnd } from "./old-signatures.ts";
import { readStored } from "./ownership.ts";
import { isUnused, markOf } from "./partial-mark.ts";

/** @throws UsageError if the device shows a signature. Other old bytes are what a new volume may have. */
export function refuseUsedDevice(device: BareTarget): void {
  const { name, capacity = 0 } = device;
  const found = signatureOf(device, readStored({ name, path: name }, alignDown(Math.min(BOOT_AREA, capacity), SECTOR)));
  if (found === undefined) return;
  throw new UsageError(`${name} already holds data (${found}), and was left unchanged`, {
    remedy: advise`Check with lsblk -f that it is the right device. With ${OPTION.force} it is overwritten, and that data is lost.`,
    context: { path: name },
  });
}

function signatureOf(device: BareTarget, head: Uint8Array): string | undefined {
  if (markOf(head) !== undefined && isUnused(head)) return undefined;
  // oVirt and Proxmox VE keep images on logical volumes.
  const { name: format } = detectFormat(head, undefined);
  if (format !== "raw") return `${format} image`;
  return knownVolume(head) ?? signaturesAtEnd(device, BOOT_AREA)[0] ?? blkidType(device.name);
}
