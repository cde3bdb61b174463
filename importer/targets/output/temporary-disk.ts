/**
 * A sparse raw disk in a temporary file, where data waits until it can be encoded in disk order.
 */
import type { RandomAccess } from "../../io/random-access.ts";
import { loadKernel } from "../../system/kernel.ts";
import type { Thread } from "../../system/threads/thread.ts";
import type { WriterSpec } from "../positioned-writer.ts";
import type { Range } from "../range-set.ts";
import { Storage } from "../storage-calls.ts";
import { TemporaryFile } from "../temporary-file.ts";
import type { ZeroStep } from "../zero-ranges.ts";

/** Every method but `close` throws TargetError. */
export class TemporaryDisk {
  readonly writer: WriterSpec;
  /** Set by `resize`. */
  file: RandomAccess | undefined;
  readonly #temporary: TemporaryFile;
  readonly #storage: Storage;

  constructor(folder: string, thread: Thread) {
    this.#temporary = new TemporaryFile(folder, thread);
    this.writer = this.#temporary.writer;
    this.#storage = new Storage(thread, this.writer, loadKernel());
  }

  writeAt(bytes: Uint8Array, offset: number): Promise<void> {
    return this.#storage.write(bytes, offset);
  }

  async *clear(ranges: readonly Range[]): AsyncGenerator<ZeroStep> {
    for (const range of ranges) {
      if (await this.#storage.zeroByCommand(range, false)) yield ["cleared", range[1] - range[0]];
      else yield* this.#storage.writeZeros(range);
    }
  }

  drain(): Promise<void> {
    return this.#storage.drain();
  }

  /** Also syncs the file, which may then be read. */
  async resize(size: number): Promise<void> {
    await this.drain();
    this.file = await this.#temporary.finish(size, this.writer.name);
  }

  readAt(into: Uint8Array, offset: number): number {
    return this.#temporary.readAt(into, offset);
  }

  nextData(offset: number): number {
    const next = loadKernel()?.seek(this.writer.fd, "data", offset);
    if (next === "ENXIO") return Infinity;
    return typeof next === "number" ? next : offset;
  }

  close(): void {
    void this.#storage.close();
    this.#temporary.close();
  }
}
