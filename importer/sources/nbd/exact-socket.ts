/**
 * A connection that is read in exact lengths. That lets the kernel fill the reader's own buffer, with one wake-up and no copy.
 */
import type net from "node:net";
import { prematureClose } from "../../http/connection/buffered-socket.ts";
import { codeOf, SocketError } from "../../http/redact.ts";

/** Receives while no read is waiting, since Node.js asks for the next buffer in advance. */
const SPARE_LENGTH = 8 * 1024;

export class ExactSocket {
  /** For writing and closing only. */
  readonly socket: net.Socket;
  readonly #spare = new Uint8Array(SPARE_LENGTH);
  /** A part of the spare buffer. The socket is paused until it is taken. */
  #unread = this.#spare.subarray(0, 0);
  /** What the waiting read still lacks. */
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
    this.socket.on("error", (error) => this.#finish(new SocketError(error.message, codeOf(error))));
    this.socket.on("end", () => this.#finish(prematureClose()));
    this.socket.on("close", () => this.#finish(prematureClose()));
  }

  /**
   * One at a time.
   * @returns undefined if `into` is full already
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

  #take(bytes: Uint8Array<ArrayBuffer>): void {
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
