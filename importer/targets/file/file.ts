/**
 * A file as a target. It is written under a hidden name and renamed at commit, so a file that it replaces stays until
 * then. It starts as one hole, so zeros are written only for preallocation.
 *
 * With O_DIRECT the file is written in 4096-byte blocks and may temporarily be longer than the disk; `resize` truncates it.
 */
import fs from "node:fs";
import { GIB, isZero, MIB } from "../../../formats/helpers/bytes.ts";
import { advise } from "../../../formats/remedy.ts";
import { errnoName, targetCall, toTargetError } from "../../errors.ts";
import { OPTION } from "../../options.ts";
import { kernelError } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";
import { readFully } from "../../system/positioned-io.ts";
import { Thread } from "../../system/threads/thread.ts";
import { tuningOf } from "../../system/tuning.ts";
import type { Warnings } from "../../warnings.ts";
import { CheckpointStore, removeCheckpoint } from "../checkpoint-store.ts";
import { CommandPace } from "../command-pace.ts";
import { Flusher } from "../flusher.ts";
import type { Range } from "../range-set.ts";
import { takenOver } from "../taken-over.ts";
import { readSparsely } from "../target-reader.ts";
import type { BareTarget, Owned, Preallocation, Target, WritePlan } from "../target.ts";
import { creating, type FileSpec, type FileStorage } from "../writer/file-storage.ts";
import { nextDataIn, SectorWriter } from "../writer/sector-writer.ts";
import { WriterHandle } from "../writer/writer-handle.ts";
import { ZeroRanges, type ZeroStep } from "../zero-ranges.ts";
import { chooseAttributes, hasOptionalHint, reportUnmet, type FileAttributes } from "./attributes.ts";
import { checkpointPath, hasCheckpoint, leadsTo, type OpenFile } from "./partial-file.ts";
import { Preallocator } from "./preallocator.ts";
import { Publisher, type PublishOptions } from "./publisher.ts";
import { writeRecord } from "./record.ts";

export interface FileOptions extends FileAttributes, PublishOptions, Pick<FileSpec, "unflushedBytes"> {
  readonly preallocate: Preallocation;
  readonly direct: boolean;
  /** Keep a checkpoint beside the partial file, and resume from an existing checkpoint. */
  readonly resume?: boolean;
}

/** The block size of O_DIRECT writes. No disk has larger sectors. */
const DIRECT_BLOCK = 4096;

export class FileTarget implements Owned<BareTarget> {
  readonly kind = "file";
  readonly name: string;
  readonly sectorSize = 1;
  readonly capacity = undefined;
  readonly keepsData = true;
  readonly writer: WriterHandle<FileStorage>;
  readonly warnings: Warnings;
  readonly checkpoints: CheckpointStore | undefined;
  readonly publisher: Publisher;
  readonly thread = new Thread();
  readonly zeros = new ZeroRanges({
    // A resumed partial file is not assumed to be zeroed, because another program may have written to it.
    startsZeroed: () => this.#space.startsZeroed && this.checkpoints?.isRestored !== true,
    clear: (ranges) => this.#clear(ranges),
    isSlow: () => !this.#space.startsZeroed || this.#hidesHoles,
    drain: () => this.writer.call("drain"),
  });
  readonly #finalPath: string;
  readonly #partial: string;
  readonly #options: FileOptions;
  readonly #fd: number;
  readonly #spec: FileSpec;
  readonly #space: Preallocator;
  readonly #pace = new CommandPace();
  readonly #flusher: Flusher;
  #hasOptionalHint = false;
  /** Whether the partial file of an earlier run shows no holes, as on sshfs or NFS 3. */
  #hidesHoles = false;
  #holeBuffer: Buffer | undefined;
  /** The length that `reach` has given the file, which `resize` cuts. */
  #extendedTo = 0;
  #open = true;

  constructor(file: OpenFile, options: FileOptions, warnings: Warnings) {
    const { name, finalPath, partial, fd } = file;
    this.name = name;
    this.warnings = warnings;
    this.#finalPath = finalPath;
    this.#partial = partial;
    this.#options = options;
    this.#fd = fd;
    const { direct, kernel, unflushedBytes } = options;
    const sectorSize = direct ? DIRECT_BLOCK : 1;
    this.#spec = { kind: "file", fd, name, sectorSize, direct, unflushedBytes, kernelCalls: kernel !== undefined };
    this.writer = new WriterHandle(this.thread, this.#spec, kernel);
    this.#flusher = new Flusher(this, this.#spec, kernel);
    this.#space = new Preallocator(file, options.preallocate, this.writer, warnings);
    this.publisher = new Publisher(file, options, warnings);
    if (options.resume !== true) return;
    const { ino, birthtimeNs, size } = fs.fstatSync(fd, { bigint: true });
    const id = (): string => `${ino} ${birthtimeNs} ${options.preallocate}`;
    const length = Number(size);
    const hidesHoles = (this.#hidesHoles = length > 0 && !(Number(kernel?.seek(fd, "hole", 0)) < length));
    const target = { name, fd, id, length, hidesHoles, warnings, isOwn: () => leadsTo(partial, fd) };
    this.checkpoints = new CheckpointStore(checkpointPath(finalPath), {
      ...target,
      pendingWrites: this.thread.pendingWrites,
    });
  }

  get lessSpace(): Target["lessSpace"] {
    if (!this.#hasOptionalHint) return undefined;
    // A disk that is kept for resuming cannot lose its hint.
    const canRestart = this.checkpoints?.exists !== true;
    const first = canRestart ? "" : ", once its saved progress is deleted";
    return { canRestart, advice: advise`A sparse disk takes less space with ${OPTION.noHint}${first}.` };
  }

  requireOwn(): void {
    if (!targetCall("stat", this.#partial, () => leadsTo(this.#partial, this.#fd))) throw takenOver(this.name);
  }

  async begin(virtualSize: number | undefined, plan: WritePlan = {}): Promise<void> {
    this.requireOwn();
    const { kernel } = this.#options;
    const file = { name: this.name, warnings: this.warnings, fd: this.#fd, finalPath: this.#finalPath, kernel };
    if (this.checkpoints?.isRestored !== true) {
      targetCall("empty", this.name, () => {
        this.checkpoints?.discard();
        removeCheckpoint(checkpointPath(this.#finalPath));
        if (fs.fstatSync(this.#fd).size > 0) fs.ftruncateSync(this.#fd, 0);
      });
      targetCall("create", this.name, () => chooseAttributes(file, this.#options, plan.mostSpace ?? Infinity));
    }
    this.#hasOptionalHint = hasOptionalHint(file, this.#options);
    reportUnmet(file, this.#options);
    // Not on the target's thread, so that the source is already read while that thread starts.
    if (virtualSize !== undefined)
      targetCall(creating(virtualSize), this.name, () => fs.ftruncateSync(this.#fd, virtualSize));
    // ext4 starts to write a file as it replaces another, but only if some of its blocks are not allocated yet.
    const isUnflushed = this.#spec.unflushedBytes !== undefined;
    const isNew = isUnflushed && !fs.existsSync(osPath(this.#finalPath));
    if (isNew && plan.isAscending && virtualSize !== undefined && tuningOf(this.#spec).allocatesFirst)
      this.writer.spec = { storage: { ...this.#spec, allocatesFirst: true } };
    if (this.#options.preallocate !== "off") this.thread.announceWork(virtualSize ?? Infinity);
    // A stream's size is known only at its end, so reserve one byte for now. That shows whether fallocate works, or
    // whether the file has to be preallocated by writing zeros.
    await this.#space.reserve(virtualSize ?? 1);
    if (this.#open && !isUnflushed) this.#flusher.start(plan);
  }

  reach(size: number): void {
    if (size <= this.#extendedTo) return;
    // The steps are long, because each one waits for the file's writeback.
    this.#extendedTo = 2 * size + GIB;
    // A later call repeats any error.
    if (tuningOf(this.#spec).extendsFirst) this.writer.call("extend", this.#extendedTo).catch(() => undefined);
  }

  readAt(into: Uint8Array, offset: number): number {
    try {
      if (!this.#options.direct) return readFully(this.#fd, into, offset);
      this.requireOwn();
      // Open the file again without O_DIRECT, which cannot read into unaligned memory.
      const fd = fs.openSync(osPath(this.#partial), "r");
      try {
        return readFully(fd, into, offset);
      } catch (error) {
        // On SMB the file's lock is mandatory, so the new descriptor gets EACCES. Fall back to the O_DIRECT descriptor
        // that holds the lock, which is slower because it has no readahead.
        if (errnoName(error) !== "EACCES") throw error;
        return new SectorWriter(this.#spec).read(into, offset);
      } finally {
        fs.closeSync(fd);
      }
    } catch (error) {
      throw toTargetError(error, `read at ${offset} from`, this.name);
    }
  }

  nextData(offset: number): number {
    return nextDataIn(this.#fd, offset, this.#options.kernel);
  }

  async resize(size: number): Promise<void> {
    await this.writer.call("resize", size);
    await this.#space.reserve(size);
  }

  flush(verifies = false): Promise<void> {
    return this.#flusher.flush(verifies);
  }

  commit(): void {
    void this.writer.close();
    const flushes = this.#spec.unflushedBytes === undefined;
    targetCall("finish", this.name, () => {
      const { record, kernel } = this.#options;
      if (record !== undefined) writeRecord(this.#fd, record.content(), kernel);
      this.publisher.adopt();
      this.#settle(flushes);
      // Lock again, because another file may have taken the target's name since the import started.
      this.publisher.lockReplaced();
      this.checkpoints?.discard();
      this.publisher.publish(() => this.requireOwn());
    });
    // The disk is now complete and in place, so abort must not touch it.
    this.#open = false;
    this.publisher.finish(flushes);
  }

  abort(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#flusher.stop();
    this.zeros.close();
    void this.writer.close();
    try {
      this.publisher.unlockReplaced();
      const isKept = this.publisher.mayBeOnlyCopy || hasCheckpoint(this.#finalPath);
      if (!isKept && leadsTo(this.#partial, this.#fd)) fs.unlinkSync(osPath(this.#partial));
    } catch {
      // Ignored: the next import to this path removes the leftover partial file.
    }
    try {
      // A flush in the background would hold the lock beyond the close, and an immediate retry would find the file busy.
      this.#options.kernel?.unlock(this.#fd);
      fs.closeSync(this.#fd);
    } catch {
      // A failed close is ignored, because the file is being discarded anyway.
    }
  }

  async *#clear(ranges: readonly Range[]): AsyncGenerator<ZeroStep, void> {
    for (const range of ranges)
      yield* this.#space.startsZeroed ? this.#clearData(range) : this.writer.writeZeros(range);
  }

  async *#clearData(range: Range): AsyncGenerator<ZeroStep, void> {
    let [reached] = range;
    const punches = this.#options.preallocate === "off" && this.#options.resume !== true;
    for await (const [start, end] of punches
      ? this.#pace.run(range, (piece) => this.writer.call("zero", piece, true))
      : []) {
      reached = end;
      yield ["cleared", end - start];
    }
    // The range may hold data from an earlier run or from the image below an overlay. Overwrite only its non-zero
    // pieces, so that the file keeps its holes and preallocated space.
    this.#holeBuffer ??= Buffer.alloc(MIB);
    if (reached < range[1] && this.#spec.direct) await this.writer.call("drain");
    for await (const piece of readSparsely(this, reached, range[1], this.#holeBuffer)) {
      if (piece.bytes !== undefined && !isZero(piece.bytes)) await this.writer.write(piece.bytes.fill(0), piece.offset);
      yield ["cleared", piece.length];
    }
  }

  /** NFS and FUSE may report a lost write only at a close, and that must come before the old file is replaced. */
  #settle(flushes: boolean): void {
    const { kernel } = this.#options;
    if (flushes || (kernel === undefined && tuningOf(this.#spec).flushesEarly !== true)) fs.fsyncSync(this.#fd);
    const errno = kernel?.closeDuplicate(this.#fd);
    if (errno !== undefined) throw kernelError(errno, "close");
  }
}
