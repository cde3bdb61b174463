/**
 * Keeps a local source from being read while QEMU writes to it, and notices other writers.
 */
import fs from "node:fs";
import type { Warning } from "../../formats/disk-format.ts";
import { advise, type Remedy } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { SourceError } from "../errors.ts";
import { writingUseOf } from "../system/device-use.ts";
import { fileVersion } from "../system/file-version.ts";
import { lockHolder, lockImage } from "../system/image-locks.ts";
import { loadKernel } from "../system/kernel.ts";
import { isOpenElsewhere } from "../system/open-elsewhere.ts";
import { unfinishedDownloadWarnings } from "./unfinished-download.ts";

/** `lock` refuses an image that is being written, and keeps writers out. `share` takes no lock, and only warns. */
export type Locking = "lock" | "share";

export class SourceLocks {
  readonly warnings: Warning[] = [];
  readonly isShared: boolean;
  /** Who may use each file. */
  readonly rights: Pick<fs.Stats, "mode" | "gid">[] = [];
  readonly #remedy: Remedy;
  readonly #files: {
    readonly fd: number;
    readonly name: string;
    readonly size: number;
    readonly version: string | undefined;
  }[] = [];

  constructor(
    locking: Locking,
    remedy = advise`Shut down the virtual machine, or use ${OPTION.forceShare} to read it anyway.`,
  ) {
    this.isShared = locking === "share";
    this.#remedy = remedy;
  }

  /**
   * The lock lasts until `fd` is closed.
   * @throws SourceError SOURCE_UNAVAILABLE
   */
  add(fd: number, name: string): void {
    const { isShared } = this;
    this.addUnlocked(fd, name);
    const holder = (isShared ? lockHolder : lockImage)(fd, "read", loadKernel());
    if (holder === undefined || holder === "reader")
      this.#files.push({ fd, name, size: fs.fstatSync(fd).size, version: fileVersion(fd) });
    const state = writingUseOf(fd);
    if (state !== undefined) this.#warn(`${name} is ${state}`, true, "unmount it");
    if (holder === undefined) return;
    const use = `${name} is in use: another process has ${holder === "qemu" ? "it open for writing" : "locked it"}`;
    if (holder === "qemu" && !isShared) throw new SourceError("SOURCE_UNAVAILABLE", use, { remedy: this.#remedy });
    this.#warn(use, holder !== "reader");
  }

  /** For a file whose own digests show any change. */
  addUnlocked(fd: number, name: string): void {
    this.rights.push(fs.fstatSync(fd));
    this.warnings.push(...unfinishedDownloadWarnings(fd, name));
  }

  /** Whether another process holds one of the files, or has written to it. Ask while the files are open. */
  get hasWriter(): boolean {
    return (
      this.warnings.some(({ code }) => code === "SOURCE_IN_USE") ||
      this.#files.some(({ fd, version }) => fileVersion(fd) !== version)
    );
  }

  /** The time since the most recent write to any of the files. */
  get ageMs(): number {
    return Date.now() - this.#files.reduce((last, { fd }) => Math.max(last, fs.fstatSync(fd).mtimeMs), 0);
  }

  /** Whether a process that this one can see has one of the files open for writing. */
  get isOpenForWriting(): boolean {
    return this.#files.some(({ fd, version }) => version !== undefined && isOpenElsewhere(fd, "for writing"));
  }

  /**
   * Warns if a file was modified since it was passed to `add`. The locks are advisory, so they do not stop a program
   * such as `cp`. Call this while the files are still open.
   * @param isSame called if modification times have changed but sizes have not. If it returns true and no file changes
   *   again meanwhile, there is no warning.
   */
  async warnOfChanges(isSame: () => Promise<boolean>): Promise<void> {
    const changed = this.#files.find(({ fd, version }) => fileVersion(fd) !== version);
    if (changed === undefined) return;
    const versions = (): string => this.#files.map(({ fd }) => fileVersion(fd)).join();
    const before = versions();
    const keepsSizes = this.#files.every(({ fd, size }) => fs.fstatSync(fd).size === size);
    if (keepsSizes && (await isSame()) && versions() === before) return;
    this.#warn(`${changed.name} was written during the conversion`, true);
  }

  #warn(use: string, isWritten: boolean, remedy = "wait until that has ended"): void {
    const warning: Warning = { code: "SOURCE_IN_USE", message: `${use}, so what is read may be inconsistent` };
    const advice = advise`; ${remedy}, or use ${OPTION.forceShare} to read it anyway`;
    this.warnings.push(isWritten && !this.isShared ? { ...warning, advice } : { ...warning, severity: "disk-warning" });
  }
}
