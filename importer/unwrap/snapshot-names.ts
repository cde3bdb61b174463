/**
 * Tells a snapshot from other files by its name. A clone's header refers to its template in the same way, but does not outdate it.
 */
import path from "node:path";
import { quoted } from "../../formats/archives/shown-names.ts";
import type { DiskFormat, Warning } from "../../formats/disk-format.ts";
import { diskFormats } from "../../formats/registry.ts";

/** Bounds the headers that are read. */
export const MAX_SNAPSHOTS_READ = 1024;

/** A flat extent is a raw disk; snapshots refer to its descriptor. */
export function descriptorOf(disk: string): string {
  return disk.replace(/-flat\.vmdk$/, ".vmdk");
}

export function formatByName(disk: string): DiskFormat | undefined {
  return diskFormats.find(({ snapshots }) => snapshots?.imageName.test(disk));
}

/** @returns the format of a snapshot of `disk` with that name; undefined if no hypervisor would name one so */
export function snapshotFormat(file: string, disk: string): DiskFormat | undefined {
  const [name, own, format] = [path.basename(file), path.basename(disk), formatByName(disk)];
  if (name === own) return undefined;
  if (format?.snapshots?.snapshotName.test(name) === true) return format;
  // libvirt replaces the extension by the snapshot's name or time; people write snap1.qcow2.
  const stemOf = (one: string): string => one.replace(/\..*/s, "");
  return stemOf(name) === stemOf(own) || /snap(?:shot)?(?![a-z])/i.test(name)
    ? diskFormats.find((one) => one.openOverlay !== undefined)
    : undefined;
}

export function snapshotWarning(snapshot: string, isInArchive = false): Warning {
  const step = isInArchive ? "extract the archive and convert" : "convert";
  const message = `${quoted(snapshot)} is a snapshot of this disk and was not read; for the VM's current state, ${step} its newest snapshot with --follow`;
  return { code: "SOURCE_HAS_SNAPSHOT", message };
}
