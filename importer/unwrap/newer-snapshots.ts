/**
 * Warns if a disk has snapshots, and is therefore older than its VM's current state.
 */
import fs from "node:fs";
import path from "node:path";
import type { Warning } from "../../formats/disk-format.ts";
import { driveParser } from "../io/drive-parser.ts";
import { Resources } from "../system/resources.ts";
import { isLinkedById, namesBeside } from "./child-images.ts";
import { identify, isNamedBy, unlessUnreadable } from "./find-parent.ts";
import { ImageDirectory } from "./image-directory.ts";
import { descriptorOf, MAX_SNAPSHOTS_READ, snapshotFormat, snapshotWarning } from "./snapshot-names.ts";

/**
 * Warns only about a file that is named the way hypervisors name snapshots, and whose header has this disk as parent.
 * @param hasOverlays the user has listed the qcow2 overlays to apply, so qcow2 snapshots cause no warning
 */
export async function newerSnapshotWarnings(image: string, hasOverlays = false): Promise<Warning[]> {
  const disk = realPath(image);
  if (disk === undefined) return [];
  const candidates = namesBeside(disk).flatMap((name) => {
    const format = snapshotFormat(name, disk);
    return format === undefined ? [] : [{ name, format }];
  });
  if (candidates.length === 0) return [];
  await using resources = new Resources();
  const directory = new ImageDirectory(disk, { resources });
  for (const { name, format } of candidates.slice(0, MAX_SNAPSHOTS_READ)) {
    const snapshot = path.join(path.dirname(disk), name);
    const reading = directory.peek(
      snapshot,
      async (file) => format.links && (await driveParser(format.links(file.size), file)),
    );
    const parent = (await unlessUnreadable(reading))?.parent;
    if (parent === undefined) continue;
    if (parent.identity === undefined) {
      const recorded = path.resolve(path.dirname(snapshot), parent.name);
      // A matching file name is enough: if the directory was copied, the snapshot's path to its parent still points to
      // the original disk, not to this copy.
      if (!hasOverlays && (isNamedBy([parent.name], disk) || realPath(recorded) === disk))
        return [snapshotWarning(name)];
      continue;
    }
    if (await isLinkedById(parent, disk, () => directory.peek(disk, (file) => identify(file, format))))
      return [snapshotWarning(name)];
  }
  return [];
}

/**
 * Resolves symlinks, and maps a flat extent to its VMDK descriptor. Returns undefined if the path cannot be resolved,
 * as for /dev/fd/N of a deleted file.
 */
function realPath(disk: string): string | undefined {
  try {
    return descriptorOf(fs.realpathSync.native(disk));
  } catch {
    return undefined;
  }
}
