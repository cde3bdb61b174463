/**
 * Writes a format that is encoded in disk order, from the file's first byte to its last. In a pipe, a flat format is too.
 */
import type { Chunk, Encoder, FlatLayout } from "../../../formats/output/output-format.ts";
import type { DiskSummary, DiskWriter, FinishedFile } from "./disk-writer.ts";
import { finishedDisk } from "./structures.ts";

export class SequentialWriter implements DiskWriter {
  readonly #output: DiskWriter;
  readonly #encoder: Encoder;
  /** The size that the head is written for at first. */
  readonly #statedSize: number;
  #lastOffset = -1;
  /** Undefined until the head is written. */
  #length: number | undefined;

  constructor(output: DiskWriter, encoder: Encoder, size: number) {
    this.#output = output;
    this.#encoder = encoder;
    this.#statedSize = size;
  }

  async write(bytes: Uint8Array, offset: number): Promise<void> {
    if (offset <= this.#lastOffset) throw new Error(`the data at ${offset} is out of disk order`);
    this.#lastOffset = offset;
    await this.#append(() => this.#encoder.data(bytes, offset));
  }

  store(bytes: Uint8Array, offset: number): Promise<void> {
    return this.write(bytes, offset);
  }

  drain(): unknown {
    return this.#output.drain();
  }

  resize(): void {
    // `finish` gets the size.
  }

  async finish(disk: DiskSummary): Promise<FinishedFile> {
    const length = await this.#append(() => this.#encoder.tail(finishedDisk(disk)));
    if (disk.size !== this.#statedSize) {
      await this.drain();
      await this.#writeAt(this.#encoder.head(disk.size), 0);
    }
    await this.#output.resize(length);
    return { length, structures: [] };
  }

  flush(): unknown {
    return this.#output.flush();
  }

  [Symbol.dispose](): void {
    this.#output[Symbol.dispose]?.();
  }

  async #append(encode: () => Iterable<Chunk>): Promise<number> {
    this.#length ??= await this.#writeAt(this.#encoder.head(this.#statedSize), 0);
    return (this.#length = await this.#writeAt(encode(), this.#length));
  }

  /** @returns where the chunks end */
  async #writeAt(chunks: Iterable<Chunk>, start: number): Promise<number> {
    let at = start;
    for (const chunk of chunks) {
      if (typeof chunk !== "number") await this.#output.write(chunk, at);
      at += typeof chunk === "number" ? chunk : chunk.length;
    }
    return at;
  }
}

export function flatEncoder({ trailer }: FlatLayout): Encoder {
  let end = 0;
  return {
    head: () => [],
    data(bytes, offset) {
      const gap = offset - end;
      end = offset + bytes.length;
      return [gap, bytes];
    },
    tail: (disk) => [disk.size - end, trailer?.(disk) ?? 0],
  };
}
