/**
 * The output of --digest, in sha256sum's format.
 */
import fs from "node:fs";
import type { ConvertResult } from "../../importer/index.ts";
import { deviceFolder } from "../../importer/system/kernel.ts";
import { readOrEmpty } from "../../importer/system/kernel-files.ts";
import { osPath } from "../../importer/system/os-path.ts";
import type { CommandIo } from "./command-io.ts";
import { printWarnings } from "./report-error.ts";

/** sysfs counts in these units, whatever the device's sector size. */
const SYSFS_SECTOR = 512;

export function printDigest(disk: ConvertResult, io: CommandIo): void {
  if (disk.digest === undefined) return;
  io.stdout.write(`${disk.digest}  ${disk.target}\n`);
  const other = otherContent(disk);
  if (other === undefined) return;
  const message = `sha256sum -c will reject this line, since the digest is of the disk, not of ${other}`;
  printWarnings([{ code: "DIGEST_NOT_OF_TARGET", message }], io);
}

/** What sha256sum would read from the target, unless that is exactly the disk. */
function otherContent({ target, outputFormat, size }: ConvertResult): string | undefined {
  if (outputFormat !== undefined)
    return `the ${outputFormat} file; run sha256sum on the file for a checksum to publish`;
  const stat = fs.existsSync(osPath(target)) ? fs.statSync(osPath(target)) : undefined;
  const capacity = stat?.isBlockDevice() ? Number(readOrEmpty(`${deviceFolder(stat.rdev)}/size`)) * SYSFS_SECTOR : 0;
  return capacity > size ? `the larger device; compare it with head -c ${size} DEVICE | sha256sum` : undefined;
}
