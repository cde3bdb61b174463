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

export class ExactSocket {
  /** Use it only to write and to close. Received bytes must be read through this class. */
  readonly socket: net.Socket;
  readonly #spare = new Uint8Array(SPARE_LENGTH);
  /** The received bytes that no read has taken yet. The socket stays paused until they are taken. */
  #unread: Uint8Array = this.#spare.subarray(0, 0);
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
      this.#take(chunk);
      if (this.#missing.length === 0) this.#waiting?.resolve();
      if (this.#unread.length > 0) this.socket.pause();
    });
    this.socket.on("error", (error) => this.#finish(new SocketError(error.message, codeOf(error))));
    this.socket.on("end", () => this.#finish(prematureClose()));
    this.socket.on("close", () => this.#finish(prematureClose()));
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
    const part = bytes.subarray(0, this.#missing.length);
    this.#missing.set(part);
    this.#missing = this.#missing.subarray(part.length);
    this.#unread = bytes.subarray(part.length);
  }

  #finish(error: Error): void {
    this.#end ??= error;
    this.socket.destroy();
    this.#waiting?.reject(this.#end);
  }
}
