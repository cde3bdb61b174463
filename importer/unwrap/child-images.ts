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

/** Every format that can have a parent shows in this many bytes. */
const START_LENGTH = 1024;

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

/**
 * An image of any name, beside the disk or beside a link to it, that would read the disk as its parent. Failing that, a file
 * that may be such an image, but that this user may not read. libvirt gives overlays mode 600.
 */
export async function childBeside(name: string): Promise<{ file: string; isCertain: boolean } | undefined> {
  const disk = orUndefined(() => realPath(name));
  if (disk === undefined) return undefined;
  const start = new Uint8Array(START_LENGTH);
  let unreadable: string | undefined;
  for (const file of filesBeside(name, disk)) {
    const head = readStart(file, start);
    if (head === undefined) unreadable ??= mayBeOverlayOf(disk, file) ? file : undefined;
    else if (detectFormat(head, undefined).links && (await hasParent(file, name, disk)))
      return { file, isCertain: true };
  }
  return unreadable === undefined ? undefined : { file: unreadable, isCertain: false };
}

async function hasParent(file: string, name: string, disk: string): Promise<boolean> {
  const found = await peek(file, parentOf);
  if (found === undefined) return false;
  const { parent, format } = found;
  if (parent.identity !== undefined)
    return await isLinkedById(parent, disk, () => peek(disk, (access) => identify(access, format)));
  const recorded = orUndefined(() => realPath(path.resolve(path.dirname(file), parent.name)));
  // A path that leads nowhere may be that of a container or another host, which mounts this directory.
  // A `json:` description has its path in quotes.
  const paths = parent.name.split('"');
  return recorded === undefined ? [name, disk].some((one) => isNamedBy(paths, one)) : recorded === disk;
}

/** An overlay is written after its parent. */
function mayBeOverlayOf(disk: string, file: string): boolean {
  const modified = (one: string): number => orUndefined(() => fs.statSync(osPath(one)).mtimeMs) ?? 0;
  return OVERLAY_SUFFIX.test(file) && modified(file) >= modified(disk);
}

/** Undefined if the file cannot be read. */
function readStart(file: string, into: Uint8Array): Uint8Array | undefined {
  const fd = orUndefined(() => fs.openSync(osPath(file), "r"));
  if (fd === undefined) return undefined;
  const head = orUndefined(() => into.subarray(0, fs.readSync(fd, into)));
  fs.closeSync(fd);
  return head;
}

/** Regular files and links to them. A directory may have thousands, so only a link costs a call. */
function filesBeside(...names: string[]): string[] {
  const folders = new Set(names.flatMap((one) => FOLDERS.map((folder) => path.resolve(path.dirname(one), folder))));
  const isFile = (file: string): boolean => orUndefined(() => fs.statSync(osPath(file)).isFile()) === true;
  return [...folders].flatMap((folder) =>
    entriesOf(folder)
      .filter((entry) => entry.isFile() || isFile(`${folder}/${entry.name}`))
      .map((entry) => `${folder}/${entry.name}`),
  );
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
