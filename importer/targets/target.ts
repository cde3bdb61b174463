/**
 * The interface of a target. Its storage is a file, a block device, a pipe or `null:`, and its `Layout` says how the disk is stored
 * there. The storage holds a raw disk by itself, and formatted.ts gives it the layout of another format.
 *
 * A target lives in the main thread. It hands writes, zeroing and flushes to its writer thread, and jobs write to the
 * descriptor that its `writer` describes. The order is: begin, writes and zeros in any order, `zeros.finish`, resize, finish,
 * flush, commit. Until commit returns, a file has a hidden name and a device lacks its first MiB. Offsets and lengths
 * are in bytes of the disk. The zeroed and written ranges of one image never overlap.
 */
import type { Compression } from "../../formats/codecs/cluster-encoder.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import type { Warning } from "../../formats/disk-format.ts";
import type { FinishedDisk } from "../../formats/output/finished-disk.ts";
import type { OutputFormat } from "../../formats/output/output-format.ts";
import type { Remedy } from "../../formats/remedy.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { ReadPiece } from "../io/range-reader.ts";
import type { Thread } from "../system/threads/thread.ts";
import type { CheckpointStore } from "./checkpoint-store.ts";
import type { DiskWriterSpec } from "./table/block-map.ts";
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
  /** Runs the calls that wait for the storage. It can start only inside `withTarget`. */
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
export interface Target extends BaseTarget, Layout {
  readonly kind: "file" | "block-device" | "null" | "pipe";
  /** The disk is padded to a multiple of this many bytes: 1 for a file, or a device's logical sector (512 or 4096). */
  readonly sectorSize: number;
  readonly capacity: number | undefined;
  /** Absent if the storage holds the disk as it is. */
  readonly format?: OutputFormat;
  /** Whether the disk can be read back. For a pipe, `begin` decides that. */
  readonly keepsData: boolean;
  /** Whether a reader sees each write at once, which `abort` cannot undo. */
  readonly isIrrevocable?: boolean | undefined;
  /** The sector size that a virtual machine gets, unless its configuration decides. */
  readonly guestSectorSize?: number | undefined;
  /** Warns of what the target would keep beyond a disk of this size, such as a RAID signature. @throws TargetError */
  warningsFor?(diskSize: number): readonly Warning[];
  /** Reads the whole disk in order, if the target has a faster way than `readAt`. @throws TargetError */
  readBack?(size: number): AsyncIterable<ReadPiece>;
}

/** What is known about the writes before they start. */
export interface WritePlan {
  /** The most bytes that the import takes with its temporary files, or that the disk takes once it is full. */
  readonly mostSpace?: number | undefined;
  /** Whether all data will come through `ordered` in disk order. */
  readonly isAscending?: boolean;
  /** Whether the checks have passed, apart from those that find a damaged or changing image as it is read. */
  readonly isChecked?: boolean;
  /** Lets the target work in the background, and gets the errors of that work at once. `flush` repeats them. */
  readonly onError?: ((error: Error) => void) | undefined;
}

export interface Piece {
  readonly offset: number;
  /** Valid until its write has resolved. */
  readonly bytes: Uint8Array;
  /** Whether it stands for a whole block of a compressed format. A target gets the block compressed. */
  readonly isBlock: boolean;
}

/** How threads compress a format's blocks, as plain data that can be sent to them. */
export interface BlockSpec {
  /** The index in the registry of output formats. */
  readonly format: number;
  readonly size: number;
  readonly compression: Compression;
}

/** Takes an image's data in the order in which it was read, whichever thread decoded it. */
export interface OrderedWrites {
  readonly blocks?: BlockSpec | undefined;
  /** Called for one piece at a time. @throws TargetError */
  write(piece: Piece): Promise<void>;
}

export interface Staged {
  /** Called after `flush`, and followed by another. @param copy passes the temporary raw disk to `ordered`, in disk order */
  encode<T>(copy: (file: RandomAccess) => Promise<T>): Promise<T>;
}

/** Writes and reads a disk in one output format. */
export interface Layout {
  /** Takes the ranges that must read as zeros. The target decides how and when to zero them. */
  readonly zeros: ZeroRanges;
  /**
   * What a worker thread needs to write to this target; undefined if nothing is written. It may change until `begin`
   * has returned.
   */
  readonly writer: DiskWriterSpec | undefined;
  /** Set if the data must pass the main thread in the order of the jobs, and not go to `writer`. It may change until `begin` has returned. */
  readonly ordered?: OrderedWrites | undefined;
  /** Set by `begin` if the disk goes to a temporary file first. */
  readonly staged?: Staged | undefined;

  /**
   * Called before the first write. Checks the size, sets the length, preallocates, and on a device zeroes the disk's
   * first and last MiB. A file's length is set on the main thread.
   * @param virtualSize the final disk size; undefined if unknown until the stream ends
   * @throws TargetError TARGET_TOO_SMALL or TARGET_NO_SPACE, stating the needed and the available size; TARGET_IO
   */
  begin(virtualSize: number | undefined, plan?: WritePlan): Promise<void>;
  /**
   * Reports that the disk is at least `size` bytes long, if `begin` was given no size. Called before those bytes are
   * written.
   * @throws TargetError
   */
  readonly reach?: ((size: number) => void) | undefined;
  /** Queues a write of a copy of `bytes`. `zeros.sync`, `resize` and `flush` wait for it. @throws TargetError */
  writeAt(bytes: Uint8Array, offset: number): Promise<void>;
  /**
   * Reads the disk as it will be after commit. What has passed `ordered` can be read only after `finish`.
   * @returns the number of bytes, which is short only at the target's end
   * @throws TargetError TARGET_IO; UsageError for `null:`
   */
  readAt(into: Uint8Array, offset: number): number;
  /** Skips holes: returns the first offset from `offset` on that may hold data, or Infinity. */
  nextData(offset: number): number;
  /** Sets the final length. A device only checks and records it. @throws TargetError as `begin` does */
  resize(size: number): Promise<void>;
  /**
   * Called after the last `resize`: does long work that had to wait for all the data.
   * @throws TargetError, Interrupted
   */
  finish?(disk: FinishedDisk, signal: AbortSignal): Promise<void>;
  /**
   * Syncs everything written, except a device's first MiB, which stays in memory until commit.
   * @param verifies prepare for verification: later reads come from the storage, and the target itself checks what the
   *   caller cannot read back, such as a format's header
   * @throws TargetError
   */
  flush(verifies?: boolean): Promise<void>;
}
