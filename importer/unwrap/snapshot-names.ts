/**
 * Recognises snapshots by their file names. A header that names a disk as its parent is not enough: a linked clone has
 * such a header too, but unlike a snapshot it does not mean that the disk is out of date.
 */
import path from "node:path";
import { advise, convertWith } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { quoted } from "../../formats/archives/shown-names.ts";
import type { DiskFormat, Warning } from "../../formats/disk-format.ts";
import { diskFormats } from "../../formats/registry.ts";

/** The most files whose headers are read in a search for snapshots. */
export const MAX_SNAPSHOTS_READ = 1024;

/** Maps a VMDK's flat extent, which is a raw disk, to its descriptor, because snapshots refer to the descriptor. */
export function descriptorOf(disk: string): string {
  return disk.replace(/-flat\.vmdk$/, ".vmdk");
}

export function formatByName(disk: string): DiskFormat | undefined {
  return diskFormats.find(({ snapshots }) => snapshots?.imageName.test(disk));
}

/**
 * @returns the format that `file` would have as a snapshot of `disk`; undefined if its name is not like a snapshot's
 */
export function snapshotFormat(file: string, disk: string): DiskFormat | undefined {
  const [name, own, format] = [path.basename(file), path.basename(disk), formatByName(disk)];
  if (name === own) return undefined;
  if (format?.snapshots?.snapshotName.test(name) === true) return format;
  // Also match names that users choose by hand, such as snap1.qcow2.
  return hasOtherExtension(name, own) || /snap(?:shot)?(?![a-z])/i.test(addedTo(own, name))
    ? diskFormats.find((one) => one.openOverlay !== undefined)
    : undefined;
}

/** What an overlay's name adds to its base's. A further number alone continues a series, as in vm-snap-2. */
function addedTo(disk: string, name: string): string {
  const added = path.parse(name).name.replace(path.parse(disk).name, "");
  return /[a-z]/i.test(added) ? added + path.extname(name) : name;
}

/**
 * Matches libvirt's naming, which replaces a disk's last extension with a timestamp or with the snapshot's name, which
 * may contain dots.
 */
function hasOtherExtension(name: string, disk: string): boolean {
  const { name: stem, ext } = path.parse(disk);
  if (!name.startsWith(`${stem}.`)) return false;
  const rest = name.slice(stem.length + 1);
  // The dot may be part of a version number, as in rocky-9.4-web, and then does not start an extension.
  const isVersion = /\d$/.test(stem) && /^\d{1,2}[-_]/.test(rest);
  return !isVersion || ext === `.${path.parse(rest).name}`;
}

export function snapshotWarning(snapshot: string, isInArchive = false): Warning {
  const step = isInArchive ? "extract the archive and convert" : "convert";
  const message = `${quoted(snapshot)} is a snapshot of this disk and was not read`;
  const follow = advise`; for the VM's current state, ${step} its newest snapshot with ${OPTION.follow}`;
  const upload = advise`; for the VM's current state, run ${convertWith(OPTION.follow)} on its newest snapshot, and upload the result`;
  const advice = { local: follow, pod: follow, upload };
  return { code: "SOURCE_HAS_SNAPSHOT", message, advice };
}
