/**
 * A block device as a target.
 *
 * The device is not assumed to be zeroed. The disk's first and last MiB are zeroed before any write, and its first MiB
 * is held in memory until commit, so that a killed run or a power loss leaves nothing bootable (first-mib.ts). However
 * the run ends, nothing past the end of the disk is written, except zeros: over the header of an old backup GPT, over
 * what unfinished imports have left (leftover.ts), and with `force` over the magic bytes of the device's old volumes.
 * All writes are whole logical sectors.
 */
import fs from "node:fs";
import { amended } from "../../../formats/errors.ts";
import { alignUp, hex } from "../../../formats/helpers/bytes.ts";
import { Interrupted, TargetError, targetCall } from "../../errors.ts";
import { blkidMagics } from "../../system/blkid.ts";
import { deviceGeometry } from "../../system/kernel.ts";
import { Thread } from "../../system/threads/thread.ts";
import { trace } from "../../system/trace.ts";
import { CheckpointStore } from "../checkpoint-store.ts";
import { rereadPartitions } from "./device-partitions.ts";
import { DeviceZeroing } from "./device-zeroing.ts";
import { FirstMib } from "./first-mib.ts";
import { addWritten, Leftover, RECORD_AFTER_ABORT, RECORD_BEHIND_MARK, RECORD_LENGTH } from "./leftover.ts";
import { leftoverOn } from "./partial-mark.ts";
import { orUndefined } from "../../../formats/helpers/or-undefined.ts";
import { newOwnership, readStored } from "./ownership.ts";
import { dataFinder, type CheckedPiece } from "./old-content.ts";
import type { BlockDeviceOptions } from "./device-options.ts";
import { OldBackupGpt } from "./old-backup-gpt.ts";
import { DeviceReader } from "./read-back.ts";
import { adviceToKeepThin, zerosNotes } from "./zeros-note.ts";
import type { ReadPiece } from "../../io/range-reader.ts";
import type { Range } from "../range-set.ts";
import { takenOver } from "../taken-over.ts";
import { BOOT_AREA, type BareTarget, type Owned, type WritePlan } from "../target.ts";
import { pathsOfDevice } from "../progress-paths.ts";
import { Flusher } from "../flusher.ts";
import type { DeviceSpec, DeviceStorage } from "../writer/device-storage.ts";
import { SectorWriter, writeZeros } from "../writer/sector-writer.ts";
import { WriterHandle } from "../writer/writer-handle.ts";
import { ZeroRanges, type ZeroStep } from "../zero-ranges.ts";
import type { Warnings } from "../../warnings.ts";
import { oldSignatureWarnings } from "./old-signatures.ts";
import type { Warning } from "../../../formats/disk-format.ts";

export class BlockDeviceTarget implements Owned<BareTarget> {
  readonly kind = "block-device";
  readonly name: string;
  readonly zeros: ZeroRanges;
  readonly sectorSize: number;
  readonly capacity: number;
  readonly keepsData = true;
  readonly guestSectorSize: number;
  readonly writer: WriterHandle<DeviceStorage>;
  readonly warnings: Warnings;
  readonly checkpoints: CheckpointStore | undefined;
  readonly thread = new Thread();
  readonly #spec: DeviceSpec;
  readonly #firstMib: FirstMib;
  readonly #fd: number;
  readonly #rdev: number;
  readonly #options: BlockDeviceOptions;
  readonly #head: Uint8Array;
  /** Writes directly to the device, bypassing the in-memory copy of the first MiB. */
  readonly #unheld: SectorWriter;
  readonly #zeroing: DeviceZeroing;
  readonly #leftover: Leftover;
  readonly #reader: DeviceReader;
  readonly #oldBackup: OldBackupGpt;
  /** The disk's end as far as it is known, in bytes rounded up to a whole sector; 0 before `begin`. */
  #end = 0;
  readonly #flusher: Flusher;
  #isVerifying = false;
  #open = true;

  constructor(name: string, fd: number, rdev: number, options: BlockDeviceOptions, warnings: Warnings) {
    const { aborted, direct, kernel, isOwnVolume = false } = options;
    const earlier = aborted instanceof BlockDeviceTarget && aborted.#rdev === rdev ? aborted : undefined;
    if (earlier !== undefined && earlier.#firstMib.isLost) throw takenOver(name);
    const geometry = deviceGeometry(fd, rdev, kernel);
    const preallocate = options.preallocate !== "off";
    this.name = name;
    this.sectorSize = this.guestSectorSize = geometry.logicalSectorSize;
    this.capacity = geometry.size;
    this.warnings = warnings;
    this.#fd = fd;
    this.#rdev = rdev;
    this.#options = options;
    const head = (this.#head = new Uint8Array(new SharedArrayBuffer(Math.min(BOOT_AREA, this.capacity))));
    const { sectorSize, capacity } = this;
    const ownership = newOwnership(name, fd, sectorSize);
    const start = orUndefined(() => readStored(ownership, RECORD_AFTER_ABORT + RECORD_LENGTH));
    this.#leftover = new Leftover(
      start && leftoverOn(start, isOwnVolume),
      start ?? new Uint8Array(0),
      capacity,
      isOwnVolume,
    );
    const { sums } = this.#leftover;
    const place = { fd, name, sectorSize, direct, capacity, preallocate, kernelCalls: kernel !== undefined };
    this.#spec = { ...place, kind: "device", head, ownership, sums };
    this.writer = new WriterHandle(this.thread, this.#spec, kernel);
    this.#flusher = new Flusher(this, this.#spec, kernel);
    this.#unheld = new SectorWriter(place);
    this.#reader = new DeviceReader(name, { fd, direct });
    this.#oldBackup = new OldBackupGpt(capacity, this.#reader, this.#unheld, earlier && earlier.#oldBackup);
    this.#firstMib = new FirstMib(fd, this.#head.length, this.#unheld, ownership, this.#leftover);
    // Where an earlier run has written, only the blocks that it left alone are still zero.
    if (options.assumeZero && this.#leftover.earlierEnd > 0)
      this.#options = { ...options, assumeZero: false, unwrittenIsZero: true };
    this.#zeroing = this.#openZeroing(preallocate);
    this.zeros = new ZeroRanges({
      startsZeroed: () => this.#options.assumeZero && !preallocate,
      clear: (ranges) => this.#clear(ranges),
      isSlow: () => this.#zeroing.isSlow,
      onData: (end) => this.#recordWrite(end),
      drain: () => this.writer.call("drain"),
      ahead: () =>
        this.checkpoints?.isRestored !== true && this.#zeroing.canZeroAhead
          ? (range) => this.#zeroAhead(range)
          : undefined,
    });
    if (options.stateFolder === undefined) return;
    const file = options.checkpointFile ?? pathsOfDevice(options.stateFolder, rdev).checkpoint;
    this.checkpoints = new CheckpointStore(file, {
      name,
      fd,
      length: this.capacity,
      id: () => `${this.#firstMib.diskId} ${options.preallocate}`,
      warnings,
      pendingWrites: this.thread.pendingWrites,
    });
  }

  get hasOverwritten(): boolean {
    return this.#options.force === true && this.#firstMib.hasBegun;
  }

  warningsFor(diskSize: number): Warning[] {
    return oldSignatureWarnings(this, diskSize);
  }

  async begin(virtualSize: number | undefined, plan: WritePlan = {}): Promise<void> {
    if (virtualSize !== undefined) this.#fits(virtualSize);
    if (this.checkpoints?.isRestored === false) this.#discardCheckpoint();
    if (this.#leftover.earlierEnd > (virtualSize ?? 0))
      await this.#leftover.prove(virtualSize ?? 0, (range) => this.#readRange(range));
    // A disk of unknown size has at least one sector.
    this.#end = alignUp(virtualSize ?? 1, this.sectorSize);
    const resumes = this.checkpoints?.isRestored === true;
    // Only the old partition table tells the device's own signatures from those of its last partition.
    const magics = this.#options.force === true && !resumes ? blkidMagics(`/proc/self/fd/${this.#fd}`) : [];
    this.#firstMib.begin(this.#end, resumes, () => {
      this.#zeroTail();
      this.#oldBackup.remove();
      for (const [offset, length] of magics) if (offset >= this.#end) writeZeros(this.#unheld, offset, length);
    });
    this.#probeZeroing();
    this.#putRecord(RECORD_BEHIND_MARK);
    this.#flusher.start(plan);
    // The holes of even a small image may have to be written.
    this.thread.announceWork(virtualSize ?? Infinity);
  }

  reach(size: number): void {
    const known = this.#end;
    this.#end = Math.max(known, Math.min(alignUp(size, this.sectorSize), this.capacity));
    if (Math.min(this.#end, this.#head.length) <= known) return;
    this.#firstMib.reach(this.#end);
    this.#probeZeroing();
    this.#putRecord(RECORD_BEHIND_MARK);
  }

  readAt(into: Uint8Array, offset: number): number {
    const wanted = into.subarray(0, Math.max(0, Math.min(into.length, this.capacity - offset)));
    const held = Math.max(0, Math.min(wanted.length, this.#head.length - offset));
    if (held > 0) wanted.set(this.#head.subarray(offset, offset + held));
    if (held === wanted.length) return held;
    return held + this.#reader.readAt(wanted.subarray(held), offset + held);
  }

  async *readBack(size: number): AsyncGenerator<ReadPiece> {
    const head = this.#head.subarray(0, size);
    yield { offset: 0, length: head.length, bytes: head };
    yield* this.#readRange([head.length, size]);
  }

  async resize(size: number): Promise<void> {
    await this.writer.call("drain");
    this.#fits(size);
    this.#end = alignUp(size, this.sectorSize);
    if (this.#leftover.earlierEnd <= this.#end) return;
    for (const [start, end] of this.#leftover.beyond(this.#end))
      this.zeros.add(start, alignUp(end, this.sectorSize) - start, true);
    await this.zeros.sync();
  }

  flush(verifies = false): Promise<void> {
    this.#isVerifying ||= verifies;
    return this.#flusher.flush(verifies);
  }

  commit(): void {
    const head = this.#head.subarray(0, Math.max(this.#end, this.#leftover.earlierEnd));
    void this.writer.close();
    this.#discardCheckpoint();
    this.#firstMib.commit(head, () => this.warnings.add(...this.#oldBackup.settle(head, this.#end)));
    if (this.#isVerifying) this.#verifyHead(head);
    this.#noteZeros();
    const { rereadsPartitions, kernel } = this.#options;
    if (rereadsPartitions === true)
      this.warnings.add(...rereadPartitions({ fd: this.#fd, name: this.name, rdev: this.#rdev, head }, kernel));
    this.#open = false;
    targetCall("close", this.name, () => fs.closeSync(this.#fd));
  }

  abort(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#flusher.stop();
    this.zeros.close();
    void this.writer.close();
    try {
      if (this.#end > 0) this.#giveUp();
    } catch {
      // Ignore a failing device. It cannot boot: `begin` zeroed its first MiB, and only commit writes that again.
    }
    try {
      fs.closeSync(this.#fd);
    } catch {
      // The import is already being aborted, so a failed close is ignored.
    }
  }

  #giveUp(): void {
    const keepsMark = this.checkpoints?.exists === true;
    this.#firstMib.abort(Math.max(this.#end, this.#leftover.earlierEnd), keepsMark, () => {
      const [{ sums }, [start, length]] = [this.#leftover, this.#tail];
      // Adding bytes again takes them out of the sums.
      if (sums !== undefined) orUndefined(() => addWritten(sums, this.#reader.bytesAt(start, length), start));
      this.#zeroTail();
      this.#putRecord(keepsMark ? RECORD_BEHIND_MARK : RECORD_AFTER_ABORT);
    });
  }

  #recordWrite(end: number): void {
    if (!this.#leftover.reach(Math.min(end, this.capacity))) return;
    // A later write repeats any error.
    this.writer.call("recordLeftover", this.#leftover.end).catch(() => undefined);
  }

  #putRecord(offset: number): void {
    const { record } = this.#leftover;
    if (record !== undefined) this.#unheld.write(record, offset);
  }

  async *#readRange(range: Range): AsyncGenerator<ReadPiece> {
    for await (const piece of this.#reader.range(range)) {
      if (!this.#open) throw new Interrupted();
      yield piece;
    }
  }

  #openZeroing(preallocate: boolean): DeviceZeroing {
    const [writer, { unwrittenIsZero }] = [this.writer, this.#options];
    const find = dataFinder(this.#fd, this.sectorSize);
    async function* findData(ranges: readonly Range[]): AsyncIterable<CheckedPiece> {
      await writer.call("drain");
      yield* find(ranges);
    }
    return new DeviceZeroing({
      command: (range, mayAllocate) => writer.call("zero", range, mayAllocate),
      write: (range) => writer.writeZeros(range),
      findData: unwrittenIsZero && !preallocate ? findData : undefined,
    });
  }

  /**
   * Tries the zeroing command, since the progress depends on it from the start. The first MiB is a safe place: it has just
   * been zeroed, and the commit writes all of it.
   */
  #probeZeroing(): void {
    const { kernel } = this.#options;
    if (kernel === undefined || this.#end < BOOT_AREA || this.zeros.startsZeroed) return;
    this.#zeroing.hasCommand = kernel.fallocate(this.#fd, "punch-hole", BOOT_AREA / 2, BOOT_AREA / 2) === undefined;
  }

  async *#zeroAhead(range: Range): AsyncGenerator<Range> {
    // The commands are timed, and the wait for the thread's start or its jobs would make the device seem slow.
    await this.thread.idle();
    yield* this.#zeroing.ahead(range);
  }

  /** Zeroes the ranges. Writing zeros may fill up a thin pool, so errors get advice on how to avoid those writes. */
  async *#clear(ranges: readonly Range[]): AsyncGenerator<ZeroStep> {
    try {
      yield* this.#zeroing.clear(ranges);
      if (ranges.length > 0) await this.writer.call("drain");
    } catch (error) {
      if (!(error instanceof TargetError) || error.advice === undefined) throw error;
      throw amended(error, { remedy: [error.advice, adviceToKeepThin(this.#options)] });
    }
  }

  #noteZeros(): void {
    const { allocatedBytes } = this.#zeroing;
    const others = this.#options.unwrittenIsZero ? "unmapped, or read on storage that keeps them zero" : "unmapped";
    if (!this.zeros.startsZeroed) trace(`zeros: ${allocatedBytes} bytes written; any other holes were ${others}`);
    this.warnings.add(...zerosNotes(allocatedBytes, this.#options));
  }

  /** Verifies the first MiB on the device itself. Earlier verification read it from the copy in memory. */
  #verifyHead(head: Uint8Array): void {
    this.#flusher.dropCache();
    const stored = this.#reader.bytesAt(0, head.length);
    if (Buffer.compare(stored, head) === 0) return;
    const offset = head.findIndex((byte, at) => byte !== stored[at]);
    const message = `verification failed: ${this.name} differs from the source at offset ${hex(offset)}`;
    throw new TargetError("TARGET_IO", message, { context: { offset } });
  }

  #discardCheckpoint(): void {
    targetCall("remove the checkpoint of", this.name, () => this.checkpoints?.discard());
  }

  /** The disk's last MiB, as far as it lies behind the first. */
  get #tail(): [offset: number, length: number] {
    const offset = Math.max(this.#head.length, this.#end - BOOT_AREA);
    return [offset, Math.max(0, this.#end - offset)];
  }

  #zeroTail(): void {
    writeZeros(this.#unheld, ...this.#tail);
  }

  #fits(size: number): void {
    if (alignUp(size, this.sectorSize) <= this.capacity) return;
    throw new TargetError("TARGET_TOO_SMALL", `the disk does not fit on ${this.name}`, {
      remedy: `Choose a larger device: the disk has ${size} bytes, and this one ${this.capacity}.`,
      context: { path: this.name, size, capacity: this.capacity },
    });
  }
}
