/**
 * Records the entries that are about to be moved into a volume, so that the next run can remove them after a kill.
 *
 * The file is a list of 64-bit hashes, each of an entry's path, size and time. So it names no path that could be
 * followed, and a file that somebody has added or changed since is not taken for ours.
 */
import { hash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { partitionPoint } from "../../formats/helpers/partition-point.ts";
import { TargetError } from "../errors.ts";
import { MAX_ENTRIES } from "./extract-archive.ts";
import type { HeldFolder } from "./held-folder.ts";
import { JOURNAL } from "./own-names.ts";

const ID_LENGTH = 8;
const IDS_PER_WRITE = 8192;

/** `merged` stands for a directory of the volume that receives entries. */
export type Recorder = (entryPath: string, entry: fs.Stats | "merged") => void;

export function entryPathOf(parent: string, name: Buffer): string {
  return `${parent}/${name.toString("latin1")}`;
}

/** Durably writes what `list` records. @throws errors of node:fs */
export function writeJournal(volume: HeldFolder, list: (record: Recorder) => void): void {
  using stack = new DisposableStack();
  const fd = stack.adopt(volume.createFile(Buffer.from(JOURNAL)), fs.closeSync);
  const ids: string[] = [];
  const write = (): void => fs.writeFileSync(fd, ids.splice(0).join(""), "hex");
  list((entryPath, entry) => {
    if (ids.push(idOf(entryPath, entry)) === IDS_PER_WRITE) write();
  });
  write();
  fs.fsyncSync(fd);
  volume.sync();
}

export class MoveJournal {
  readonly #ids: BigUint64Array;

  /** It is empty if the volume has no journal. @throws TargetError; errors of node:fs */
  constructor(volume: string) {
    const file = path.join(volume, JOURNAL);
    const stat = fs.lstatSync(file, { throwIfNoEntry: false });
    if (stat !== undefined && (!stat.isFile() || stat.size > MAX_ENTRIES * ID_LENGTH))
      throw new TargetError("TARGET_DENIED", `${file} exists, but decant did not write it`);
    const bytes = stat === undefined ? Buffer.alloc(0) : fs.readFileSync(file);
    const length = Math.floor(bytes.length / ID_LENGTH);
    this.#ids = BigUint64Array.from({ length }, (_, at) => bytes.readBigUInt64BE(at * ID_LENGTH)).sort();
  }

  /** Whether the entry and everything in it were moved here, and are unchanged. */
  covers(folder: HeldFolder, name: Buffer, parent = ""): boolean {
    const [entryPath, stat] = [entryPathOf(parent, name), folder.stat(name)];
    if (stat === undefined || !this.#has(entryPath, stat)) return false;
    const coversAll = (inner: HeldFolder): boolean => inner.list().every((one) => this.covers(inner, one, entryPath));
    return !stat.isDirectory() || folder.within(name, coversAll);
  }

  /** Durably removes the entries that were moved here. @returns whether the directory is now empty */
  undo(folder: HeldFolder, parent = ""): boolean {
    for (const name of folder.list()) {
      const [entryPath, stat] = [entryPathOf(parent, name), folder.stat(name)];
      if (stat === undefined) continue;
      const isOurs = this.#has(entryPath, stat);
      const enters = stat.isDirectory() && (isOurs || this.#has(entryPath, "merged"));
      const isEmpty = !enters || folder.within(name, (inner) => this.undo(inner, entryPath));
      if (isOurs && isEmpty) folder.remove(name);
    }
    const isEmpty = folder.list().length === 0;
    if (!isEmpty || this.#has(parent, "merged")) folder.sync();
    return isEmpty;
  }

  #has(entryPath: string, entry: fs.Stats | "merged"): boolean {
    const id = BigInt(`0x${idOf(entryPath, entry)}`);
    return this.#ids[partitionPoint(this.#ids.length, (index) => (this.#ids[index] ?? id) < id)] === id;
  }
}

/** Inode numbers, modes and change times are left out, because mounting the volume again may change them. */
function idOf(entryPath: string, entry: fs.Stats | "merged"): string {
  const version =
    entry === "merged"
      ? entry
      : entry.isDirectory()
        ? "directory"
        : `${entry.size} ${Math.floor(entry.mtimeMs / 1000)}`;
  return hash("sha256", `${version}${entryPath}`).slice(0, 2 * ID_LENGTH);
}
