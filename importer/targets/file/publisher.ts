/**
 * Gives a finished partial file the target's name. A file that it replaces stays until then, and is locked meanwhile.
 */
import fs from "node:fs";
import path from "node:path";
import { amended } from "../../../formats/errors.ts";
import { advise } from "../../../formats/remedy.ts";
import { errnoName, TargetError, toTargetError, UsageError } from "../../errors.ts";
import { OPTION } from "../../options.ts";
import type { Kernel } from "../../system/kernel.ts";
import { isOpenForWriting } from "../../system/open-elsewhere.ts";
import { osPath, realPath } from "../../system/os-path.ts";
import type { Warnings } from "../../warnings.ts";
import { syncFolder } from "../sync-folder.ts";
import { lockReplaced } from "../target-locks.ts";
import { keepAccess, setMode } from "./file-access.ts";
import type { OpenFile } from "./partial-file.ts";
import { readRecord, type RecordOptions } from "./record.ts";
import { clearHiddenAttribute } from "./smb.ts";

export interface PublishOptions {
  /** Replace an existing file at commit. */
  readonly force: boolean;
  readonly record?: RecordOptions | undefined;
  /** The mode of the finished file. */
  readonly mode: number | ((gid: number) => number);
  /** The owner of the file that the disk replaces. Set only if the disk is to keep that file's access rights. */
  readonly owner: { readonly uid: number; readonly gid: number } | undefined;
  /** Undefined if native calls are unavailable. */
  readonly kernel: Kernel | undefined;
}

export class Publisher {
  /** Set after a failed replacement, which may have removed the old file. */
  mayBeOnlyCopy = false;
  readonly #file: OpenFile;
  readonly #options: PublishOptions;
  readonly #warnings: Warnings;
  #hasReplaced = false;
  #replacedLock: Disposable | undefined;

  constructor(file: OpenFile, options: PublishOptions, warnings: Warnings) {
    this.#file = file;
    this.#options = options;
    this.#warnings = warnings;
  }

  /** Locks the existing file that the commit will replace, if any. @throws TargetError TARGET_BUSY */
  lockReplaced(): void {
    this.unlockReplaced();
    if (this.#options.force || isPlaceholder(this.#file.finalPath))
      this.#replacedLock = lockReplaced(this.#file.finalPath, this.#file.name, this.#options.kernel, this.#warnings);
  }

  /** Gives the file its final mode, or the rights of the file that it replaces. */
  adopt(): void {
    const { mode: given, owner, kernel } = this.#options;
    const mode = typeof given === "number" ? given : given(fs.fstatSync(this.#file.fd).gid);
    const file = { name: this.#file.name, fd: this.#file.fd };
    const old = owner && { ...owner, mode, path: this.#file.finalPath };
    this.#warnings.add(...(old === undefined ? setMode(file, mode) : keepAccess(file, old, kernel)));
  }

  unlockReplaced(): void {
    this.#replacedLock?.[Symbol.dispose]();
  }

  /** @param requireOwn throws if the partial file's name leads to another run's file */
  publish(requireOwn: () => void): void {
    const { force, record, kernel } = this.#options;
    // A VM may have written the old file during the download.
    const replaces =
      (force && (record?.replacesOnlyRecorded !== true || readRecord(this.#file.finalPath, kernel) !== undefined)) ||
      isPlaceholder(this.#file.finalPath);
    // The file is published by its name, so no slow call may come between this check and the rename.
    requireOwn();
    if (replaces) this.#replace();
    else this.#link();
  }

  /** Makes the new name durable, and closes the file. */
  finish(flushes: boolean): void {
    const { name, finalPath, fd } = this.#file;
    try {
      if (flushes) syncFolder(path.dirname(finalPath));
      fs.closeSync(fd);
      clearHiddenAttribute(finalPath, this.#options.kernel);
    } catch (cause) {
      const replaced = this.#hasReplaced ? " and has replaced the old file" : "";
      const remedy = `The new disk is already in place${replaced}, but may not survive a power loss.`;
      throw amended(toTargetError(cause, "finish", name), { remedy });
    }
  }

  /**
   * Renames the partial file over the old file. The old file is unlocked and closed first, because SMB cannot rename
   * over an open file: Linux would delete the old file, and the rename would still fail.
   */
  #replace(): void {
    this.unlockReplaced();
    const replaces = fs.existsSync(osPath(this.#file.finalPath));
    try {
      fs.renameSync(osPath(this.#file.partial), osPath(this.#file.finalPath));
      this.#hasReplaced = replaces;
    } catch (cause) {
      if (!replaces || !fs.existsSync(osPath(this.#file.partial))) throw cause;
      this.mayBeOnlyCopy = true;
      const { code, message, context } = toTargetError(cause, "replace", this.#file.name);
      const remedy = `The new disk is complete and kept as ${this.#file.partial}. Rename it, or the next import to this target discards it.`;
      throw new TargetError(code, message, { remedy, context, cause });
    }
  }

  #link(): void {
    // Link instead of rename, which would replace a file created in the meantime.
    try {
      fs.linkSync(osPath(this.#file.partial), osPath(this.#file.finalPath));
    } catch (error) {
      if (errnoName(error) === "EEXIST") throw targetExists(this.#file.name, error);
      // The filesystem has no hard links, so check for an existing file and rename.
      if (fs.existsSync(osPath(this.#file.finalPath))) throw targetExists(this.#file.name, error);
      fs.renameSync(osPath(this.#file.partial), osPath(this.#file.finalPath));
      return;
    }
    fs.unlinkSync(osPath(this.#file.partial));
  }
}

/**
 * An empty file, as from mktemp, has nothing to lose, so it is replaced without `force`. The disk gets that file's owner and
 * mode, so another user's file does not count in a directory where others could have planted it. Nor does a file that is
 * open for writing, whose descriptor the rename would leave on the old file.
 */
export function isPlaceholder(name: string): boolean {
  const stat = fs.statSync(osPath(name), { throwIfNoEntry: false });
  if (stat?.isFile() !== true || stat.size > 0 || isOpenForWriting(name)) return false;
  return stat.uid === process.geteuid?.() || (fs.statSync(osPath(path.dirname(realPath(name)))).mode & 0o022) === 0;
}

export function targetExists(name: string, cause?: unknown): UsageError {
  return new UsageError(`${name} already exists`, {
    remedy: advise`Use ${OPTION.force} to replace it; its current contents are then lost.`,
    context: { path: name },
    cause,
  });
}
