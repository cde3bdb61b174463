/**
 * Finds the images that have a disk as their parent. The disk itself does not record them, so this searches its directory.
 */
import fs from "node:fs";
import path from "node:path";
import type { DiskFormat, Identity, ParentLink, SnapshotLink } from "../../formats/disk-format.ts";
import { orUndefined } from "../../formats/helpers/or-undefined.ts";
import { detectFormat } from "../../formats/registry.ts";
import { driveParser } from "../io/drive-parser.ts";
import { openLocalAccess, type RandomAccess } from "../io/random-access.ts";
import { osPath, realPath } from "../system/os-path.ts";
import { readHead } from "./detect-image.ts";
import { identify, isNamedBy, isSameImage, unlessUnreadable } from "./find-parent.ts";
import { entriesOf } from "./image-directory.ts";

/** VirtualBox keeps snapshots in a subdirectory. */
const FOLDERS = [".", "Snapshots"];

const OVERLAY_SUFFIX = /\.(?:qcow2?|img|vmdk|a?vhdx?|vdi)$/i;

/** The names, relative to the disk's directory, at which its children may be. */
export function namesBeside(disk: string): string[] {
  return FOLDERS.flatMap((folder) =>
    entriesOf(path.join(path.dirname(disk), folder)).map(({ name }) => path.join(folder, name)),
  );
}

/**
 * Whether a hypervisor's snapshot has `disk` as its parent. The file name must match as well as the IDs, because ESXi gives
 * every new disk the same content ID.
 */
export async function isLinkedById(
  { names, identity }: SnapshotLink,
  disk: string,
  identifyDisk: () => Promise<Identity | undefined>,
): Promise<boolean> {
  if (names.length > 0 && !isNamedBy(names, disk)) return false;
  const actual = await unlessUnreadable(identifyDisk());
  return actual !== undefined && isSameImage(identity, actual);
}

/** An image of any name, beside the disk or beside a link to it, that would read the disk as its parent. */
export async function childBeside(name: string): Promise<string | undefined> {
  const disk = orUndefined(() => realPath(name));
  if (disk === undefined) return undefined;
  for (const file of filesBeside(name, disk)) {
    const found = await peek(file, parentOf);
    if (found === undefined) continue;
    const { parent, format } = found;
    if (parent.identity !== undefined) {
      if (await isLinkedById(parent, disk, () => peek(disk, (access) => identify(access, format)))) return file;
      continue;
    }
    const recorded = orUndefined(() => realPath(path.resolve(path.dirname(file), parent.name)));
    // A path that leads nowhere may be that of a container or another host, which mounts this directory.
    // A `json:` description has its path in quotes.
    const paths = parent.name.split('"');
    if (recorded === undefined ? [name, disk].some((one) => isNamedBy(paths, one)) : recorded === disk) return file;
  }
  return undefined;
}

/** A file beside the disk that is named like an overlay, and that this user may not read. libvirt gives them mode 600. */
export function unreadableImageBeside(name: string): string | undefined {
  const disk = orUndefined(() => realPath(name));
  if (disk === undefined) return undefined;
  return filesBeside(name, disk).find(
    (file) =>
      OVERLAY_SUFFIX.test(file) && orUndefined(() => fs.statSync(osPath(file)))?.isFile() === true && !mayRead(file),
  );
}

function mayRead(file: string): boolean {
  try {
    fs.accessSync(osPath(file), fs.constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

function filesBeside(...names: string[]): string[] {
  const files = names.flatMap((one) => namesBeside(one).map((file) => path.resolve(path.dirname(one), file)));
  return [...new Set(files)];
}

async function parentOf(file: RandomAccess): Promise<{ parent: ParentLink; format: DiskFormat } | undefined> {
  const format = detectFormat(await readHead(file), undefined);
  const links = format.links && (await driveParser(format.links(file.size), file));
  return links?.parent && { parent: links.parent, format };
}

/** Undefined for anything but a readable regular file. */
async function peek<T>(name: string, read: (file: RandomAccess) => Promise<T>): Promise<T | undefined> {
  const stat = orUndefined(() => fs.statSync(osPath(name)));
  const fd = stat?.isFile() === true ? orUndefined(() => fs.openSync(osPath(name), "r")) : undefined;
  if (stat === undefined || fd === undefined) return undefined;
  try {
    return await unlessUnreadable(read(openLocalAccess({ fd, name, size: stat.size })));
  } finally {
    fs.closeSync(fd);
  }
}
