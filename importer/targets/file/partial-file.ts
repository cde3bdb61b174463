/**
 * The hidden, locked file that a disk is written to until commit: `.<name>.decant-partial` in the target's directory.
 *
 * A locked partial file is in use; an unlocked one is a leftover and is removed. The lock ends with its process,
 * however that exits. After locking, a process checks that the name still refers to the file that it locked. Otherwise,
 * if two processes found the same leftover, the slower process would remove the faster one's new file.
 */
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { errnoName, TargetError, toTargetError } from "../../errors.ts";
import { isUnsupported, type Kernel } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";
import { isOwnFile } from "../own-file.ts";
import { isOpenElsewhere } from "../../system/open-elsewhere.ts";

const { O_CREAT, O_EXCL, O_NOFOLLOW, O_RDWR } = fs.constants;

/** Only its owner may access an unfinished disk. */
const PARTIAL_MODE = 0o600;

const SUFFIX = ".decant-partial";
/**
 * One character shorter than SUFFIX, to leave room for the `~` that a temporary copy of the checkpoint appends. If the
 * partial file's name fits the filesystem's limit, that copy's name then fits too.
 */
const CHECKPOINT_SUFFIX = ".decant-resume";
const COPY_SUFFIX = ".decant-copy";
const NAME_MAX = 255; // linux/limits.h, bytes

/** Creating the partial file is retried, because other processes may be removing the same leftover. */
const MAX_TRIES = 16;

/** @param finalPath the disk's path after commit */
export function partialPath(finalPath: string): string {
  return hiddenPath(finalPath, SUFFIX);
}

export function checkpointPath(finalPath: string): string {
  return hiddenPath(finalPath, CHECKPOINT_SUFFIX);
}

/** The copy of a resumable download. */
export function copyPath(finalPath: string): string {
  return hiddenPath(finalPath, COPY_SUFFIX);
}

/** Whether this is the file name of a partial file, of its checkpoint, or of a download's copy. */
export function isPartialName(name: string): boolean {
  const suffixes = [SUFFIX, ...[CHECKPOINT_SUFFIX, COPY_SUFFIX].flatMap((suffix) => [suffix, `${suffix}~`])];
  return name.startsWith(".") && suffixes.some((end) => name.endsWith(end));
}

function hiddenPath(finalPath: string, suffix: string): string {
  const name = path.basename(finalPath);
  const partial = `.${name}${suffix}`;
  if (Buffer.byteLength(`.${name}${SUFFIX}`) <= NAME_MAX) return path.join(path.dirname(finalPath), partial);
  const short = createHash("sha256").update(osPath(name)).digest("hex").slice(0, 32);
  return path.join(path.dirname(finalPath), `.${short}${suffix}`);
}

/**
 * Creates and locks the partial file, and removes a leftover first.
 * @param flags additional open flags (O_DIRECT)
 * @returns its descriptor
 * @throws TargetError TARGET_BUSY if another process is using it, else by errno
 */
export function createPartial(partial: string, kernel: Kernel | undefined, flags = 0): number {
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    const fd = tryCreate(partial, flags);
    if (fd === undefined) {
      removeLeftover(partial, kernel);
      continue;
    }
    if (isLockedHere(fd, kernel) && leadsTo(partial, fd)) return fd;
    fs.closeSync(fd);
  }
  throw busy(partial);
}

/**
 * Opens and locks a partial file that this user left behind.
 * @returns undefined if there is none, or it cannot be resumed
 */
export function reopenPartial(partial: string, kernel: Kernel | undefined, flags = 0): number | undefined {
  let fd: number;
  try {
    fd = fs.openSync(osPath(partial), O_RDWR | O_NOFOLLOW | flags);
  } catch {
    return undefined; // createPartial reports what is wrong
  }
  const stat = fs.fstatSync(fd);
  const isOurs = stat.isFile() && stat.nlink === 1 && isOwnFile(partial, stat);
  if (isOurs && isLockedHere(fd, kernel) && !isOpenElsewhere(fd) && leadsTo(partial, fd)) return fd;
  fs.closeSync(fd);
  return undefined;
}

/** Whether `name` refers to the open file. */
export function leadsTo(name: string, fd: number): boolean {
  const opened = fs.fstatSync(fd, { bigint: true });
  const named = fs.lstatSync(osPath(name), { bigint: true, throwIfNoEntry: false });
  return named !== undefined && named.ino === opened.ino && named.dev === opened.dev;
}

function tryCreate(partial: string, flags: number): number | undefined {
  try {
    return fs.openSync(osPath(partial), O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | flags, PARTIAL_MODE);
  } catch (error) {
    if (errnoName(error) === "EEXIST") return undefined;
    throw error;
  }
}

/**
 * Removes a partial file that is not in use.
 * @throws TargetError TARGET_BUSY if it is in use; TARGET_DENIED if it is not a regular file
 */
export function removeLeftover(partial: string, kernel: Kernel | undefined): void {
  const stat = fs.lstatSync(osPath(partial), { throwIfNoEntry: false });
  if (stat === undefined) return;
  if (!stat.isFile()) {
    throw new TargetError("TARGET_DENIED", `${partial} already exists and is not a regular file`, {
      remedy: "Check what it is: decant did not create it, and removing it destroys any files in it.",
      context: { path: partial },
    });
  }
  let fd: number;
  try {
    fd = fs.openSync(osPath(partial), O_RDWR | O_NOFOLLOW);
  } catch (error) {
    if (errnoName(error) === "ENOENT") return;
    throw toTargetError(error, "open the leftover file", partial);
  }
  try {
    // The lock alone is not enough: another process may not use locks, or the filesystem may not support them.
    if (!isLockedHere(fd, kernel) || isOpenElsewhere(fd)) throw busy(partial);
    if (leadsTo(partial, fd)) fs.unlinkSync(osPath(partial));
  } finally {
    fs.closeSync(fd);
  }
}

/** Takes the lock, and returns false if another process has it. Without lock support it returns true. */
function isLockedHere(fd: number, kernel: Kernel | undefined): boolean {
  const errno = kernel?.lock(fd);
  if (errno === undefined || isUnsupported(errno) || errno === "ENOLCK") return true;
  if (errno === "EAGAIN" || errno === "EWOULDBLOCK") return false;
  throw new Error(`flock: ${errno}`);
}

function busy(partial: string): TargetError {
  return new TargetError("TARGET_BUSY", `another process is writing ${partial}`, {
    remedy: "Wait for it, or choose another target.",
    context: { path: partial },
  });
}

export function hasCheckpoint(finalPath: string): boolean {
  return fs.existsSync(osPath(checkpointPath(finalPath)));
}

export interface OpenFile {
  readonly name: string;
  readonly finalPath: string;
  readonly partial: string;
  readonly fd: number;
}
