/**
 * The disk of a container image that the kubelet has mounted as a read-only volume, as CDI 1.67 does for a node pull.
 *
 * The tree is a tenant's, and lies beside the pod's Secrets. So links are resolved as they would be in the image's own
 * container, and the source has no path, from which a parent or an extent could be looked up.
 */
import fs from "node:fs";
import path from "node:path";
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import { FormatError, isError } from "../../../formats/errors.ts";
import { errnoName, SourceError } from "../../errors.ts";
import { openFile } from "../../sources/file.ts";
import { bootcRefusal } from "../../sources/oci/image-config.ts";
import type { Source } from "../../sources/source.ts";
import { nameFromBytes, osPath } from "../../system/os-path.ts";

const DISK_FOLDER = "disk";
const BOOTC_FOLDERS = ["sysroot", "ostree"];

/** Linux's limit for one path. */
const MAX_LINKS = 40;
const MAX_ENTRIES = 1000;

/** @throws FormatError, SourceError */
export function openMountedImage(root: string): Source {
  const file = findDisk(root);
  const open = (): Source => ({ ...openFile(file), path: undefined, reopen: async () => open() });
  return open();
}

function findDisk(root: string): string {
  try {
    // An image that is not mounted must not pass for one without a disk.
    fs.accessSync(root);
    const bootc = BOOTC_FOLDERS.find((name) => resolve(root, name)?.stats.isDirectory());
    if (bootc !== undefined) throw bootcRefusal(`directory /${bootc}`);
    const name = `${DISK_FOLDER}/${onlyFile(root)}`;
    const found = resolve(root, name);
    if (found?.stats.isFile() === true) return found.path;
    throw new FormatError("FORMAT_UNRECOGNISED", `${quoted(`/${name}`)} is not a regular file of the container image`);
  } catch (error) {
    if (isError(error)) throw error;
    const code = errnoName(error) === "EACCES" ? "SOURCE_DENIED" : "SOURCE_UNAVAILABLE";
    throw new SourceError(code, `cannot read the container image in ${root}`, { cause: error });
  }
}

function onlyFile(root: string): string {
  const folder = resolve(root, DISK_FOLDER);
  const names = folder?.stats.isDirectory() === true ? filesIn(folder.path) : [];
  const [name, another] = names;
  if (name !== undefined && another === undefined) return name;
  throw new FormatError(
    name === undefined ? "FORMAT_UNRECOGNISED" : "FORMAT_UNSUPPORTED",
    `the container image must have exactly one file in /${DISK_FOLDER}, but has ${name === undefined ? "none" : listed(names)}`,
  );
}

function filesIn(folder: string): string[] {
  // Latin-1 keeps the bytes of a name that is not UTF-8.
  using entries = fs.opendirSync(osPath(folder), { encoding: "latin1" });
  const names: string[] = [];
  for (let count = 0; count <= MAX_ENTRIES; count++) {
    const entry = entries.readSync();
    if (entry === null) return names.sort();
    if (!entry.isDirectory()) names.push(nameFromBytes(Buffer.from(entry.name, "latin1")));
  }
  throw new FormatError("FORMAT_OUT_OF_BOUNDS", `/${DISK_FOLDER} has more than ${MAX_ENTRIES} entries`);
}

/** Follows links as if `root` were the root directory. @returns a path without links; undefined if nothing is there */
function resolve(root: string, name: string): { readonly path: string; readonly stats: fs.Stats } | undefined {
  const [reached, rest]: [string[], string[]] = [[], name.split("/")];
  let links = 0;
  for (let part = rest.shift(); part !== undefined; part = rest.shift()) {
    if (part === "..") reached.pop();
    if (["", ".", ".."].includes(part)) continue;
    const entry = osPath(path.join(root, ...reached, part));
    const stats = fs.lstatSync(entry, { throwIfNoEntry: false });
    if (stats === undefined) return undefined;
    if (!stats.isSymbolicLink()) {
      if (rest.length > 0 && !stats.isDirectory()) return undefined;
      reached.push(part);
      continue;
    }
    if (++links > MAX_LINKS) return undefined;
    const target = nameFromBytes(fs.readlinkSync(entry, "buffer"));
    if (target.startsWith("/")) reached.length = 0;
    rest.unshift(...target.split("/"));
  }
  const found = path.join(root, ...reached);
  return { path: found, stats: fs.lstatSync(osPath(found)) };
}
