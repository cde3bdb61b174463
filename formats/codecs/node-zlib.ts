/**
 * Adapts node:zlib's streaming decoders to read into the caller's buffer and to report exactly where the data ends.
 *
 * Node's end event is unreliable for this: its streams end normally between members and frames, and in some versions
 * inside one. The caller does the framing; this only moves bytes, at most two chunks ahead.
 */
import zlib from "node:zlib";
import { copyBytes } from "../helpers/bytes.ts";
import { FormatError, REMEDY } from "../errors.ts";
import type { Inflater } from "./backends.ts";
import type { InputWindow } from "./input-window.ts";

const CHUNK_LENGTH = 128 * 1024; // output chunk size; larger chunks are no faster

/** Drives a node:zlib decoder with explicit writes and reads. */
export class NodePump {
  readonly #stream: zlib.InflateRaw | zlib.ZstdDecompress;
  #busy = false;
  #written = 0;
  #output: Uint8Array = new Uint8Array(0);
  #failure: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(stream: zlib.InflateRaw | zlib.ZstdDecompress) {
    this.#stream = stream;
    stream.on("readable", () => this.#notify());
    stream.on("end", () => {
      this.#busy = false;
      this.#notify();
    });
    stream.on("error", (error) => {
      this.#failure = error;
      this.#notify();
    });
    stream.on("close", () => {
      if (this.#busy) this.#failure ??= new Error("the decoder was closed");
      this.#notify();
    });
  }

  /** True until the decoder has processed the last write. Do not write while it is busy. */
  get busy(): boolean {
    return this.#busy;
  }

  /** True once the decoder has left input unconsumed, which means that the data has ended. Do not write after that. */
  get ended(): boolean {
    return !this.#busy && this.consumed < this.#written;
  }

  /** How many of the bytes written so far the decoder has taken. */
  get consumed(): number {
    return this.#stream.bytesWritten;
  }

  /** @param bytes are not copied and must stay unchanged while `busy` is true */
  write(bytes: Uint8Array): void {
    this.#busy = true;
    this.#written += bytes.length;
    this.#stream.write(bytes, () => {
      this.#busy = false;
      this.#notify();
    });
  }

  /**
   * @returns decoded bytes, or 0 once all input is consumed and all of its output read
   * @throws node:zlib's error, unchanged
   */
  read(into: Uint8Array): number | Promise<number> {
    for (;;) {
      if (this.#output.length > 0) {
        const count = Math.min(this.#output.length, into.length);
        copyBytes(into, this.#output.subarray(0, count));
        this.#output = this.#output.subarray(count);
        return count;
      }
      if (this.#failure !== undefined) throw this.#failure;
      const chunk = this.#stream.read() as Uint8Array | null;
      if (chunk !== null) this.#output = chunk;
      else if (!this.#busy) return 0;
      else return this.#wait().then(() => this.read(into));
    }
  }

  close(): void {
    this.#output = new Uint8Array(0);
    this.#stream.destroy();
  }

  #wait(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  #notify(): void {
    this.#wake?.();
    this.#wake = undefined;
  }
}

/** Raw deflate through node:zlib. */
export class NodeInflater implements Inflater {
  done = false;
  readonly crc = undefined;
  #pump: NodePump | undefined;
  #lent = 0; // bytes of the window that the pump is still processing
  #taken = 0;

  begin(): void {
    // A Node zlib stream cannot be reused after its data ends, so each member needs a new one.
    this.#pump?.close();
    this.#pump = new NodePump(zlib.createInflateRaw({ chunkSize: CHUNK_LENGTH }));
    this.done = false;
    this.#lent = 0;
    this.#taken = 0;
  }

  run(window: InputWindow, into: Uint8Array): number | Promise<number> {
    const pump = this.#pump as NodePump;
    if (this.#lent === 0 && window.length > 0) {
      this.#lent = window.length;
      pump.write(window.bytes());
    }
    try {
      const produced = pump.read(into);
      if (typeof produced === "number") return this.#settle(pump, window, produced);
      return produced.then((later) => this.#settle(pump, window, later), rethrowCorrupt);
    } catch (error) {
      return rethrowCorrupt(error);
    }
  }

  close(): void {
    this.#pump?.close();
  }

  /** Consumes input only after the pump has processed it, because consuming lets the window move those bytes. */
  #settle(pump: NodePump, window: InputWindow, produced: number): number {
    if (produced > 0) return produced;
    window.consume(pump.consumed - this.#taken);
    this.#taken = pump.consumed;
    this.#lent = 0;
    this.done = pump.ended;
    return 0;
  }
}

function rethrowCorrupt(cause: unknown): never {
  throw new FormatError("FORMAT_CORRUPT", "the deflate data cannot be decompressed", { remedy: REMEDY.corrupt, cause });
}

/** Creates a zstd decoder for consecutive frames. No write may span two frames. */
export function createZstdPump(): NodePump {
  return new NodePump(
    zlib.createZstdDecompress({
      chunkSize: CHUNK_LENGTH,
      // The window size was already checked against the caller's limit; Node's default limit is 128 MiB.
      params: { [zlib.constants.ZSTD_d_windowLogMax]: 31 },
    }),
  );
}
