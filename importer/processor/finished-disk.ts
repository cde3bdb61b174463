/**
 * What an output format records of the disk once all its data is written.
 */
import { createHash } from "node:crypto";
import path from "node:path";
import type { FinishedDisk } from "../../formats/output/finished-disk.ts";
import { DiskSums } from "../engine/disk-sums.ts";
import { statedSectorSize } from "./sector-size.ts";
import type { Context, Written } from "./state.ts";
import { addTarget } from "./verify.ts";

export async function finishedDisk(
  context: Context,
  { writing, virtualSize }: Written,
  size: number,
): Promise<FinishedDisk> {
  const { target, role } = context;
  const fileName = path.basename(target.name);
  let seed: Buffer | undefined;
  if (target.format?.hasUuid === true) {
    // The threads have summed only the last overlay.
    const sums = (role.overlay === undefined ? writing.contentSums : undefined) ?? new DiskSums();
    if (sums !== writing.contentSums) await addTarget(context, sums, size);
    seed = createHash("sha256").update(new Uint8Array(sums.shared)).update(`${size}/${fileName}`, "utf16le").digest();
  }
  return {
    size,
    fileName,
    sectorSize: statedSectorSize(target, virtualSize),
    uuid: (purpose = "") => uuidOf(seed, purpose),
  };
}

function uuidOf(seed: Buffer | undefined, purpose: string): Uint8Array {
  if (seed === undefined) throw new Error("the output format must set hasUuid");
  const id = createHash("sha256").update(seed).update(purpose).digest().subarray(0, 16);
  // Version 8 and the variant of RFC 9562.
  id[6] = (id.readUInt8(6) & 0x0f) | 0x80;
  id[8] = (id.readUInt8(8) & 0x3f) | 0x80;
  return id;
}
