/**
 * The calls on a file or device that may wait for its storage. They run on the target's writer thread.
 */
import fs from "node:fs";
import { MIB } from "../../formats/helpers/bytes.ts";
import { targetCall, toTargetError } from "../errors.ts";
import { loadKernel, type Errno, type Kernel } from "../system/kernel.ts";
import { Hosted } from "../system/threads/hosted.ts";
import type { Thread } from "../system/threads/thread.ts";
import { recheckMark } from "./device/ownership.ts";
import { PositionedWriter, type WriterSpec } from "./positioned-writer.ts";
import { piecesOf, type Range } from "./range-set.ts";
import { ZeroCommands } from "./zero-commands.ts";
import type { ZeroStep } from "./zero-ranges.ts";

interface StorageSpec {
  readonly writer: WriterSpec;
  readonly kernelCalls: boolean;
  /** Keep zeroed ranges allocated. */
  readonly preallocate: boolean;
}

/** The main thread's handle on `StorageCalls`. */
export class Storage extends Hosted<StorageCalls> {
  readonly write = this.queuedWrite("write");
  readonly zeroByCommand = this.method("zeroByCommand", ([start, end]) => end - start);
  readonly allocate = this.method("allocate", (size) => size);
  readonly setLength = this.method("setLength");
  readonly extend = this.method("extend");
  readonly recordLeftover = this.method("recordLeftover");
  readonly drain = this.method("drain");
  readonly flush = this.method("flush");
  readonly closeQueue = this.method("close");

  constructor(thread: Thread, writer: WriterSpec, kernel?: Kernel, preallocate = false) {
    const spec = { writer, kernelCalls: kernel !== undefined, preallocate };
    super(thread, "storage", spec, () => new StorageCalls(spec, kernel));
  }

  async *writeZeros(range: Range): AsyncGenerator<ZeroStep, void> {
    for (const [start, end] of piecesOf([range], MIB)) {
      await this.queue("zeroes", [start, end - start], end - start);
      yield ["written", end - start];
    }
  }
}

/** Every method throws TargetError. */
export class StorageCalls extends PositionedWriter {
  readonly #spec: WriterSpec;
  readonly #kernel: Kernel | undefined;
  readonly #commands: ZeroCommands;

  constructor({ writer, kernelCalls, preallocate }: StorageSpec, kernel = kernelCalls ? loadKernel() : undefined) {
    super(writer);
    const { fd, sectorSize, capacity = Infinity } = (this.#spec = writer);
    this.#kernel = kernel;
    this.#commands = new ZeroCommands({
      fd,
      sectorSize,
      capacity,
      preallocate,
      kernel,
      writeZeros: this.zeroes.bind(this),
    });
  }

  /** See `ZeroCommands.zero`. */
  zeroByCommand([start, end]: Range, mayAllocate = true): boolean {
    recheckMark(this.#spec.ownership);
    return targetCall(`zero ${end - start} bytes at ${start} of`, this.#spec.name, () =>
      this.#commands.zero(start, end - start, mayAllocate),
    );
  }

  allocate(size: number): Errno | undefined {
    return this.#kernel === undefined ? "ENOSYS" : this.#kernel.fallocate(this.#spec.fd, "allocate", 0, size);
  }

  /** @param doing see `toTargetError` */
  setLength(size: number, doing: string): void {
    this.#afterWrites(doing, (fd) => fs.ftruncateSync(fd, size));
  }

  /** Only saves space, so a refusal, as by a limit on file sizes, is ignored. */
  extend(size: number): void {
    try {
      fs.ftruncateSync(this.#spec.fd, size);
    } catch {
      // A write reports any error that matters.
    }
  }

  flush(): void {
    if (this.#spec.unflushedBytes !== undefined) return;
    this.#afterWrites("flush", this.#spec.temporary === undefined ? fs.fsyncSync : fs.fdatasyncSync);
  }

  #afterWrites(doing: string, action: (fd: number) => void): void {
    const { fd, name, temporary } = this.#spec;
    this.drain();
    try {
      action(fd);
    } catch (error) {
      throw toTargetError(error, doing, name, temporary?.remedy);
    }
  }
}
