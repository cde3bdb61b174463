/**
 * Finds a backing file, which its child image identifies only by path. If the images were copied to another directory,
 * an absolute path leads nowhere, or to the original backing file, which may have changed since. Only the user knows
 * whether they are copies, and says so by passing the directory of the copies to --follow-dir.
 */
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../formats/archives/shown-names.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { SourceError } from "../errors.ts";
import { isSameStorage } from "../system/same-storage.ts";
import { baseName, likelyPaths, onlyOne, type FoundParent } from "./find-parent.ts";
import {
  allowing,
  folderOf,
  quotedFileName,
  pathOf,
  type ImageDirectory,
  type ImageFilePart,
} from "./image-directory.ts";

/** A copy is dated when it ends, so a parent that was copied after its overlay is newer: by an hour, and 1 s for each 10 MB. */
const COPY_MARGIN_MS = 3_600_000;
const SLOWEST_COPY_RATE = 10_000;

/** @throws FormatError, SourceError */
export function findBacking(name: string, child: ImageFilePart, directory: ImageDirectory): FoundParent {
  const recorded = pathOf(name, child.path);
  const exists = fs.existsSync(recorded);
  // Trust a relative path, or an absolute path into the image's own directory. Any other absolute path is doubtful: if
  // the images were copied here, it still points to the original backing file instead of the copy.
  if (exists && (!path.isAbsolute(name) || directory.isOwn(recorded)))
    return { parent: directory.open(name, child.path), warnings: [] };
  const known = [recorded, ...directory.parts.map((part) => part.path)];
  const isNew = (file: string): boolean => fs.existsSync(file) && !known.some((one) => isSameStorage(one, file));
  const beside = [path.join(path.dirname(child.path), baseName(name))].find(isNew);
  const nearby = beside ?? likelyPaths([name], child).find(isNew);
  if (directory.has(recorded)) {
    const parent = directory.open(name, child.path);
    const modified = modifiedAfter(directory.parts, parent);
    if (nearby === undefined || fileStamp(nearby) === fileStamp(recorded)) return { parent, warnings: modified };
    const doubt = `by its recorded path, but may be ${quoted(path.normalize(nearby))}; allow only the exact directory of the right one`;
    const isMeant = modified.length === 0 && directory.isGiven(path.dirname(recorded));
    const warning: Warning = { ...unverified(name, child, doubt), ...(!isMeant && { severity: "refusal" }) };
    return { parent, warnings: [warning, ...modified] };
  }
  // Look for a file of the same name in the --follow-dir directories. If the recorded path exists too, accept such a
  // file only from a directory that the user named exactly, not from a subdirectory.
  const given = directory.listGiven().filter((file) => path.basename(file) === baseName(name) && isNew(file));
  const found = choose(exists ? given.filter((file) => directory.isGiven(path.dirname(file))) : given, beside, child);
  if (found !== undefined) {
    const warning = unverified(found, child, `by its name alone, in place of ${quoted(name)}`);
    const parent = directory.open(`./${path.basename(found)}`, found);
    return { parent, warnings: [warning, ...modifiedAfter(directory.parts, parent, true)] };
  }
  if (exists) throw outside(name, child, nearby ?? given[0]);
  if (nearby === undefined) return { parent: directory.open(name, child.path), warnings: [] };
  const message = `the parent of ${quotedFileName(child)} is not at ${quoted(name)}, but may be ${quoted(path.normalize(nearby))}`;
  // Use the error codes of `directory.open`: SOURCE_NOT_FOUND for a path inside the allowed directories, and
  // FORMAT_UNSUPPORTED for a path outside them.
  throw directory.covers(recorded)
    ? new SourceError("SOURCE_NOT_FOUND", message, allowing(folderOf(nearby)))
    : new FormatError("FORMAT_UNSUPPORTED", message, allowing(folderOf(nearby)));
}

/**
 * Picks the parent among the candidates in `files`, and throws if the choice is ambiguous.
 * @param beside a file with the parent's name in the child's directory. If it is among the candidates, it is picked.
 *   Otherwise any candidate is ambiguous, because `beside` could be the parent too.
 */
function choose(files: readonly string[], beside: string | undefined, child: ImageFilePart): string | undefined {
  if (beside === undefined || files.length === 0) return onlyOne(files, child);
  return files.find((file) => isSameStorage(file, beside)) ?? onlyOne([beside, ...files], child);
}

/**
 * Warns if the parent was modified later than one of its overlays. A running VM writes only to the top overlay, so the
 * parent may have been changed by mistake. It is not an error, because OpenStack updates the mtime of base images in
 * use.
 * @param isGuessed only its name suggests that it is the parent, so it is refused unless copying explains its date
 */
function modifiedAfter(chain: readonly ImageFilePart[], parent: ImageFilePart, isGuessed = false): Warning[] {
  const { mtimeMs, size } = fs.fstatSync(parent.fd);
  const olderBy = (ms: number): ImageFilePart | undefined =>
    chain.find(({ fd }) => fs.fstatSync(fd).mtimeMs + ms < mtimeMs);
  const muchOlder = isGuessed ? olderBy(COPY_MARGIN_MS + size / SLOWEST_COPY_RATE) : undefined;
  const older = muchOlder ?? olderBy(0);
  if (older === undefined) return [];
  const newer = `the parent ${quoted(path.normalize(parent.path))} is newer than ${quotedFileName(older)}`;
  const advice = isGuessed
    ? ", and was found by its name alone; unless only copying changed its date, use the parent from the same backup"
    : "; if the source is a backup, the disk may be wrong, so allow only the directory of the parent's copy";
  return [{ code: "PARENT_MODIFIED", message: newer + advice, ...(muchOlder && { severity: "refusal" }) }];
}

/** What `cp -a` keeps, and a write changes. */
function fileStamp(file: string): string {
  const { size, mtimeMs } = fs.statSync(file);
  return `${size} ${mtimeMs}`;
}

function unverified(file: string, child: ImageFilePart, how: string): Warning {
  return {
    code: "PARENT_NOT_VERIFIED",
    message: `${quoted(file)} was chosen as the parent of ${quotedFileName(child)} ${how}`,
  };
}

/**
 * The error for a parent outside the allowed directories. If `copy`, a possible copy of the parent, was found, the
 * error suggests no ready-made command, because only the user knows which file is right.
 */
function outside(name: string, child: ImageFilePart, copy: string | undefined): FormatError {
  const original = allowing(folderOf(name));
  const other = copy === undefined ? "" : `, perhaps ${quoted(folderOf(copy))}`;
  const caveat = advise`If ${quotedFileName(child)} is a backup or copy, that file may have changed: pass the exact directory of its copy to ${OPTION.followDir}${other}.`;
  return new FormatError("FORMAT_UNSUPPORTED", `${quoted(name)} is outside the image's directory`, {
    ...(copy === undefined && original),
    remedy: advise`${caveat} ${original.remedy ?? ""}`,
  });
}
