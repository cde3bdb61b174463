/**
 * Tells a snapshot from other files by its name. A clone's header refers to its template in the same way, but does not outdate it.
 */
import path from "node:path";
import { advise, OPTION } from "../../formats/remedy.ts";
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
  // People write snap1.qcow2.
  return hasOtherExtension(name, own) || /snap(?:shot)?(?![a-z])/i.test(name)
    ? diskFormats.find((one) => one.openOverlay !== undefined)
    : undefined;
}

/** libvirt replaces the last extension by the snapshot's name, which may have dots, or by its time. */
function hasOtherExtension(name: string, disk: string): boolean {
  const { name: stem, ext } = path.parse(disk);
  if (!name.startsWith(`${stem}.`)) return false;
  const rest = name.slice(stem.length + 1);
  // As in rocky-9.4-web, a dot may be part of a version number instead.
  const isVersion = /\d$/.test(stem) && /^\d{1,2}[-_]/.test(rest);
  return !isVersion || ext === `.${path.parse(rest).name}`;
}

export function snapshotWarning(snapshot: string, isInArchive = false): Warning {
  const step = isInArchive ? "extract the archive and convert" : "convert";
  const message = `${quoted(snapshot)} is a snapshot of this disk and was not read`;
  const advice = advise`; for the VM's current state, ${step} its newest snapshot with ${OPTION.follow}`;
  return { code: "SOURCE_HAS_SNAPSHOT", message, advice };
}
