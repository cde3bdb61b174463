/**
 * A disk does not show that it has snapshots, and so is older than its VM's current state, but its directory does.
 */
import fs from "node:fs";
import path from "node:path";
import type { Warning } from "../../formats/disk-format.ts";
import { driveParser } from "../io/drive-parser.ts";
import { Resources } from "../system/resources.ts";
import { identify, isNamedBy, isSameImage, unlessUnreadable } from "./find-parent.ts";
import { entriesOf, ImageDirectory } from "./image-directory.ts";
import { descriptorOf, MAX_SNAPSHOTS_READ, snapshotFormat, snapshotWarning } from "./snapshot-names.ts";

/** VirtualBox keeps snapshots in a subdirectory. */
const FOLDERS = [".", "Snapshots"];

/**
 * Warns only of a file that has a hypervisor's name for a snapshot, and whose header has this disk as its parent.
 * @param hasOverlays the user has said which qcow2 overlays apply
 */
export async function newerSnapshotWarnings(image: string, hasOverlays = false): Promise<Warning[]> {
  const disk = realPath(image);
  if (disk === undefined) return [];
  const candidates = FOLDERS.flatMap((folder) =>
    entriesOf(path.join(path.dirname(disk), folder)).flatMap(({ name }) => {
      const format = snapshotFormat(name, disk);
      return format === undefined ? [] : [{ name: path.join(folder, name), format }];
    }),
  );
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
      // In a copied folder the path is still that of the original.
      if (!hasOverlays && (isNamedBy([parent.name], disk) || realPath(recorded) === disk))
        return [snapshotWarning(name)];
      continue;
    }
    // Content IDs are not unique: ESXi gives every new disk the same one.
    if (parent.names.length > 0 && !isNamedBy(parent.names, disk)) continue;
    const identity = await unlessUnreadable(directory.peek(disk, (file) => identify(file, format)));
    if (identity !== undefined && isSameImage(parent.identity, identity)) return [snapshotWarning(name)];
  }
  return [];
}

/** Undefined also for a descriptor of a deleted file, which has no directory. */
function realPath(disk: string): string | undefined {
  try {
    return descriptorOf(fs.realpathSync.native(disk));
  } catch {
    return undefined;
  }
}
