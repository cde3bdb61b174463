/**
 * The interface of a target, which lives on the main thread. A bare target is a file, a block device, a pipe or `null:` that
 * holds a raw disk, and output/in-format.ts gives it another format.
 *
 * A target decides what is written, and commits or aborts the result. The writing itself is the job of its `writer`. The
 * order is: begin, writes and zeros in any order, `zeros.finish`, resize, finish, flush, commit. Until commit returns, a file
 * has a hidden name and a device lacks its first MiB. Offsets and lengths are in bytes of the disk. The zeroed and written
 * ranges of one image never overlap.
 */
import { MIB } from "../../formats/helpers/bytes.ts";
import type { Warning } from "../../formats/disk-format.ts";
import type { OutputFormat } from "../../formats/output/output-format.ts";
import type { Remedy } from "../../formats/remedy.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { DiskPiece } from "../io/range-reader.ts";
import type { Thread } from "../system/threads/thread.ts";
import type { CheckpointStore } from "./checkpoint-store.ts";
import type { BlockSpec } from "./output/output.ts";
import type { DiskSummary } from "./writer/disk-writer.ts";
import type { WriterHandle } from "./writer/writer-handle.ts";
import type { Warnings } from "../warnings.ts";
import type { ZeroRanges } from "./zero-ranges.ts";

/** The area at each end of a disk that booting depends on: partition tables, boot sectors and the backup GPT. */
export const BOOT_AREA = MIB;

/** qemu-img's modes. `falloc` reserves the space, and `full` writes the zeros. */
export type Preallocation = "off" | "falloc" | "full";

/** What a disk and a directory (extract/directory-target.ts) have in common. */
export interface BaseTarget {
  readonly kind: Target["kind"] | "directory";
  /** The target's name, which is safe to show in messages. */
  readonly name: string;
  /** The target's warnings and notes. The list is complete after commit. */
  readonly warnings: Warnings;
  /** Hosts the objects that wait for the storage. It can start only inside `withTarget`. */
  readonly thread: Thread;
  /**
   * Present if resuming was requested. A disk's `begin` keeps earlier data only if a checkpoint was restored, and `abort` keeps
   * the data only if a checkpoint exists.
   */
  readonly checkpoints?: CheckpointStore | undefined;
  /** Set if the target would take less space if it were opened with `savesSpace`. */
  readonly lessSpace?: LessSpace | undefined;
  /** Defined for a target that is written in place: whether the user's data on it is gone even if the import fails. */
  readonly hasOverwritten?: boolean;
  /** Checks that the unfinished result still belongs to this run, as `commit` does. @throws TargetError TARGET_BUSY */
  requireOwn?(): void;
}

interface LessSpace {
  /** False while saved progress keeps the target as it is. */
  readonly canRestart: boolean;
  /** How the user can ask for it. */
  readonly advice: Remedy;
}

/** A target as its owner sees it (owner.ts). The steps that write to it cannot end it. */
export type Owned<T extends BaseTarget> = T & Ending;

interface Ending {
  /** Durably puts the result in place, and closes it. @throws TargetError, UsageError */
  commit(): void;
  /**
   * Leaves nothing bootable, and closes the target. No write may be pending. It never throws, and does nothing
   * after commit. It leaves alone what another run has taken over.
   */
  abort(): void;
}

/** A target that holds a disk. */
export interface Target extends BaseTarget {
  readonly kind: "file" | "block-device" | "null" | "pipe";
  /** The disk is padded to a multiple of this many bytes: 1 for a file, or a device's logical sector (512 or 4096). */
  readonly sectorSize: number;
  readonly capacity: number | undefined;
  /** Absent for a bare target. */
  readonly format?: OutputFormat;
  /** Whether a reader sees each write at once, which `abort` cannot undo. */
  readonly isIrrevocable?: boolean | undefined;
  /** The sector size that a virtual machine gets, unless its configuration decides. */
  readonly guestSectorSize?: number | undefined;
  /** Takes the ranges that must read as zeros. The target decides how and when to zero them. */
  readonly zeros: ZeroRanges;

  /** Takes the data. This and the next four members may change until `begin` has returned, and in `staged.encode`. */
  readonly writer: WriterHandle;
  /** Whether the order of the data decides where it is stored. */
  readonly isOrdered?: boolean;
  /** Set if the writer wants whole blocks compressed. */
  readonly blocks?: BlockSpec | undefined;
  /** Whether the disk can be read back. */
  readonly keepsData: boolean;
  /** Set if the disk goes to a temporary file first. */
  readonly staged?: Staged | undefined;

  /** Warns of what the target would keep beyond a disk of this size, such as a RAID signature. @throws TargetError */
  warningsFor?(diskSize: number): readonly Warning[];
  /**
   * Called before the first write. Checks the size, sets the length, preallocates, and on a device zeroes the disk's
   * first and last MiB.
   * @param virtualSize the final disk size; undefined if unknown until the stream ends
   * @throws TargetError TARGET_TOO_SMALL or TARGET_NO_SPACE, stating the needed and the available size; TARGET_IO
   */
  begin(virtualSize: number | undefined, plan?: WritePlan): Promise<void>;
  /** Reports that the disk has at least `size` bytes, before they are written, if `begin` got no size. @throws TargetError */
  readonly reach?: ((size: number) => void) | undefined;
  /** Waits for all writes, and sets the final length. A device only checks and records it. @throws as `begin` does */
  resize(size: number): Promise<void>;
  /** Called after the last `resize`: does long work that had to wait for all the data. @throws TargetError, Interrupted */
  finish?(disk: DiskSummary): Promise<void>;
  /**
   * Syncs everything written, except a device's first MiB, which stays in memory until commit.
   * @param verifies prepare for verification: later reads come from the storage, and the target itself checks what the
   *   caller cannot read back, such as a format's header
   * @throws TargetError
   */
  flush(verifies?: boolean): Promise<void>;
  /**
   * Reads the disk as it will be after commit. It sees the writes before the last `resize` or `zeros.sync`, and compressed
   * or encoded data only after `finish`.
   * @returns the number of bytes, which is short only at the target's end
   * @throws TargetError TARGET_IO; UsageError for `null:`
   */
  readAt(into: Uint8Array, offset: number): number | Promise<number>;
  /** Skips holes: returns the first offset from `offset` on that may hold data, or Infinity. */
  nextData?(offset: number): number | Promise<number>;
  /** Reads the disk in order up to `end`, if the target has a faster way than `readAt`. @throws TargetError */
  readBack?(end: number): AsyncIterable<DiskPiece>;
}

/** The main thread reads it without the writer. */
export interface BareTarget extends Target {
  readAt(into: Uint8Array, offset: number): number;
}

export function isBare(target: Target): target is BareTarget {
  return target.format === undefined;
}

/** What is known about the writes before they start. */
export interface WritePlan {
  /** The most bytes that the import takes with its temporary files, or that the disk takes once it is full. */
  readonly mostSpace?: number | undefined;
  /** Whether all data will come in disk order. */
  readonly isAscending?: boolean;
  /** Whether the checks have passed, apart from those that find a damaged or changing image as it is read. */
  readonly isChecked?: boolean;
  /** Lets the target work in the background, and gets the errors of that work at once. `flush` repeats them. */
  readonly onError?: ((error: Error) => void) | undefined;
}

export interface Staged {
  /** Called after `flush`, and followed by another. @param copy passes the temporary raw disk to `writer`, in disk order */
  encode<T>(copy: (file: RandomAccess) => Promise<T>): Promise<T>;
}
