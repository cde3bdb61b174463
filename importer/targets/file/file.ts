/**
 * A file as a target. It is written under a hidden name and renamed at commit, so a file that it replaces stays until
 * then. It starts as one hole, so zeros are written only for preallocation.
 *
 * With O_DIRECT the file is written in 4096-byte blocks and may temporarily be longer than the disk; `resize` and
 * `commit` truncate it.
 */
import fs from "node:fs";
import path from "node:path";
import { GIB, isZero, MIB } from "../../../formats/helpers/bytes.ts";
import { amended } from "../../../formats/errors.ts";
import { advise } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { canUseDirectIo } from "../../system/direct-io.ts";
import { errnoName, TargetError, targetCall, toCreationError, toTargetError, UsageError } from "../../errors.ts";
import { filesystemAt } from "../../system/filesystem.ts";
import { isUnsupported, kernelError, type Kernel } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";
import { Thread } from "../../system/threads/thread.ts";
import { tuningOf } from "../../system/tuning.ts";
import { CheckpointStore, removeCheckpoint } from "../checkpoint-store.ts";
import { startEarlyFlush, type EarlyFlush } from "../early-flush.ts";
import { chooseAttributes, hasOptionalHint, reportUnmet, type FileAttributes } from "./attributes.ts";
import { keepAccess, setMode } from "./file-access.ts";
import { refuseIrreplaceable } from "./file-path-checks.ts";
import { dropCache } from "../page-cache.ts";
import { checkpointPath, createPartial, leadsTo, partialPath, reopenPartial } from "./partial-file.ts";
import { PositionedWriter, writerSpec, type WriterSpec } from "../positioned-writer.ts";
import { CommandPace } from "../command-pace.ts";
import type { Range } from "../range-set.ts";
import { readRecord, reserveRecord, writeRecord, type RecordOptions } from "./record.ts";
import { clearHiddenAttribute, ignoresFallocate } from "./smb.ts";
import { syncFolder } from "../sync-folder.ts";
import { takenOver } from "../taken-over.ts";
import { lockReplaced } from "../target-locks.ts";
import { readTarget } from "../target-reader.ts";
import type { Owned, Preallocation, Target, WritePlan } from "../target.ts";
import { Storage } from "../storage-calls.ts";
import { ZeroRanges, type ZeroStep } from "../zero-ranges.ts";
import { Warnings } from "../../warnings.ts";
import { readFully } from "../../system/positioned-io.ts";

export interface FileOptions extends FileAttributes, Pick<WriterSpec, "unflushedBytes"> {
  readonly preallocate: Preallocation;
  /** Replace an existing file at commit. */
  readonly force: boolean;
  readonly direct: boolean;
  /** Keep a checkpoint beside the partial file, and resume from an existing checkpoint. */
  readonly resume?: boolean;
  readonly record?: RecordOptions | undefined;
  /** The mode of the finished file. */
  readonly mode: number | ((gid: number) => number);
  /** The owner of the file that the disk replaces. Set only if the disk is to keep that file's access rights. */
  readonly owner: { readonly uid: number; readonly gid: number } | undefined;
  /** Undefined if native calls are unavailable. */
  readonly kernel: Kernel | undefined;
}

/** The block size of O_DIRECT writes. No disk has larger sectors. */
const DIRECT_BLOCK = 4096;

/**
 * Creates the partial file beside `finalPath`, whose directory must exist.
 * @param name the name to show
 * @param finalPath the absolute path that the disk gets at commit
 * @throws TargetError TARGET_BUSY, TARGET_DENIED, TARGET_NO_SPACE
 */
export function openFileTarget(name: string, finalPath: string, options: FileOptions): Owned<Target> {
  const warnings = new Warnings();
  const partial = partialPath(finalPath);
  const direct = options.direct && canUseDirectIo(warnings);
  let target: FileTarget | undefined;
  try {
    refuseIrreplaceable(name, finalPath);
    const flags = direct ? fs.constants.O_DIRECT : 0;
    // A resumable download is kept until `begin`, even without `resume`, so that a mistyped source does not cost it.
    const kept = hasCheckpoint(finalPath) ? reopenPartial(partial, options.kernel, flags) : undefined;
    const { fd, isDirect } =
      kept === undefined ? openPartial(partial, direct, options.kernel) : { fd: kept, isDirect: direct };
    if (kept === undefined) removeCheckpoint(checkpointPath(finalPath));
    if (direct && !isDirect) {
      const message = `the filesystem of ${name} does not support O_DIRECT; writing through the page cache`;
      warnings.add({ code: "TARGET_NOTE", message });
    }
    target = new FileTarget({ name, finalPath, partial, fd }, { ...options, direct: isDirect }, warnings);
    if (options.record !== undefined) reserveRecord(fd, name, options.kernel);
    target.lockReplaced();
    return target;
  } catch (error) {
    target?.abort();
    throw toCreationError(error, name, path.dirname(finalPath));
  }
}

function hasCheckpoint(finalPath: string): boolean {
  return fs.existsSync(osPath(checkpointPath(finalPath)));
}

function openPartial(partial: string, direct: boolean, kernel: Kernel | undefined): { fd: number; isDirect: boolean } {
  if (direct) {
    try {
      return { fd: createPartial(partial, kernel, fs.constants.O_DIRECT), isDirect: true };
    } catch (error) {
      // The kernel may create the file before it rejects O_DIRECT. The second try removes it as a leftover.
      if (errnoName(error) !== "EINVAL") throw error;
    }
  }
  return { fd: createPartial(partial, kernel), isDirect: false };
}

interface OpenFile {
  readonly name: string;
  readonly finalPath: string;
  readonly partial: string;
  readonly fd: number;
}

class FileTarget implements Owned<Target> {
  readonly kind = "file";
  readonly name: string;
  readonly sectorSize = 1;
  readonly capacity = undefined;
  readonly keepsData = true;
  readonly writer: WriterSpec;
  readonly warnings: Warnings;
  readonly checkpoints: CheckpointStore | undefined;
  readonly thread = new Thread();
  readonly zeros = new ZeroRanges({
    // A resumed partial file is not assumed to be zeroed, because another program may have written to it.
    startsZeroed: () => this.#startsZeroed && this.checkpoints?.isRestored !== true,
    clear: (ranges) => this.#clear(ranges),
    isSlow: () => !this.#startsZeroed || this.#hidesHoles,
    drain: () => this.#storage.drain(),
  });
  readonly #finalPath: string;
  readonly #partial: string;
  readonly #options: FileOptions;
  readonly #fd: number;
  readonly #writer: PositionedWriter;
  readonly #storage: Storage;
  readonly #pace = new CommandPace();
  #earlyFlush: EarlyFlush | undefined;
  #hasOptionalHint = false;
  #startsZeroed: boolean;
  /** Whether the partial file of an earlier run shows no holes, as on sshfs or NFS 3. */
  #hidesHoles = false;
  #holeBuffer: Buffer | undefined;
  #reserved = 0;
  /** The length that `reach` has given the file, which `resize` cuts. */
  #extendedTo = 0;
  #size: number | undefined;
  #open = true;
  #mayBeOnlyCopy = false;
  #hasReplaced = false;
  #replacedLock: Disposable | undefined;

  constructor({ name, finalPath, partial, fd }: OpenFile, options: FileOptions, warnings: Warnings) {
    this.name = name;
    this.warnings = warnings;
    this.#finalPath = finalPath;
    this.#partial = partial;
    this.#options = options;
    this.#fd = fd;
    this.#startsZeroed = options.preallocate !== "full";
    const { direct, kernel, unflushedBytes } = options;
    const sectorSize = direct ? DIRECT_BLOCK : 1;
    const place = { fd, name, sectorSize, capacity: undefined, direct, heldHead: undefined, unflushedBytes };
    // ext4 starts to write a file as it replaces another, but only if some of its blocks are not allocated yet.
    const mayAllocate = unflushedBytes !== undefined && !fs.existsSync(osPath(finalPath));
    this.writer = writerSpec({ ...place, mayAllocate }, kernel);
    this.#writer = new PositionedWriter(this.writer);
    this.#storage = new Storage(this.thread, this.writer, kernel);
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

  /** Locks the existing file that the commit will replace, if any. @throws TargetError TARGET_BUSY */
  lockReplaced(): void {
    this.#unlockReplaced();
    if (this.#options.force)
      this.#replacedLock = lockReplaced(this.#finalPath, this.name, this.#options.kernel, this.warnings);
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
    // Not on the writer thread, so that the source is already read while that thread starts.
    if (virtualSize !== undefined)
      targetCall(creating(virtualSize), this.name, () => fs.ftruncateSync(this.#fd, virtualSize));
    this.#size = virtualSize;
    // A stream's size is known only at its end, so reserve one byte for now. That shows whether fallocate works, or
    // whether the file has to be preallocated by writing zeros.
    await this.#reserve(virtualSize ?? 1);
    if (this.#open) this.#earlyFlush = startEarlyFlush(this.writer, this.checkpoints, plan);
  }

  reach(size: number): void {
    if (size <= this.#extendedTo) return;
    // The steps are long, because each one waits for the file's writeback.
    this.#extendedTo = 2 * size + GIB;
    // A later call repeats any error.
    if (tuningOf(this.writer).extendsFirst) this.#storage.extend(this.#extendedTo).catch(() => undefined);
  }

  writeAt(bytes: Uint8Array, offset: number): Promise<void> {
    return this.#storage.write(bytes, offset);
  }

  readAt(into: Uint8Array, offset: number): number {
    this.#writer.drain();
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
        return this.#writer.readDirect(into, offset);
      } finally {
        fs.closeSync(fd);
      }
    } catch (error) {
      throw toTargetError(error, `read at ${offset} from`, this.name);
    }
  }

  nextData(offset: number): number {
    this.#writer.drain();
    const next = this.#options.kernel?.seek(this.#fd, "data", offset);
    if (next === "ENXIO") return Infinity;
    return typeof next === "number" ? next : offset;
  }

  async resize(size: number): Promise<void> {
    await this.#storage.setLength(size, creating(size));
    this.#size = size;
    await this.#reserve(size);
  }

  async flush(verifies = false): Promise<void> {
    if (this.#earlyFlush !== undefined) await this.thread.pendingWrites.track(this.#earlyFlush.close());
    await this.#storage.flush();
    if (verifies) dropCache(this.#fd, this.name, this.#options.kernel, this.warnings);
  }

  commit(): void {
    this.#writer.drain();
    void this.#storage.close();
    this.#writer.close();
    const flushes = this.writer.unflushedBytes === undefined;
    targetCall("finish", this.name, () => {
      if (this.#size !== undefined) fs.ftruncateSync(this.#fd, this.#size);
      const { record, kernel, force } = this.#options;
      if (record !== undefined) writeRecord(this.#fd, record.content(), kernel);
      this.#adopt();
      this.#settle(flushes);
      // Lock again, because another file may have taken the target's name since the import started.
      this.lockReplaced();
      this.checkpoints?.discard();
      // A VM may have written the old file during the download.
      const replaces =
        force && (record?.replacesOnlyRecorded !== true || readRecord(this.#finalPath, kernel) !== undefined);
      // The file is published by its name, so no slow call may come between this check and the rename.
      this.requireOwn();
      if (replaces) this.#replace();
      else this.#link();
    });
    // The disk is now complete and in place, so abort must not touch it.
    this.#open = false;
    try {
      if (flushes) syncFolder(path.dirname(this.#finalPath));
      fs.closeSync(this.#fd);
      clearHiddenAttribute(this.#finalPath, this.#options.kernel);
    } catch (cause) {
      const replaced = this.#hasReplaced ? " and has replaced the old file" : "";
      const remedy = `The new disk is already in place${replaced}, but may not survive a power loss.`;
      throw amended(toTargetError(cause, "finish", this.name), { remedy });
    }
  }

  abort(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#earlyFlush?.stop();
    this.zeros.close();
    void this.#storage.close();
    this.#writer.close();
    try {
      this.#unlockReplaced();
      const isKept = this.#mayBeOnlyCopy || hasCheckpoint(this.#finalPath);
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
    for (const range of ranges) yield* this.#startsZeroed ? this.#clearData(range) : this.#storage.writeZeros(range);
  }

  async *#clearData(range: Range): AsyncGenerator<ZeroStep, void> {
    let [reached] = range;
    const punches = this.#options.preallocate === "off" && this.#options.resume !== true;
    for await (const [start, end] of punches
      ? this.#pace.run(range, (piece) => this.#storage.zeroByCommand(piece))
      : []) {
      reached = end;
      yield ["cleared", end - start];
    }
    // The range may hold data from an earlier run or from the image below an overlay. Overwrite only its non-zero
    // pieces, so that the file keeps its holes and preallocated space.
    this.#holeBuffer ??= Buffer.alloc(MIB);
    for (const piece of readTarget(this, range[1], reached, this.#holeBuffer)) {
      if (piece.bytes !== undefined && !isZero(piece.bytes)) await this.writeAt(piece.bytes.fill(0), piece.offset);
      yield ["cleared", piece.length];
    }
  }

  /** NFS and FUSE may report a lost write only at a close, and that must come before the old file is replaced. */
  #settle(flushes: boolean): void {
    const { kernel } = this.#options;
    if (flushes || (kernel === undefined && tuningOf(this.writer).flushesEarly !== true)) fs.fsyncSync(this.#fd);
    const errno = kernel?.closeDuplicate(this.#fd);
    if (errno !== undefined) throw kernelError(errno, "close");
  }

  #unlockReplaced(): void {
    this.#replacedLock?.[Symbol.dispose]();
  }

  /** Preallocates the part by which the disk has grown. */
  async #reserve(size: number): Promise<void> {
    const { preallocate } = this.#options;
    if (preallocate === "off" || size <= this.#reserved) return;
    this.#checkSpace(size);
    const isProbe = this.#reserved === 0;
    this.#reserved = size;
    if (preallocate === "full" || !this.#startsZeroed) return;
    const errno = ignoresFallocate(path.dirname(this.#finalPath)) ? "ENOSYS" : await this.#storage.allocate(size);
    if (errno === undefined) return;
    if (!isProbe || !isUnsupported(errno))
      throw toTargetError(kernelError(errno, "fallocate"), `preallocate ${size} bytes for`, this.name);
    const message = `fallocate is not supported for ${this.name}; preallocating by writing zeros`;
    this.warnings.add({ code: "TARGET_NOTE", message });
    this.#startsZeroed = false;
  }

  #checkSpace(size: number): void {
    const allocated = fs.fstatSync(this.#fd).blocks * 512;
    const { free } = filesystemAt(path.dirname(this.#finalPath));
    if (size - allocated <= free) return;
    throw new TargetError("TARGET_NO_SPACE", `${this.name} needs ${size} bytes, and its filesystem has ${free} left`, {
      remedy: {
        local: advise`Free up space, choose a target on a larger filesystem, or omit ${OPTION.preallocate}.`,
        job: "Free up space on the volume's filesystem, or unset PREALLOCATION.",
        pod: "Free up space on the volume's filesystem, or create the DataVolume without preallocation.",
      },
      context: { path: this.name, size, free },
    });
  }

  #adopt(): void {
    const { mode: given, owner, kernel } = this.#options;
    const mode = typeof given === "number" ? given : given(fs.fstatSync(this.#fd).gid);
    const file = { name: this.name, fd: this.#fd };
    const old = owner && { ...owner, mode, path: this.#finalPath };
    this.warnings.add(...(old === undefined ? setMode(file, mode) : keepAccess(file, old, kernel)));
  }

  /**
   * Renames the partial file over the old file. The old file is unlocked and closed first, because SMB cannot rename
   * over an open file: Linux would delete the old file, and the rename would still fail.
   */
  #replace(): void {
    this.#unlockReplaced();
    const replaces = fs.existsSync(osPath(this.#finalPath));
    try {
      fs.renameSync(osPath(this.#partial), osPath(this.#finalPath));
      this.#hasReplaced = replaces;
    } catch (cause) {
      if (!replaces || !fs.existsSync(osPath(this.#partial))) throw cause;
      this.#mayBeOnlyCopy = true;
      const { code, message, context } = toTargetError(cause, "replace", this.name);
      const remedy = `The new disk is complete and kept as ${this.#partial}. Rename it, or the next import to this target discards it.`;
      throw new TargetError(code, message, { remedy, context, cause });
    }
  }

  #link(): void {
    // Link instead of rename, which would replace a file created in the meantime.
    try {
      fs.linkSync(osPath(this.#partial), osPath(this.#finalPath));
    } catch (error) {
      if (errnoName(error) === "EEXIST") throw targetExists(this.name, error);
      // The filesystem has no hard links, so check for an existing file and rename.
      if (fs.existsSync(osPath(this.#finalPath))) throw targetExists(this.name, error);
      fs.renameSync(osPath(this.#partial), osPath(this.#finalPath));
      return;
    }
    fs.unlinkSync(osPath(this.#partial));
  }
}

function creating(size: number): string {
  return `create a disk of ${size} bytes in`;
}

export function targetExists(name: string, cause?: unknown): UsageError {
  return new UsageError(`${name} already exists`, {
    remedy: advise`Use ${OPTION.force} to replace it; its current contents are then lost.`,
    context: { path: name },
    cause,
  });
}
