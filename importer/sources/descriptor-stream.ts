/**
 * A stream from a pipe, socket or character device. Blocking reads run outside the main thread, so that signals are
 * still handled.
 */
import fs from "node:fs";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { Interrupted, SourceError } from "../errors.ts";

export class DescriptorStream implements ByteStream {
  readonly #fd: number;
  readonly #name: string;
  readonly #release: (() => void) | undefined;
  #ended = false;
  #isClosed = false;
  #giveUp: (() => void) | undefined;

  /** @param release closes the descriptor; called after `close`, once no read is pending */
  constructor(fd: number, name: string, release?: () => void) {
    this.#release = release;
    this.#fd = fd;
    this.#name = name;
  }

  read(into: Uint8Array): Promise<number> | number {
    if (this.#ended) return 0;
    return new Promise((resolve, reject) => {
      this.#giveUp = () => reject(new Interrupted());
      fs.read(this.#fd, into, 0, into.length, null, (error, count) => {
        this.#giveUp = undefined;
        if (this.#isClosed) this.#release?.();
        if (error !== null) {
          reject(new SourceError("SOURCE_UNAVAILABLE", `cannot read ${this.#name}`, { cause: error }));
          return;
        }
        if (count === 0) this.#ended = true;
        resolve(count);
      });
    });
  }

  /** Abandons a pending read, which may never return. */
  close(): void {
    this.#ended = true;
    this.#isClosed = true;
    if (this.#giveUp === undefined) this.#release?.();
    else this.#giveUp();
  }
}
