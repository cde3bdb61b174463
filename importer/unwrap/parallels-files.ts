/**
 * A Parallels disk is a directory, whose descriptor lists a file for each snapshot and each part. No file shows that
 * there are others.
 * @see docs/interop/prl-xml.txt in QEMU
 */
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../formats/archives/shown-names.ts";
import { children, childText, parseXml, type XmlNode } from "../../formats/archives/xml.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { orUndefined } from "../../formats/helpers/or-undefined.ts";

const DESCRIPTOR = "DiskDescriptor.xml";
const MAX_DESCRIPTOR_LENGTH = MIB;
const PATH_TO_IMAGES = ["Parallels_disk_image", "StorageData", "Storage", "Image"];

export function parallelsWarnings(image: string): Warning[] {
  const files = orUndefined(() => listedFiles(fs.realpathSync.native(image))) ?? [];
  return files[0] === undefined ? [] : [severalFilesWarning(files[0])];
}

export function severalFilesWarning(other: string): Warning {
  const message = `this is only one file of a Parallels disk, which also has ${quoted(other)}`;
  const advice = "; in Parallels, make a full clone of the VM, with a disk that is not split, and convert that";
  return { code: "PARALLELS_SEVERAL_FILES", message, advice };
}

/** The other files of the descriptor beside `image`, if that lists it. */
function listedFiles(image: string): string[] {
  const descriptor = path.join(path.dirname(image), DESCRIPTOR);
  const stat = fs.statSync(descriptor, { throwIfNoEntry: false });
  if (stat?.isFile() !== true || stat.size > MAX_DESCRIPTOR_LENGTH) return [];
  const files = PATH_TO_IMAGES.reduce<XmlNode[]>(
    (nodes, name) => nodes.flatMap((node) => children(node, name)),
    [parseXml(fs.readFileSync(descriptor))],
  ).map((node) => childText(node, "File") ?? "");
  const own = files.findIndex((file) => path.basename(file) === path.basename(image));
  return own < 0 ? [] : files.toSpliced(own, 1);
}
