/**
 * The checkpoint of an unfinished disk: a small JSON file that records which jobs are on stable storage.
 *
 * A checkpoint that fails any check is ignored. Besides the fields of `Checkpoint`, the file has three that tie it to one
 * import, without storing a URL or credentials:
 * - `source`: a SHA-256 of the URL, its redirect target, the ETag or date, the size, the format and the first bytes
 * - `stamp`: hashes of both the ETag and the date; missing up to decant 0.9.0
 * - `target`: the preallocation mode, and the partial file's inode and birth time or a random ID written on the device
 */
import fs from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { GIB, MIB } from "../../formats/helpers/bytes.ts";
import { errnoName, toTargetError } from "../errors.ts";
import { loadKernel } from "../system/kernel.ts";
import { osPath } from "../system/os-path.ts";
import type { PendingWrites } from "../system/threads/pending-writes.ts";
import { isOwnFile } from "./own-file.ts";
import { syncFolder } from "./sync-folder.ts";
import type { Warnings } from "../warnings.ts";

/**
 * The version of the checkpoint file. Raise it when a field changes, or when an image is split into jobs differently. A
 * version 1 checkpoint lacks the field `data`, so it is ignored and its import starts over.
 */
const VERSION = 3;
/**
 * An older checkpoint version that can still be resumed. It has the same fields, but its job count assumes that jobs
 * are planned from batches of extents in virtual order.
 */
export const BATCHED_VERSION = 2;
const MAX_LENGTH = 4096;

/** How much is worth reading back from a target: this much in any case, or 16 times what the saved jobs may hold. */
const WORTH_READING = { always: 4 * GIB, perJob: 16 * MIB };

const fdatasync = promisify(fs.fdatasync);

/** resume/frozen-copy.ts counts MiB as `jobs`, and lists the offsets of its samples in `plan`. */
export interface Checkpoint {
  /** The format version, if the checkpoint was read from a file. */
  readonly version?: number;
  /** How many jobs are done, counted from the first job up to the first unfinished one. */
  readonly jobs: number;
  /** A SHA-256, chained over the extents of the jobs that are done. */
  readonly plan: string;
  /** A SHA-256, chained over the CRC-32 of what each job wrote outside the disk's first and last MiB. */
  readonly data: string;
}

/** The version of a remote file, as saved progress records it. */
export interface SourceVersion {
  readonly stamp: string;
  /** Whether progress that was saved with this stamp, at this time, belongs to this version. */
  matches(stamp: string | undefined, savedMs: number): boolean;
}

interface Stored extends Checkpoint {
  /** Undefined once the source is known to have changed. */
  source: string | undefined;
  readonly stamp: string | undefined;
  readonly savedMs: number;
  readonly isRemounted?: boolean;
}

export interface CheckpointedTarget {
  readonly name: string;
  readonly fd: number;
  /** The target's length when it was opened. */
  readonly length: number;
  /** Whether resuming has to read the whole length, to check that the holes are still zeros. */
  readonly hidesHoles?: boolean;
  /** Distinguishes this unfinished disk from any other at the same path. */
  readonly id: () => string;
  /** False once another run has taken over the target's path, and with it the checkpoint's. */
  readonly isOwn?: () => boolean;
  readonly warnings: Warnings;
  readonly pendingWrites: PendingWrites;
}

export class CheckpointStore {
  /** Set if the checkpoint is ignored after a remount, because starting again takes less time. */
  readonly isTooCostly: boolean;
  readonly #file: string;
  readonly #target: CheckpointedTarget;
  #stored: Stored | undefined;
  #source: string | undefined;
  #stamp: string | undefined;
  #isRestored = false;
  #isClosed = false;

  constructor(file: string, target: CheckpointedTarget) {
    this.#file = file;
    this.#target = target;
    const stored = readCheckpoint(file, target.id());
    const worth = Math.max(WORTH_READING.always, WORTH_READING.perJob * (stored?.jobs ?? 0));
    this.isTooCostly = stored?.isRemounted === true && target.hidesHoles === true && target.length > worth;
    this.#stored = this.isTooCostly ? undefined : stored;
  }

  /** Whether this target has a checkpoint. If so, an abort keeps the unfinished disk. */
  get exists(): boolean {
    return this.#stored !== undefined;
  }

  /** Whether `restore` has been called, which makes the import resumable. */
  get isInUse(): boolean {
    return this.#source !== undefined;
  }

  /** Whether this run continues from a checkpoint that matches the source, so that the target has an earlier run's data. */
  get isRestored(): boolean {
    return this.#isRestored;
  }

  /**
   * Returns the stored checkpoint if it matches one of `sources`. Call it before the target's `begin`.
   * @param sources hashes of everything that decides the disk's content; checkpoints are saved under the first
   */
  restore(sources: readonly string[], virtualSize: number, version?: SourceVersion): Checkpoint | undefined {
    this.#source = sources[0];
    if (this.#target.length < virtualSize) this.#stored = undefined;
    const stored = this.#stored;
    if (stored?.source !== undefined && sources.includes(stored.source)) stored.source = this.#source;
    if (stored && version?.matches(stored.stamp, stored.savedMs) === false) stored.source = undefined;
    this.#isRestored = this.isInUse && stored?.source === this.#source;
    this.#stamp = (this.isRestored ? stored?.stamp : undefined) ?? version?.stamp;
    if (!this.isRestored) return undefined;
    // The data is read back and checked. After a failed writeback, cached pages hold what the storage never got.
    loadKernel()?.dropCleanPages(this.#target.fd);
    return this.#stored;
  }

  /** Treats the restored checkpoint as one of another source, so that the target's `begin` discards it. */
  forget(): void {
    this.#isRestored = false;
  }

  /** Syncs the target, then records the checkpoint. Calls must not overlap. @throws TargetError if the sync fails */
  save(checkpoint: Checkpoint): Promise<void> {
    return this.#target.pendingWrites.track(this.#save(checkpoint));
  }

  async #save({ jobs, plan, data }: Checkpoint): Promise<void> {
    const { name, fd, id, warnings } = this.#target;
    const source = this.#source;
    if (source === undefined || this.#isClosed) return;
    await fdatasync(fd).catch((error: unknown) => {
      this.close();
      throw toTargetError(error, "flush", name);
    });
    try {
      const version = (this.isRestored ? this.#stored?.version : undefined) ?? VERSION;
      const saved = { version, source, stamp: this.#stamp, jobs, plan, data };
      if (await this.#replace({ ...saved, target: id() })) this.#stored = { ...saved, savedMs: Date.now() };
    } catch (error) {
      // Only report the failure: the import works without checkpoints, and an older checkpoint stays valid.
      this.close();
      warnings.add({ code: "TARGET_NOTE", message: `cannot write the checkpoint ${this.#file} (${errnoName(error)})` });
    }
  }

  /** Removes the checkpoint durably. @throws errors of node:fs */
  discard(): void {
    this.#stored = undefined;
    this.#isRestored = false;
    if (this.#isOwn) removeCheckpoint(this.#file);
  }

  /** Stops saving checkpoints. The caller has waited for a save that was in progress. */
  close(checkpoint: "keep" | "discard" = "keep"): void {
    this.#isClosed = true;
    try {
      if (checkpoint === "discard") this.discard();
    } catch {
      // A leftover checkpoint is harmless, since the next run checks it against the disk.
    }
  }

  get #isOwn(): boolean {
    return this.#target.isOwn?.() ?? true;
  }

  async #replace(content: object): Promise<boolean> {
    if (this.#isClosed || !this.#isOwn) return false;
    const next = nextPath(this.#file);
    await fs.promises.rm(osPath(next), { force: true });
    {
      await using file = await fs.promises.open(osPath(next), "wx", 0o600);
      await file.writeFile(`${JSON.stringify(content)}\n`);
      await file.datasync();
    }
    if (this.#isClosed || !this.#isOwn) return false;
    await fs.promises.rename(osPath(next), osPath(this.#file));
    return true;
  }
}

/** @throws errors of node:fs */
export function removeCheckpoint(file: string): void {
  const found = [file, nextPath(file)].filter(
    (name) => fs.lstatSync(osPath(name), { throwIfNoEntry: false }) !== undefined,
  );
  for (const name of found) fs.rmSync(osPath(name), { force: true });
  if (found.length > 0) syncFolder(path.dirname(file));
}

function nextPath(file: string): string {
  return `${file}~`;
}

function readCheckpoint(file: string, id: string): Stored | undefined {
  try {
    const stat = fs.lstatSync(osPath(file));
    if (!stat.isFile() || stat.size > MAX_LENGTH || !isOwnFile(file, stat)) return undefined;
    const { version, target, source, stamp, jobs, plan, data } = JSON.parse(
      fs.readFileSync(osPath(file), "utf8"),
    ) as Record<string, unknown>;
    if ((version !== VERSION && version !== BATCHED_VERSION) || typeof target !== "string") return undefined;
    if (stablePart(target) !== stablePart(id)) return undefined;
    if (typeof source !== "string" || typeof plan !== "string" || typeof data !== "string") return undefined;
    if (stamp !== undefined && typeof stamp !== "string") return undefined;
    return typeof jobs === "number" && Number.isSafeInteger(jobs) && jobs > 0
      ? { version, source, stamp, savedMs: stat.mtimeMs, isRemounted: target !== id, jobs, plan, data }
      : undefined;
  } catch {
    return undefined;
  }
}

/** A remount can change a file's inode number, and FAT stores its birth time in units of 10 ms. */
function stablePart(id: string): string {
  return id.replace(/^-?\d+ (-?\d*?)\d{1,7} /, "$1 ");
}
