/**
 * What an output format records of the disk once all its data is written.
 */
import { createHash } from "node:crypto";
import path from "node:path";
import { DiskSums } from "../engine/disk-sums.ts";
import type { DiskSummary } from "../targets/writer/disk-writer.ts";
import { statedSectorSize } from "./sector-size.ts";
import type { Context, Written } from "./state.ts";
import { addTarget } from "./verify.ts";

export async function diskSummary(
  context: Context,
  { writing, virtualSize }: Written,
  size: number,
): Promise<DiskSummary> {
  const { target, role } = context;
  const fileName = path.basename(target.name);
  let seed: Buffer | undefined;
  if (target.format?.hasUuid === true) {
    // The threads have summed only the last overlay.
    const sums = (role.overlay === undefined ? writing.contentSums : undefined) ?? new DiskSums();
    if (sums !== writing.contentSums) await addTarget(context, sums, size);
    seed = createHash("sha256").update(new Uint8Array(sums.shared)).update(`${size}/${fileName}`, "utf16le").digest();
  }
  return { size, fileName, sectorSize: await statedSectorSize(target, virtualSize), seed };
}
