/**
 * A block device as a target.
 *
 * The device is not assumed to be zeroed. The disk's first and last MiB are zeroed before any write, and its first MiB
 * is held in memory until commit, so that a killed run or a power loss leaves nothing bootable. Behind the disk only the
 * header of an old backup GPT is ever written, however the run ends. All writes are whole logical sectors.
 */
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { alignUp, hex } from "../../formats/bytes.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { canUseDirectIo } from "../system/direct-io.ts";
import { errnoName, TargetError, toTargetError } from "../errors.ts";
import { deviceGeometry } from "../system/kernel.ts";
import type { Kernel } from "../system/kernel.ts";
import { osPath } from "../system/os-path.ts";
import { CheckpointStore } from "./checkpoint-store.ts";
import { findBackupGpt, isBackupOf, MAX_SECTOR_SIZE, rereadPartitions } from "./device-partitions.ts";
import { deviceUse } from "./device-use.ts";
import { ZeroCommands } from "./zero-commands.ts";
import { OldContent } from "./old-content.ts";
import { dropCache } from "./page-cache.ts";
import { PositionedWriter, readFully } from "./positioned-writer.ts";
import type { WriterSpec } from "./positioned-writer.ts";
import { allocateLocks } from "./shared-locks.ts";
import { lockTarget } from "./target-locks.ts";
import { BOOT_AREA } from "./target.ts";
import type { Preallocation, Target } from "./target.ts";
import { writeBehindSpec } from "./write-behind.ts";
import { WriteQueue } from "./write-queue.ts";

export interface BlockDeviceOptions {
  readonly preallocate: Preallocation;
  readonly direct: boolean;
  readonly assumeZero: boolean;
  /** Keep a checkpoint in this directory, and continue from one. */
  readonly stateFolder?: string | undefined;
  /** Not for the worker: a node's kernel must not parse a tenant's partition table. */
  readonly rereadsPartitions?: boolean;
  /** Undefined if native calls are unavailable. */
  readonly kernel: Kernel | undefined;
}

/** Until the commit a resumable disk starts with a random mark. It ties the checkpoint to this device. */
function newMark(): string {
  return `decant-partial ${randomBytes(16).toString("hex")}`;
}

const { O_DIRECT, O_EXCL, O_RDWR } = fs.constants;

/** @throws TargetError TARGET_BUSY (mounted, held by another device, or open in QEMU), TARGET_DENIED, TARGET_IO */
export function openBlockDevice(name: string, options: BlockDeviceOptions): Target {
  const notes: string[] = [];
  const { rdev } = fs.statSync(osPath(name));
  const use = deviceUse(rdev);
  if (use !== undefined) throw busy(name, use, undefined);
  const { fd, direct } = openDescriptor(name, options.direct, notes);
  try {
    // QEMU does not open a device exclusively.
    lockTarget(fd, name, options.kernel, notes);
    // The path may have been reassigned between the stat and the open.
    return new BlockDeviceTarget(name, fd, fs.fstatSync(fd).rdev, { ...options, direct }, notes);
  } catch (error) {
    fs.closeSync(fd);
    throw toTargetError(error, "get the size of", name);
  }
}

function openDescriptor(name: string, wantsDirect: boolean, notes: string[]): { fd: number; direct: boolean } {
  const direct = wantsDirect && canUseDirectIo(notes);
  try {
    // On a device, O_EXCL fails if it is mounted or another device is stacked on it.
    return { fd: fs.openSync(osPath(name), O_RDWR | O_EXCL | (direct ? O_DIRECT : 0)), direct };
  } catch (error) {
    const errno = errnoName(error);
    if (errno === "EBUSY") throw busy(name, "in use by the system or another process", error);
    if (errno === "EINVAL" && direct) {
      notes.push(`${name} does not support O_DIRECT; writing through the page cache`);
      return openDescriptor(name, false, notes);
    }
    if (errno === "EACCES" || errno === "EPERM") throw denied(name, error);
    throw toTargetError(error, "open", name);
  }
}

class BlockDeviceTarget implements Target {
  readonly kind = "block-device";
  readonly name: string;
  startsZeroed: boolean;
  readonly oldContent: OldContent;
  readonly sectorSize: number;
  readonly capacity: number;
  readonly writer: WriterSpec;
  readonly notes: string[];
  readonly warnings: Warning[] = [];
  readonly sideEffects: Warning[] = [];
  readonly checkpoints: CheckpointStore | undefined;
  #mark = "";
  readonly #fd: number;
  readonly #rdev: number;
  readonly #options: BlockDeviceOptions;
  readonly #head: Uint8Array;
  readonly #writer: PositionedWriter;
  /** Writes past the held head, directly to the device. */
  readonly #unheld: PositionedWriter;
  readonly #zeroing: ZeroCommands;
  /** The disk's end as far as it is known, in whole sectors; 0 before `begin`. */
  #end = 0;
  /** The last sector, if it held a backup GPT that was zeroed. */
  #oldBackup: Uint8Array | undefined;
  #isVerifying = false;
  #open = true;

  constructor(name: string, fd: number, rdev: number, options: BlockDeviceOptions, notes: string[]) {
    const geometry = deviceGeometry(fd, rdev, options.kernel);
    const preallocate = options.preallocate !== "off";
    this.name = name;
    this.sectorSize = geometry.logicalSectorSize;
    this.capacity = geometry.size;
    this.startsZeroed = options.assumeZero && !preallocate;
    this.oldContent = new OldContent(fd, this.sectorSize, preallocate);
    this.notes = notes;
    this.#fd = fd;
    this.#rdev = rdev;
    this.#options = options;
    const heldHead = new SharedArrayBuffer(Math.min(BOOT_AREA, this.capacity));
    this.#head = new Uint8Array(heldHead);
    this.writer = {
      fd,
      name,
      sectorSize: this.sectorSize,
      capacity: this.capacity,
      direct: options.direct,
      queue: options.direct ? WriteQueue.open(fd, options.kernel)?.spec : undefined,
      heldHead,
      locks: allocateLocks(),
      writeBehind: options.direct ? undefined : writeBehindSpec(fd, options.kernel !== undefined),
    };
    this.#writer = new PositionedWriter(this.writer);
    // Separate locks, because a terminated thread may still hold one of the shared ones.
    this.#unheld = new PositionedWriter({
      ...this.writer,
      heldHead: undefined,
      queue: undefined,
      locks: allocateLocks(),
      writeBehind: undefined,
    });
    this.#zeroing = new ZeroCommands({
      fd,
      sectorSize: this.sectorSize,
      capacity: this.capacity,
      preallocate,
      kernel: options.kernel,
      writeZeros: (offset, length) => this.#writer.zeroes(offset, length),
    });
    if (options.stateFolder === undefined) return;
    this.#mark = Buffer.from(this.#readBefore(0, newMark().length)).toString("latin1");
    const file = path.join(options.stateFolder, `device-${rdev}.decant-resume`);
    this.checkpoints = new CheckpointStore(file, {
      name,
      fd,
      length: this.capacity,
      id: () => `${this.#mark} ${options.preallocate}`,
      notes,
    });
  }

  begin(virtualSize: number | undefined): void {
    if (virtualSize !== undefined) this.#fits(virtualSize);
    if (this.checkpoints?.isRestored === false) {
      this.#discardCheckpoint();
      this.#mark = newMark();
    }
    // A disk of unknown size has at least one sector.
    this.#end = alignUp(virtualSize ?? 1, this.sectorSize);
    this.#zeroEnds();
    this.#removeBackupGpt();
    if (this.checkpoints?.isInUse === true) this.#writeMark();
    // Flushed before any data, so that the old content cannot boot after a power loss.
    this.flush();
  }

  beginOverlay(): void {
    this.startsZeroed = false;
  }

  reach(size: number): void {
    const known = this.#end;
    this.#end = Math.max(known, Math.min(alignUp(size, this.sectorSize), this.capacity));
    const headEnd = Math.min(this.#end, this.#head.length);
    if (headEnd <= known) return;
    this.#unheld.zeroes(known, headEnd - known);
    this.flush();
  }

  takeOver(aborted: Target): void {
    if (aborted instanceof BlockDeviceTarget && aborted.#rdev === this.#rdev) this.#oldBackup = aborted.#oldBackup;
  }

  writeAt(bytes: Uint8Array, offset: number): void {
    this.#writer.write(bytes, offset);
  }

  readAt(into: Uint8Array, offset: number): number {
    this.drain();
    const wanted = into.subarray(0, Math.max(0, Math.min(into.length, this.capacity - offset)));
    const held = Math.max(0, Math.min(wanted.length, this.#head.length - offset));
    if (held > 0) wanted.set(this.#head.subarray(offset, offset + held));
    if (held === wanted.length) return held;
    try {
      return held + this.#readDevice(wanted.subarray(held), offset + held);
    } catch (error) {
      throw toTargetError(error, `read at ${offset} from`, this.name);
    }
  }

  nextData(offset: number): number {
    return offset;
  }

  zeroAt(offset: number, length: number, mayAllocate = true): boolean {
    if (this.startsZeroed) return true;
    const held = Math.max(0, Math.min(length, this.#head.length - offset));
    this.#head.fill(0, offset, offset + held);
    if (held === length) return true;
    try {
      return this.#zeroing.zero(offset + held, length - held, mayAllocate);
    } catch (error) {
      throw toTargetError(error, `zero ${length} bytes at ${offset} of`, this.name);
    }
  }

  resize(size: number): void {
    this.drain();
    this.#fits(size);
    this.#end = alignUp(size, this.sectorSize);
  }

  drain(): void {
    this.#writer.drain();
  }

  flush(): void {
    this.drain();
    try {
      fs.fsyncSync(this.#fd);
    } catch (error) {
      throw toTargetError(error, "flush", this.name);
    }
  }

  startVerifying(): void {
    this.#isVerifying = true;
    dropCache(this.#fd, this.name, this.#options.kernel, this.notes);
  }

  commit(): void {
    this.flush();
    this.#writer.close();
    this.#discardCheckpoint();
    const head = this.#head.subarray(0, this.#end);
    this.#settleBackupGpt(head);
    this.#unheld.write(head, 0);
    this.flush();
    if (this.#isVerifying) this.#verifyHead(head);
    const { rereadsPartitions, kernel } = this.#options;
    if (rereadsPartitions === true)
      this.warnings.push(...rereadPartitions({ fd: this.#fd, name: this.name, rdev: this.#rdev, head }, kernel));
    this.#open = false;
    try {
      fs.closeSync(this.#fd);
    } catch (error) {
      throw toTargetError(error, "close", this.name);
    }
  }

  abort(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#writer.close();
    try {
      if (this.#end > 0) {
        this.#zeroEnds();
        if (this.checkpoints?.exists === true) this.#writeMark();
        fs.fsyncSync(this.#fd);
      }
    } catch {
      // The device is failing. `begin` zeroed its head, and only commit writes it again.
    }
    try {
      fs.closeSync(this.#fd);
    } catch {
      // nothing more can be done
    }
  }

  /** Firmware and partitioning tools would restore the old table from it. */
  #removeBackupGpt(): void {
    const start = Math.max(0, this.capacity - MAX_SECTOR_SIZE);
    const sector = findBackupGpt(this.#readBefore(start, this.capacity - start), this.capacity);
    if (sector === undefined) return;
    this.#oldBackup = sector;
    this.#unheld.zeroes(this.capacity - sector.length, sector.length);
  }

  /** An image of this device that was cut after its last partition gets its backup back, and so does its boot sector alone. */
  #settleBackupGpt(head: Uint8Array): void {
    const sector = this.#oldBackup;
    if (sector === undefined || this.capacity - sector.length < this.#end) return;
    const rest = this.#readBefore(head.length, this.#head.length - head.length);
    if (isBackupOf(sector, Buffer.concat([head, rest]))) {
      this.#unheld.write(sector, this.capacity - sector.length);
      return;
    }
    const message = `removed the backup GPT of the previous content from the last sector of ${this.name}`;
    this.sideEffects.push({ code: "OLD_GPT_REMOVED", message });
  }

  /** Until now the head was read back from memory. */
  #verifyHead(head: Uint8Array): void {
    dropCache(this.#fd, this.name, this.#options.kernel, this.notes);
    const stored = this.#readBefore(0, head.length);
    if (Buffer.compare(stored, head) === 0) return;
    const offset = head.findIndex((byte, at) => byte !== stored[at]);
    const message = `verification failed: ${this.name} differs from the source at offset ${hex(offset)}`;
    throw new TargetError("TARGET_IO", message, { context: { offset } });
  }

  #writeMark(): void {
    this.#unheld.write(Buffer.from(this.#mark, "latin1"), 0);
  }

  #discardCheckpoint(): void {
    try {
      this.checkpoints?.discard();
    } catch (error) {
      throw toTargetError(error, "remove the checkpoint of", this.name);
    }
  }

  /** The disk's first and last MiB. */
  #zeroEnds(): void {
    const headEnd = Math.min(this.#head.length, this.#end);
    const tail = Math.max(headEnd, this.#end - BOOT_AREA);
    this.#unheld.zeroes(0, headEnd);
    this.#unheld.zeroes(tail, this.#end - tail);
  }

  #readBefore(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    try {
      return bytes.subarray(0, this.#readDevice(bytes, offset));
    } catch (error) {
      throw toTargetError(error, `read at ${offset} from`, this.name);
    }
  }

  #fits(size: number): void {
    if (alignUp(size, this.sectorSize) <= this.capacity) return;
    throw new TargetError(
      "TARGET_TOO_SMALL",
      `the disk (${size} bytes) does not fit on ${this.name} (${this.capacity} bytes)`,
      {
        remedy: "Choose a larger device.",
        context: { path: this.name, size, capacity: this.capacity },
      },
    );
  }

  #readDevice(into: Uint8Array, offset: number): number {
    if (!this.#options.direct) return readFully(this.#fd, into, offset);
    // O_DIRECT cannot read into unaligned memory.
    const fd = fs.openSync(`/proc/self/fd/${this.#fd}`, "r");
    try {
      return readFully(fd, into, offset);
    } finally {
      fs.closeSync(fd);
    }
  }
}

function busy(name: string, use: string, cause: unknown): TargetError {
  return new TargetError("TARGET_BUSY", `${name} is ${use}`, {
    remedy: "Unmount it, or stop whatever uses it (see lsblk).",
    context: { path: name },
    cause,
  });
}

function denied(name: string, cause: unknown): TargetError {
  const { uid, gid } = fs.statSync(osPath(name));
  return new TargetError("TARGET_DENIED", `cannot write to the device ${name}: permission denied`, {
    remedy: `It is owned by user ${uid} and group ${gid}: run as that user or group, or change its owner.`,
    context: { path: name, uid, gid },
    cause,
  });
}
