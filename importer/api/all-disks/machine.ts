/**
 * Converts the disks of a vSphere VM one after the other.
 */
import type { Warning } from "../../../formats/disk-format.ts";
import { SourceError, UsageError } from "../../errors.ts";
import type { DiskList, Source } from "../../sources/source.ts";
import type { PendingSource } from "../call.ts";
import type { AllDisksOptions, AllDisksResult, ConvertedDisk } from "../types.ts";
import type { DiskDirectory } from "./disk-directory.ts";

export async function convertMachine(
  source: PendingSource,
  machine: DiskList,
  output: DiskDirectory,
  { checksum, checksumFile }: AllDisksOptions,
): Promise<AllDisksResult> {
  if ((checksum ?? checksumFile) !== undefined) throw new UsageError("one checksum cannot cover the disks of a VM");
  if (machine.disks.length === 0) throw new SourceError("SOURCE_NOT_FOUND", `${machine.name} has no disk`);
  output.prepare(machine.disks.length, []);
  // Nothing locks the VM between the exports of two disks, so warn if the VM's configuration revision changes.
  const revisions = new Set<string | undefined>();
  const message = `${machine.name} was modified after its first disk was read, so its disks may not match each other`;
  const warningsOf = ({ revision }: Source): Warning[] =>
    revisions.add(revision).size > 1 ? [{ code: "SOURCE_IN_USE", message, severity: "disk-warning" }] : [];
  const disks: ConvertedDisk[] = [];
  for (const [index, { label, file }] of machine.disks.entries()) {
    const reservedSpace = machine.disks.slice(index + 1).reduce((sum, disk) => sum + (disk.virtualSize ?? Infinity), 0);
    const hooks = { warningsOf, role: {}, reservedSpace };
    const { result } = await output.convert(index, "disk", source, { member: file || label }, hooks);
    output.complete.push(result.target);
    disks.push({ label, file, ...result });
  }
  return { source: machine.name, disks, warnings: [], notes: [] };
}
