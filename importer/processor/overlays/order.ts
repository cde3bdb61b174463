/**
 * Checks the order of overlays as far as their headers allow: a disk never shrinks, and a backing file name must be
 * that of the image below. The name is only compared, never opened.
 */
import fs from "node:fs";
import path from "node:path";
import { unescape } from "node:querystring";
import { quoted } from "../../../formats/archives/shown-names.ts";
import type { Warning } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import type { Severity } from "../../../formats/warning-codes.ts";
import type { Source } from "../../sources/source.ts";
import { absolutePath, osPath, realPath } from "../../system/os-path.ts";
import { isSameStorage } from "../../system/same-storage.ts";
import { isRereadable, type Overlay } from "./overlay.ts";

type Named = Pick<Source, "name" | "path">;

const WRAPPER_SUFFIXES = /(?:\.(?:gz|xz|zst|zstd|bz2|lz4|lzma|zip|7z|tar|tgz)){1,8}$/i;

/** Matches a backing file name that is a URL or a `json:` description. It may hold a password, so it is never shown. */
const PROTOCOL = /^[a-z][a-z0-9+.-]*:[/{]|^(?:nbd|rbd|ssh):/i;

const OLDEST_FIRST = "List every overlay, oldest first.";

/** @throws FormatError FORMAT_INVALID */
export function checkOrder(base: Source, overlays: readonly Overlay[]): Warning[] {
  const warnings: Warning[] = [];
  for (const [index, overlay] of overlays.entries()) {
    const previous = overlays[index - 1];
    if (previous !== undefined) checkCovers(overlay, previous.virtualSize);
    const { name, parent } = overlay;
    if (parent === undefined) continue;
    const below = previous ?? base;
    // Check that the backing file name (`parent`) refers to one of the other images, by counting the trailing path
    // segments that they share. The file name alone is not enough, because backups in different directories may all
    // have the same file name. So an image must match all segments of `parent`, or more of them than the overlay's own
    // path does.
    const best = Math.max(...[base, ...overlays].map((image) => (image === overlay ? 0 : sharedEnd(parent, image))));
    const named = parent.split("/").filter((segment) => !/^\.{0,2}$/.test(segment)).length;
    const isFound = best >= Math.max(1, Math.min(sharedEnd(parent, overlay) + 1, named));
    // A base image from a pipe has no file name to compare with the first overlay's backing file name.
    if (!isFound && index === 0 && !isRereadable(base)) continue;
    const shown = PROTOCOL.test(parent) ? "a remote backing file" : `the backing file ${quoted(parent)}`;
    const message = `the overlay ${name} names ${shown}, but follows ${below.name}`;
    if (!isFound || sharedEnd(parent, below) < best)
      throw new FormatError("FORMAT_INVALID", message, {
        remedy: `${OLDEST_FIRST} If a file was renamed, restore its name.`,
      });
    const severity = doubtAbout(parent, overlay, below);
    if (severity === undefined) continue;
    const code = "OVERLAY_PARENT_MOVED";
    warnings.push({ code, severity, message: `${message}; that is right only if it was moved or copied there` });
  }
  return warnings;
}

/**
 * How likely the overlay's backing file name (`parent`) refers to a file other than `below`, the image that precedes
 * the overlay. It is only a warning if the named file is known to be gone, or a download may be its copy. Undefined if
 * the name points into the directory of `below`, or is an absolute path that no longer exists and most likely meant it.
 */
function doubtAbout(parent: string, overlay: Named, below: Named): Severity | undefined {
  const folderOf = (image: Named): string =>
    path.normalize(path.dirname(image.path === undefined ? unescape(image.name) : absolutePath(image.path)));
  const [folder, folderBelow] = [folderOf(overlay), folderOf(below)];
  const isRelative = !path.isAbsolute(parent) && !PROTOCOL.test(parent);
  // Not normalised: `..` after a symlink leads to the parent of its target.
  const named = isRelative ? `${folder}/${parent}` : parent;
  // Look at the filesystem only if the overlay is local. A remote overlay's author could otherwise learn from the
  // warning which files exist on this machine.
  const resolve = (name: string): string =>
    overlay.path !== undefined && fs.existsSync(osPath(name)) ? realPath(name) : path.normalize(name);
  if (resolve(path.dirname(named)) === resolve(folderBelow)) return undefined;
  if (overlay.path !== undefined && fs.existsSync(osPath(named))) {
    if (below.path === undefined) return "disk-warning";
    return isSameStorage(named, below.path) ? undefined : "refusal";
  }
  if (isRelative) return overlay.path === undefined ? "refusal" : "disk-warning";
  // The backing file name is an absolute path or a URL that leads to no local file. Assume that it means `below` if the
  // overlay and `below` are in one directory. Also assume so if it has more trailing path segments in common with
  // `below` than with `beside`, the file of that name in the overlay's directory.
  const beside = { name: path.join(folder, path.basename(parent)), path: undefined };
  return folder !== folderBelow && sharedEnd(parent, beside) >= sharedEnd(parent, below) ? "disk-warning" : undefined;
}

/** @throws FormatError FORMAT_INVALID if the overlay is smaller than the disk below it */
export function checkCovers({ name, virtualSize }: Overlay, sizeBelow: number): void {
  if (virtualSize >= sizeBelow) return;
  const message = `the overlay ${name} (${virtualSize} bytes) is smaller than the disk below it (${sizeBelow} bytes)`;
  throw new FormatError("FORMAT_INVALID", message, { remedy: OLDEST_FIRST });
}

/** Counts how many trailing path segments a backing file name has in common with an image's path. */
function sharedEnd(parent: string, image: Named): number {
  const reversed = (text: string): string[] => text.replace(WRAPPER_SUFFIXES, "").split("/").reverse();
  const wanted = reversed(parent);
  const spellings = image.path === undefined ? [image.name, unescape(image.name)] : [absolutePath(image.path)];
  const counts = spellings.map((spelling) => {
    const segments = reversed(spelling);
    const different = wanted.findIndex((segment, at) => segment !== segments[at]);
    return different === -1 ? wanted.length : different;
  });
  return Math.max(...counts);
}
