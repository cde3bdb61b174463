/**
 * A directory as the target of an archive. Its files are unpacked into a hidden directory, and moved into place at
 * commit. Aborting the target, or opening it after a kill, removes those files and no others.
 */
import fs from "node:fs";
import path from "node:path";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { targetCall, TargetError } from "../errors.ts";
import { loadKernel } from "../system/kernel.ts";
import { Thread } from "../system/threads/thread.ts";
import { createPartial, leadsTo, partialPath } from "../targets/file/partial-file.ts";
import { Warnings } from "../warnings.ts";
import type { BaseTarget, Owned, Target } from "../targets/target.ts";
import { clearFolder } from "./clear-folder.ts";
import { ExistingFiles } from "./existing-files.ts";
import { unpackArchive, type Unpacked } from "./extract-archive.ts";
import { HeldFolder } from "./held-folder.ts";
import { moveTree, recordTree } from "./merge-tree.ts";
import { MoveJournal, writeJournal } from "./move-journal.ts";
import { isOwnName, JOURNAL, OLD_MARKER, STAGING } from "./own-names.ts";
import { storageFolders } from "./storage-folders.ts";

export type AnyTarget = Owned<Target> | Owned<DirectoryTarget>;

export function holdsDisk(target: BaseTarget): target is Target {
  return target.kind !== "directory";
}

export interface DirectoryTarget extends BaseTarget {
  readonly kind: "directory";
  /** The directory whose entries the commit moves into place. */
  readonly staging: string;
  /** See `unpackArchive`. */
  unpack(stream: ByteStream, signal: AbortSignal): Promise<Unpacked>;
}

/**
 * The names in the volume's root that belong neither to the storage nor to an unfinished import.
 * @throws TargetError; errors of node:fs
 */
export function userFiles(directory: string): string[] {
  using volume = HeldFolder.open(directory);
  const [ignored, journal] = [storageFolders(directory), new MoveJournal(directory)];
  const names = volume.list().filter((name) => !journal.covers(volume, name));
  return names.map(String).filter((name) => !ignored.includes(name) && !isOwnName(name));
}

/**
 * @param merges whether the volume may hold files. They stay, unless the archive has entries of the same names.
 * @param warn gets warnings that matter even if the import fails
 * @throws TargetError
 */
export function openDirectoryTarget(
  directory: string,
  merges: boolean,
  warn?: (message: string) => void,
): Owned<DirectoryTarget> {
  using opening = new DisposableStack();
  const volume = opening.use(targetCall("open the directory", directory, () => HeldFolder.open(directory)));
  const staging = path.join(directory, STAGING);
  const lock = opening.use(lockDirectory(directory));
  const requireAlone = (): void => {
    if (!lock.isHeld() || (!merges && userFiles(directory).length > 0))
      throw new TargetError("TARGET_BUSY", `another process has written to ${directory}`);
  };
  const existing = targetCall("write to", directory, () => {
    requireAlone();
    discardOldAttempt(directory, volume);
    discardAttempt(directory, volume);
    fs.mkdirSync(staging);
    return merges ? new ExistingFiles(directory, volume, userFiles(directory), warn) : undefined;
  });
  const held = opening.move();
  const warnings = new Warnings();
  const thread = new Thread();
  return {
    kind: "directory",
    warnings,
    thread,
    name: directory,
    staging,
    async unpack(stream, signal) {
      targetCall("write to", directory, requireAlone);
      const options = { folder: staging, kernel: loadKernel(), signal, thread, beforeEntry: existing?.beforeEntry };
      return await unpackArchive(stream, options);
    },
    commit: () =>
      targetCall("finish", directory, () => {
        requireAlone();
        volume.within(Buffer.from(STAGING), (staged) => {
          writeJournal(volume, (record) => recordTree(staged, volume, record));
          moveTree(staged, volume);
        });
        removeStaging(directory, volume);
        // The archive may make the volume's root read-only, so the lock file goes first.
        lock.release();
        warnings.add(...(existing?.setAttributes() ?? []));
        held.dispose();
      }),
    abort() {
      if (held.disposed) return;
      try {
        using _ = held;
        if (lock.isHeld()) discardAttempt(directory, volume);
      } catch {
        // The first error is the cause. The next attempt removes what is left.
      }
    },
  };
}

/** Frees the space of an archive that was not finished. @returns whether there was one @throws TargetError */
export function removeUnfinishedArchive(directory: string): boolean {
  if (![STAGING, JOURNAL].some((name) => fs.existsSync(path.join(directory, name)))) return false;
  using _ = lockDirectory(directory);
  targetCall("remove an unfinished archive from", directory, () => {
    using volume = HeldFolder.open(directory);
    discardAttempt(directory, volume);
  });
  return true;
}

/** Locks a file, because NFS does not show the lock of a directory to other nodes. */
function lockDirectory(directory: string): Disposable & { isHeld(): boolean; release(): void } {
  const file = partialPath(path.join(directory, "archive"));
  const stack = new DisposableStack();
  const fd = stack.adopt(
    targetCall("write to", directory, () => createPartial(file, loadKernel())),
    fs.closeSync,
  );
  stack.defer(() => {
    try {
      if (leadsTo(file, fd)) fs.unlinkSync(file);
    } catch {
      // A lock file that nobody holds is harmless.
    }
  });
  const release = (): void => stack.dispose();
  return { isHeld: () => !stack.disposed && leadsTo(file, fd), release, [Symbol.dispose]: release };
}

function discardAttempt(directory: string, volume: HeldFolder): void {
  if (volume.stat(Buffer.from(JOURNAL)) !== undefined) new MoveJournal(directory).undo(volume);
  removeStaging(directory, volume);
}

/** The journal goes last: without it, the moved files count as the user's. */
function removeStaging(directory: string, volume: HeldFolder): void {
  if (volume.stat(Buffer.from(STAGING))?.isDirectory() === true)
    volume.within(Buffer.from(STAGING), () => clearFolder(path.join(directory, STAGING)));
  volume.remove(Buffer.from(STAGING));
  if (volume.stat(Buffer.from(JOURNAL)) === undefined) return;
  volume.remove(Buffer.from(JOURNAL));
  volume.sync();
}

function discardOldAttempt(directory: string, volume: HeldFolder): void {
  if (volume.stat(Buffer.from(OLD_MARKER)) === undefined) return;
  clearFolder(directory, [...fs.readdirSync(directory).filter(isOwnName), ...storageFolders(directory)]);
  volume.remove(Buffer.from(OLD_MARKER));
}
