/**
 * A connection that receives into one fixed ring buffer.
 *
 * Node.js's HTTP client instead allocates a new buffer for every 64 KiB. In a 1 GB import, garbage-collecting those
 * buffers took six times as much CPU as the import itself.
 */
import type net from "node:net";
import { copyBytes } from "../../../formats/helpers/bytes.ts";
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { watchCloseNotify } from "./close-notify.ts";
import { codeOf, SocketError } from "../../network/redact.ts";

/** The socket is paused while at least this many bytes are unread. */
const HIGH_WATER = 256 * 1024;
const READ_LENGTH = 256 * 1024;
/** The last term leaves room for the TLS records that a paused socket still delivers, about 80 KiB. */
const RING_LENGTH = HIGH_WATER + READ_LENGTH + 256 * 1024;

const LINE_FEED = 10;

export class BufferedSocket implements ByteStream {
  /** Use it only to write. Received bytes must be read through this class. */
  readonly socket: net.Socket;
  /** True if the TLS connection ended without a close_notify alert, so the peer may have meant to send more. */
  lacksCloseNotify = false;
  readonly #ring = Buffer.allocUnsafeSlow(RING_LENGTH);
  /** `#received` and `#taken` count bytes since the connection was opened. */
  #received = 0;
  #taken = 0;
  #isPaused = false;
  #end: { readonly error: Error | undefined } | undefined;
  #wake: (() => void) | undefined;
  /** The unfilled rest of the buffer of a read that has not returned. */
  #wanted: Uint8Array | undefined;

  constructor(connect: (onread: net.OnReadOpts) => net.Socket) {
    this.socket = connect({ buffer: () => this.#free(), callback: (count) => this.#add(count) });
    // For TLS inside a proxy's tunnel, Node.js ignores `onread` and emits `data` events instead.
    this.socket.on("data", (chunk: Buffer) => this.#copy(chunk));
    this.socket.on("error", (error) => this.#finish(new SocketError(error.message, codeOf(error))));
    watchCloseNotify(this.socket, () => (this.lacksCloseNotify = true));
    this.socket.on("end", () => this.#finish(undefined));
  }

  /** Whether the connection is open and has no unread bytes. */
  get isIdle(): boolean {
    return this.#end === undefined && this.#received === this.#taken;
  }

  /** @throws the socket's error, after the bytes that came before it */
  read(into: Uint8Array): number | Promise<number> {
    // A paused socket has more to deliver in the next turn of the event loop.
    const hasMore = this.#isPaused && this.#end === undefined;
    const count = this.#take(into);
    if (count === into.length || (count > 0 && !hasMore)) return count;
    if (this.#end?.error !== undefined) throw this.#end.error;
    if (this.#end !== undefined) return 0;
    this.#wanted = into.subarray(count);
    const woken = new Promise<void>((resolve) => (this.#wake = resolve));
    if (count > 0) this.#wakeReader();
    return woken.then(() => {
      const missing = this.#fillWanted();
      this.#wanted = undefined;
      return into.length - missing || this.read(into);
    });
  }

  /**
   * @returns the next line without its line break; undefined if the line, including the break, exceeds `maxLength`
   * @throws SocketError
   */
  async readLine(maxLength: number): Promise<string | undefined> {
    for (let line = ""; line.length < maxLength;) {
      const start = this.#taken % RING_LENGTH;
      const unread = this.#ring.subarray(
        start,
        start + Math.min(maxLength - line.length, this.#received - this.#taken),
      );
      // Read up to the line feed, or else all unread bytes. If there are none, ask for one byte, so that `read` waits
      // for more data.
      const part = Buffer.allocUnsafe(unread.indexOf(LINE_FEED) + 1 || unread.length || 1);
      if ((await this.read(part)) === 0) throw prematureClose();
      line += part.toString("latin1");
      if (line.endsWith("\n")) return line.slice(0, line.endsWith("\r\n") ? -2 : -1);
    }
    return undefined;
  }

  send(request: string): void {
    this.socket.ref();
    this.socket.write(request, "latin1");
  }

  /** Stops the idle socket from keeping the process alive, until the next request is sent. */
  park(): void {
    this.socket.unref();
  }

  close(): void {
    this.#taken = this.#received;
    this.#finish(prematureClose());
  }

  #free(): Uint8Array {
    const start = this.#received % RING_LENGTH;
    const room = RING_LENGTH - (this.#received - this.#taken);
    return this.#ring.subarray(start, start + Math.min(READ_LENGTH, room));
  }

  #copy(chunk: Buffer): void {
    for (let at = 0; at < chunk.length;) {
      const count = chunk.copy(this.#free(), 0, at);
      if (count === 0) throw new Error("the socket's buffer is full");
      at += count;
      if (!this.#add(count)) this.socket.pause();
    }
  }

  /** Records `count` received bytes. Returns false if the socket must pause, as Node.js's `onread` callback does. */
  #add(count: number): boolean {
    this.#received += count;
    if (this.#received - this.#taken >= HIGH_WATER) this.#fillWanted();
    this.#isPaused ||= this.#received - this.#taken >= HIGH_WATER;
    this.#wakeReader();
    return !this.#isPaused;
  }

  /** @returns how many bytes the waiting read still has room for */
  #fillWanted(): number {
    this.#wanted = this.#wanted?.subarray(this.#take(this.#wanted));
    return this.#wanted?.length ?? 0;
  }

  #take(into: Uint8Array): number {
    const count = Math.min(into.length, this.#received - this.#taken);
    for (let at = 0; at < count;) {
      const start = (this.#taken + at) % RING_LENGTH;
      const bytes = this.#ring.subarray(start, start + count - at);
      copyBytes(into, bytes, at);
      at += bytes.length;
    }
    this.#taken += count;
    if (this.#isPaused && this.#received - this.#taken < HIGH_WATER && this.#end === undefined) {
      this.#isPaused = false;
      this.socket.resume();
    }
    return count;
  }

  #finish(error: Error | undefined): void {
    this.#end ??= { error };
    this.socket.destroy();
    this.#wakeReader();
  }

  /**
   * Wakes the reader only after the event loop has read all available data. TLS delivers 16 KiB at a time, and waking
   * the reader for each record would run the whole chain of stream readers for only that much data.
   */
  #wakeReader(): void {
    if (this.#wake !== undefined) setImmediate(this.#wake);
    this.#wake = undefined;
  }
}

/** The error for a connection that closed too early. It has the same code as in Node.js's own HTTP client. */
export function prematureClose(): Error {
  return new SocketError("the connection was closed", "ERR_STREAM_PREMATURE_CLOSE");
}
