/**
 * Reads secret HTTP headers from mounted Secrets: a directory tree with one header per file.
 *
 * Dot files belong to the mount and are skipped. The visible entries are links to files, which are followed. Headers
 * are sent in name order, directory by directory.
 */
import fs from "node:fs";
import path from "node:path";
import { requireText } from "../../../formats/helpers/text.ts";
import { errnoName, UsageError } from "../../errors.ts";
import { readAtMost } from "../../system/positioned-io.ts";

/** Each Secret has its own directory, so a real tree is two levels deep. */
const MAX_DEPTH = 8;

/** The limit on files and directories together. Servers reject requests with more headers than this. */
const MAX_ENTRIES = 256;

/** Servers refuse longer headers. */
const MAX_HEADER_BYTES = 64 * 1024;

/**
 * @returns the files' contents; empty if the directory does not exist
 * @throws UsageError if a limit is exceeded or a file is unreadable
 */
export function readSecretHeaders(folder: string): readonly string[] {
  const headers: string[] = [];
  const count = { entries: 0 };
  try {
    for (const file of filesUnder(folder, 0, count)) headers.push(readHeader(file));
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`cannot read the headers in ${folder}`, { cause: error });
  }
  return headers;
}

function* filesUnder(folder: string, depth: number, count: { entries: number }): Generator<string> {
  for (const name of namesIn(folder, depth)) {
    count.entries += 1;
    if (count.entries > MAX_ENTRIES) throw new UsageError(`there are more than ${MAX_ENTRIES} headers in ${folder}`);
    const entry = path.join(folder, name);
    const stat = fs.lstatSync(entry);
    if (stat.isDirectory()) {
      if (depth + 1 === MAX_DEPTH) throw new UsageError(`the header directories in ${folder} are nested too deeply`);
      yield* filesUnder(entry, depth + 1, count);
    } else if (stat.isFile() || (stat.isSymbolicLink() && fs.statSync(entry).isFile())) {
      yield entry;
    }
  }
}

function namesIn(folder: string, depth: number): string[] {
  try {
    const names = fs.readdirSync(folder).filter((name) => !name.startsWith("."));
    return names.sort();
  } catch (error) {
    if (depth === 0 && errnoName(error) === "ENOENT") return [];
    throw error;
  }
}

function readHeader(file: string): string {
  const fd = fs.openSync(file, "r");
  try {
    const bytes = readAtMost(fd, MAX_HEADER_BYTES + 1);
    if (bytes.length > MAX_HEADER_BYTES)
      throw new UsageError(`the header file ${file} is larger than the limit of ${MAX_HEADER_BYTES} bytes`);
    return requireText(bytes, (problem) => new UsageError(`the header file ${file} ${problem}`));
  } finally {
    fs.closeSync(fd);
  }
}
