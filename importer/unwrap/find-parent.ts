/**
 * Finds the parent of a snapshot. The parent path in the snapshot's header was valid on the hypervisor's host, so it is
 * only a hint for where to look. The parent IDs in the header decide which file is the parent.
 */
import fs from "node:fs";
import path from "node:path";
import { listed, quoted } from "../../formats/archives/shown-names.ts";
import type { DiskFormat, Identity, SnapshotLink, Warning } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { SourceError } from "../errors.ts";
import { driveParser } from "../io/drive-parser.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { isSameStorage } from "../system/same-storage.ts";
import {
  accessTo,
  allowing,
  entriesOf,
  folderOf,
  quotedFileName,
  type ImageDirectory,
  type ImageFilePart,
} from "./image-directory.ts";

/** The most files that are opened to find one parent. */
const MAX_CANDIDATES = 1024;

export interface FoundParent {
  readonly parent: ImageFilePart;
  readonly warnings: Warning[];
}

/** @throws FormatError if the parent has changed or is ambiguous; SourceError if it is missing */
export async function findParent(
  link: SnapshotLink,
  child: ImageFilePart,
  format: DiskFormat,
  directory: ImageDirectory,
): Promise<FoundParent> {
  const { names, identity } = link;
  let other: Identity | undefined;
  const matching = async (files: readonly string[], isNamed: boolean): Promise<string[]> => {
    const matches: string[] = [];
    for (const file of bounded(files, child)) {
      const reading = directory.peek(file, (access) => identify(access, format));
      // A search by ID instead of by file name also opens unrelated files, so it skips those that cannot be read.
      const actual = await (isNamed ? reading : unlessUnreadable(reading));
      if (actual !== undefined && isSameImage(identity, actual)) matches.push(file);
      else if (isNamed) other ??= actual;
    }
    return matches;
  };
  const isOther = (file: string): boolean => !isSameStorage(file, child.path);
  const recorded = recordedPaths(names, child).filter((file) => directory.has(file) && isOther(file));
  // Try the parent paths in the snapshot's header, and take the first file with the right IDs, as a hypervisor does.
  let [found] = await matching(recorded, true);
  if (recorded.length === 0) {
    const namesakes = directory.list().filter((file) => isNamedBy(names, file) && isOther(file));
    found = onlyOne(await matching(namesakes, true), child);
  }
  // Search by ID, ignoring file names. VirtualBox identifies a parent by its UUID, and Xen records the parent's device
  // name instead of a file name.
  if (found === undefined && (names.length === 0 || identity.ids.some((id) => id.startsWith("UUID")))) {
    const images = directory
      .list()
      .filter((file) => format.snapshots?.imageName.test(file) === true && (names.length === 0 || isOther(file)));
    found = onlyOne(await matching(images, false), child);
  }
  if (found === undefined) {
    const folder = likelyFolder(link, child, format, directory);
    throw other === undefined ? missing(link, child, folder) : changed(link, child, other, folder);
  }
  const parent = directory.open(`./${path.basename(found)}`, found);
  const { revision } = await identify(accessTo(parent), format);
  const warnings: Warning[] = [];
  if (link.identity.revision !== undefined && link.identity.revision !== revision) {
    const message = `${quotedFileName(parent)} was written after its snapshot ${quotedFileName(child)} was taken; the disk is right only if that was the merge of a deleted snapshot`;
    warnings.push({ code: "PARENT_MODIFIED", message });
  }
  if (link.identity.isDefault === true && recorded.length === 0) {
    const message = `${quoted(found)} was chosen as the parent of ${quotedFileName(child)} by its name alone: it is not at the recorded path, and any new disk has ${idOf(link.identity)}`;
    warnings.push({ code: "PARENT_NOT_VERIFIED", message });
  }
  return { parent, warnings };
}

function recordedPaths(names: readonly string[], child: ImageFilePart): string[] {
  return names
    .map((name) => name.replaceAll("\\", "/"))
    .map((name) => (path.isAbsolute(name) ? name : `${path.dirname(child.path)}/${name}`));
}

function bounded(files: readonly string[], child: ImageFilePart): readonly string[] {
  if (files.length <= MAX_CANDIDATES) return files;
  const message = `more than ${MAX_CANDIDATES} files could be the parent of ${quotedFileName(child)}`;
  throw new FormatError("FORMAT_OUT_OF_BOUNDS", message, { remedy: "Give the VM's files a directory of their own." });
}

/**
 * Returns the only candidate, or throws if there are several different files. No candidate is preferred, because a
 * backup has the same name and IDs as the parent but may be older.
 */
export function onlyOne(files: readonly string[], child: ImageFilePart): string | undefined {
  const [first] = files;
  if (first === undefined || files.every((file) => file === first || isSameStorage(file, first))) return first;
  throw new FormatError(
    "FORMAT_INVALID",
    `several files could be the parent of ${quotedFileName(child)}: ${listed(files)}`,
    {
      remedy: advise`Give ${OPTION.followDir} only the parent's own directory, or copy the image and its own parents to a new one.`,
    },
  );
}

/** The directory of the VM that a file belongs to. VirtualBox keeps snapshots in a subdirectory of it. */
function machineFolder(file: string): string {
  return folderOf(file).replace(/\/Snapshots$/, "");
}

/**
 * Returns the existing files that a snapshot's recorded parent paths (`names`) probably mean. For a path such as
 * `/old/base/disk.vmdk`, it tries the path itself, `<vm>/../base/disk.vmdk` and `<vm>/disk.vmdk`, where `<vm>` is the
 * directory of the snapshot's VM.
 */
export function likelyPaths(names: readonly string[], child: ImageFilePart): string[] {
  const machine = machineFolder(child.path);
  const moved = names.flatMap((name) =>
    [`${machine}/../${folderName(name)}`, machine].map((folder) => `${folder}/${baseName(name)}`),
  );
  return [...recordedPaths(names, child), ...moved].filter((file) => fs.existsSync(file));
}

/**
 * The directory to suggest for --follow-dir when a parent is missing. It is chosen by file names alone, because the
 * user has not yet allowed its files to be opened.
 */
function likelyFolder(
  { names }: SnapshotLink,
  child: ImageFilePart,
  { snapshots }: DiskFormat,
  directory: ImageDirectory,
): string | undefined {
  const folders = likelyPaths(names, child).map(folderOf);
  const machine = machineFolder(child.path);
  if (machine !== folderOf(child.path)) {
    if (entriesOf(machine).some(({ name }) => snapshots?.imageName.test(name))) folders.push(machine);
    // Also suggest the directory of all VMs, because the base of a linked clone belongs to another VM.
    folders.push(path.dirname(machine));
  }
  return folders.find((folder) => !directory.has(folder));
}

/**
 * Whether `file` has the base name of any of `names`. Case and Unicode normalisation are ignored, because Windows and
 * macOS ignore case, and macOS decomposes accents.
 */
export function isNamedBy(names: readonly string[], file: string): boolean {
  const folded = (name: string): string => name.normalize().toLowerCase();
  return names.some((name) => folded(baseName(name)) === folded(path.basename(file)));
}

/** The last component of a POSIX or Windows path, or of a datastore path such as `[datastore1] vm.vmdk`. */
export function baseName(name: string): string {
  return path.win32.basename(name.replace(/^\[[^\]]*\] /, ""));
}

function folderName(name: string): string {
  return baseName(path.win32.dirname(name));
}

export function isSameImage(recorded: Identity, actual: Identity): boolean {
  return recorded.ids.some((id) => actual.ids.includes(id));
}

export async function identify(file: RandomAccess, { snapshots }: DiskFormat): Promise<Identity> {
  return snapshots === undefined ? { ids: [] } : await driveParser(snapshots.identify(file.size), file);
}

export async function unlessUnreadable<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof FormatError || error instanceof SourceError) return undefined;
    throw error;
  }
}

function changed(
  { names: [name = ""], identity }: SnapshotLink,
  child: ImageFilePart,
  actual: Identity,
  folder: string | undefined,
): FormatError {
  return new FormatError(
    "FORMAT_INVALID",
    `${quoted(baseName(name))} was written after its snapshot ${quotedFileName(child)} was taken, or is another disk: ` +
      `it has ${idOf(actual)}, and the snapshot expects ${idOf(identity)}`,
    folder === undefined ? { remedy: "Shut the VM down and copy all of its files again." } : allowing(folder),
  );
}

function missing(
  { names: [name], identity }: SnapshotLink,
  child: ImageFilePart,
  folder: string | undefined,
): SourceError {
  const parent = name === undefined ? `the image with ${idOf(identity)}` : quoted(baseName(name));
  return new SourceError(
    "SOURCE_NOT_FOUND",
    `the parent of ${quotedFileName(child)}, ${parent}, is not in its directory`,
    allowing(folder),
  );
}

function idOf({ ids: [id = "no valid identifier"] }: Identity): string {
  return id;
}
