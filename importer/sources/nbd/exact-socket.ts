/**
 * A connection whose reads fill a buffer of an exact length. The kernel can then write into the reader's own buffer,
 * with one wake-up and no copy.
 */
import type net from "node:net";
import { prematureClose } from "../../http/connection/buffered-socket.ts";
import { codeOf, SocketError } from "../../network/redact.ts";

/**
 * The size of a spare buffer that receives data while no read is waiting. It is needed because Node.js asks for the
 * next receive buffer before the next read has supplied one.
 */
const SPARE_LENGTH = 8 * 1024;

const NOTHING = new Uint8Array(0);

export class ExactSocket {
  /** Use it only to write and to close. Received bytes must be read through this class. */
  readonly socket: net.Socket;
  readonly #spare = new Uint8Array(SPARE_LENGTH);
  /** The received bytes that no read has taken yet. The socket stays paused until they are taken. */
  #unread: Uint8Array = NOTHING;
  /** The memory of `#unread`, if Node.js has allocated it for those bytes alone. */
  #chunk: ArrayBuffer | undefined;
  /** The part of the pending read's buffer that is not filled yet. */
  #missing: Uint8Array = this.#unread;
  #waiting: PromiseWithResolvers<void> | undefined;
  #end: Error | undefined;

  /** @param onData called whenever bytes arrive */
  constructor(connect: (onread: net.OnReadOpts) => net.Socket, onData: () => void) {
    this.socket = connect({
      buffer: () => (this.#missing.length > 0 ? this.#missing : this.#spare),
      callback: (count, buffer) => {
        onData();
        if (buffer === this.#spare) this.#take(this.#spare.subarray(0, count));
        else this.#missing = this.#missing.subarray(count);
        if (this.#missing.length === 0) this.#waiting?.resolve();
        return this.#unread.length === 0;
      },
    });
    // For TLS on an existing connection, Node.js ignores `onread` and emits `data` events instead.
    this.socket.on("data", (chunk: Buffer<ArrayBuffer>) => {
      onData();
      if (chunk.length === chunk.buffer.byteLength) this.#chunk = chunk.buffer;
      this.#take(chunk);
      if (this.#missing.length === 0) this.#waiting?.resolve();
      if (this.#unread.length > 0) this.socket.pause();
    });
    this.socket.on("error", (error) => this.#finish(new SocketError(error.message, codeOf(error))));
    this.socket.on("end", () => this.#finish(prematureClose()));
    this.socket.on("close", () => this.#finish(prematureClose()));
  }

  /** How many bytes `fill` can deliver at once. */
  get buffered(): number {
    return this.#unread.length;
  }

  /**
   * Fills `into` completely. Only one call may be pending at a time.
   * @returns undefined if buffered bytes have filled `into` at once
   * @throws SocketError, after the bytes that came before it
   */
  fill(into: Uint8Array): Promise<void> | undefined {
    this.#missing = into;
    this.#take(this.#unread);
    if (this.#missing.length === 0) return undefined;
    if (this.#end !== undefined) throw this.#end;
    this.#waiting = Promise.withResolvers();
    this.socket.resume();
    return this.#waiting.promise;
  }

  #take(bytes: Uint8Array): void {
    const part = bytes.length > this.#missing.length ? bytes.subarray(0, this.#missing.length) : bytes;
    this.#missing.set(part);
    this.#missing = part.length < this.#missing.length ? this.#missing.subarray(part.length) : NOTHING;
    this.#unread = part.length < bytes.length ? bytes.subarray(part.length) : NOTHING;
    if (this.#unread.length > 0) return;
    // Detaching frees the memory at once. The garbage collector would let 64 MiB gather, and take longer than TLS.
    this.#chunk?.transfer(0);
    this.#chunk = undefined;
  }

  #finish(error: Error): void {
    this.#end ??= error;
    this.socket.destroy();
    this.#waiting?.reject(this.#end);
  }
}
