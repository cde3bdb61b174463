/**
 * A stream from a pipe, socket or character device. Blocking reads run outside the main thread, so that signals are
 * still handled.
 */
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { Interrupted, SourceError } from "../errors.ts";

const MAX_WAIT_MS = 50;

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
    return this.#ended ? 0 : this.#readOrWait(into);
  }

  /** Abandons a pending read, which may never return. */
  close(): void {
    this.#ended = true;
    this.#isClosed = true;
    if (this.#giveUp === undefined) this.#release?.();
    else this.#giveUp();
  }

  /** The descriptor may be non-blocking: Node.js makes standard output so, which can be the same socket. */
  async #readOrWait(into: Uint8Array): Promise<number> {
    for (let waitMs = 1; ; waitMs = Math.min(2 * waitMs, MAX_WAIT_MS)) {
      const count = await this.#readOnce(into);
      if (count !== undefined) return count;
      await sleep(waitMs);
      if (this.#isClosed) throw new Interrupted();
    }
  }

  /** Undefined if there is no data yet. */
  #readOnce(into: Uint8Array): Promise<number | undefined> {
    return new Promise((resolve, reject) => {
      this.#giveUp = () => reject(new Interrupted());
      fs.read(this.#fd, into, 0, into.length, null, (error, count) => {
        this.#giveUp = undefined;
        if (this.#isClosed) this.#release?.();
        if (error?.code === "EAGAIN") return resolve(undefined);
        if (error !== null) {
          reject(new SourceError("SOURCE_UNAVAILABLE", `cannot read ${this.#name}`, { cause: error }));
          return;
        }
        if (count === 0) this.#ended = true;
        resolve(count);
      });
    });
  }
}
