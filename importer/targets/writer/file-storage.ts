/**
 * The storage of an open file. Writes go through the page cache with write-behind, or through a queue of direct writes.
 */
import fs from "node:fs";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { orUndefined } from "../../../formats/helpers/or-undefined.ts";
import { TargetError } from "../../errors.ts";
import { loadKernel, type Errno, type Kernel } from "../../system/kernel.ts";
import type { Range } from "../range-set.ts";
import type { Origin, Storage } from "./disk-writer.ts";
import { openReflink, type Reflink } from "./reflink.ts";
import { storageCall, SectorWriter, writeZeros, type SectorSpec } from "./sector-writer.ts";
import { WriteBehind } from "./write-behind.ts";
import { WriteQueue } from "./write-queue.ts";
import { ZeroCommands } from "./zero-commands.ts";

export interface FileSpec extends SectorSpec {
  readonly kind: "file";
  /** If false, it only writes and truncates. */
  readonly kernelCalls: boolean;
  /** Set for a file that is never flushed: the bytes to write before write-behind starts. May be Infinity. */
  readonly unflushedBytes?: number | undefined;
  /** Allocate the space of each long write first. See `Tuning`. */
  readonly allocatesFirst?: boolean;
  /** It will be read back soon, and is then removed. */
  readonly isTemporary?: boolean;
  /** A size that cannot grow, and whether zeroed ranges are to stay allocated. */
  readonly capacity?: number;
  readonly preallocate?: boolean;
}

/** Allocating for shorter writes would fragment the file. */
const MIN_ALLOCATED_WRITE = MIB;

export class FileStorage implements Storage {
  readonly #spec: Omit<FileSpec, "kind">;
  readonly #kernel: Kernel | undefined;
  readonly #queue: WriteQueue | undefined;
  readonly #writeBehind: WriteBehind | undefined;
  readonly #sectors: SectorWriter;
  readonly #commands: ZeroCommands;
  #reflink: Reflink | undefined;
  #allocatesFirst: boolean;

  constructor(spec: Omit<FileSpec, "kind">, kernel = spec.kernelCalls ? loadKernel() : undefined) {
    const { fd, direct, unflushedBytes, sectorSize, capacity = Infinity, preallocate = false } = (this.#spec = spec);
    this.#kernel = kernel;
    this.#queue = direct ? WriteQueue.open(fd, kernel) : undefined;
    this.#writeBehind =
      direct || unflushedBytes === Infinity ? undefined : new WriteBehind(fd, kernel, spec.isTemporary, unflushedBytes);
    this.#sectors = new SectorWriter(spec, this.#queue);
    const edges = writeZeros.bind(undefined, this);
    this.#commands = new ZeroCommands({ fd, sectorSize, capacity, preallocate, kernel, writeZeros: edges });
    this.#allocatesFirst = spec.allocatesFirst === true;
  }

  write(bytes: Uint8Array, offset: number, origin?: Origin): boolean {
    const { length } = bytes;
    this.checkFits(offset, length);
    if (origin && (this.#reflink ??= openReflink(this.#spec, this.#kernel))(origin, offset, length)) return true;
    // A failure only ends these calls: the write reports any error that matters.
    if (this.#allocatesFirst && length >= MIN_ALLOCATED_WRITE)
      this.#allocatesFirst = this.#kernel?.fallocate(this.#spec.fd, "keep-size", offset, length) === undefined;
    this.#sectors.write(bytes, offset);
    storageCall(this.#spec, `write ${length} bytes at ${offset} to`, () => this.#writeBehind?.wrote(offset, length));
    return false;
  }

  zero([start, end]: Range, mayAllocate: boolean): boolean {
    const doing = `zero ${end - start} bytes at ${start} of`;
    return storageCall(this.#spec, doing, () => this.#commands.zero(start, end - start, mayAllocate));
  }

  read<Bytes extends Uint8Array>(into: Bytes, offset: number): Bytes {
    this.drain();
    return into.fill(
      0,
      storageCall(this.#spec, `read at ${offset} from`, () => this.#sectors.read(into, offset)),
    );
  }

  drain(): void {
    storageCall(this.#spec, "write to", () => this.#queue?.drain());
  }

  allocate(size: number): Errno | undefined {
    return this.#kernel === undefined ? "ENOSYS" : this.#kernel.fallocate(this.#spec.fd, "allocate", 0, size);
  }

  /** Only saves space, so a refusal, as by a limit on file sizes, is ignored. A write reports any error that matters. */
  extend(size: number): void {
    orUndefined(() => fs.ftruncateSync(this.#spec.fd, size));
  }

  resize(size: number): void {
    this.drain();
    storageCall(this.#spec, this.#spec.isTemporary ? "resize" : creating(size), () =>
      fs.ftruncateSync(this.#spec.fd, size),
    );
  }

  flush(): void {
    const { fd, unflushedBytes, isTemporary } = this.#spec;
    this.drain();
    if (unflushedBytes === undefined)
      storageCall(this.#spec, "flush", () => (isTemporary ? fs.fdatasyncSync : fs.fsyncSync)(fd));
  }

  [Symbol.dispose](): void {
    this.#queue?.close();
  }

  protected checkFits(offset: number, length: number): void {
    const { name, capacity = Infinity } = this.#spec;
    if (offset + length <= capacity) return;
    throw new TargetError("TARGET_TOO_SMALL", `the disk does not fit on ${name} (${capacity} bytes)`, {
      context: { capacity, offset, length },
    });
  }
}

export function creating(size: number): string {
  return `create a disk of ${size} bytes in`;
}
