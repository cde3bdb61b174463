/**
 * A connection to an NBD server, with exact-length reads and an idle timeout. Failures are thrown as SourceErrors.
 */
import { once } from "node:events";
import net from "node:net";
import type tls from "node:tls";
import { asError, Interrupted, SourceError } from "../../errors.ts";
import { tlsProblem } from "../../http/failure.ts";
import type { Throttle } from "../../http/response/body-reader.ts";
import { CONNECT_OPTIONS } from "../../network/local-lookup.ts";
import { codeOf, plainText, SocketError } from "../../network/redact.ts";
import { startTls } from "../../network/route.ts";
import { ExactSocket } from "./exact-socket.ts";
import type { NbdServer } from "./uri.ts";
import { unwrapAggregate } from "../../network/aggregate-error.ts";

export interface WireOptions {
  /** The idle timeout. */
  readonly stallMs: number;
  readonly signal: AbortSignal;
  readonly throttle?: Throttle | undefined;
}

/** `host` is the name that the server's certificate must have. */
export type WireTls = tls.ConnectionOptions & { readonly host: string };

export class Wire {
  /** Safe to show. */
  readonly name: string;
  #reader: ExactSocket;
  readonly #limitMs: number;
  readonly #throttle: Throttle | undefined;
  readonly #closing = new AbortController();
  /** The idle timer, which runs only while a read is waiting. */
  #stallTimer: NodeJS.Timeout | undefined;
  #stallCheck: NodeJS.Immediate | undefined;
  #hasStalled = false;
  readonly #onData = (): void => {
    this.#stallTimer?.refresh();
    clearImmediate(this.#stallCheck);
  };

  private constructor(server: NbdServer, { stallMs, signal, throttle }: WireOptions) {
    this.name = `the NBD server at ${plainText("path" in server ? server.path : `${server.host} port ${server.port}`)}`;
    this.#limitMs = stallMs;
    const address = "path" in server ? server : { ...server, ...CONNECT_OPTIONS, noDelay: true };
    this.#throttle = throttle;
    this.#reader = new ExactSocket((onread) => net.connect({ ...address, signal, onread }), this.#onData);
  }

  /** @throws SourceError SOURCE_UNAVAILABLE; Interrupted */
  static async connect(server: NbdServer, options: WireOptions): Promise<Wire> {
    const { stallMs, signal } = options;
    if (signal.aborted) throw new Interrupted();
    const wire = new Wire(server, options);
    using _ = setTimeout(() => wire.#socket.destroy(new Error("timed out")), stallMs);
    try {
      await once(wire.#socket, "connect");
    } catch (error) {
      if (signal.aborted) throw new Interrupted();
      const message = `cannot connect to ${wire.name}`;
      throw new SourceError("SOURCE_UNAVAILABLE", message, {
        context: { ...server, errno: codeOf(error) },
        cause: unwrapAggregate(asError(error)),
      });
    }
    return wire;
  }

  /**
   * Encrypts the connection. Any plain text that the server has sent ahead is dropped with the old reader.
   * @throws SourceError SOURCE_TLS, SOURCE_UNAVAILABLE; Interrupted
   */
  async startTls(options: WireTls): Promise<void> {
    const plain = this.#socket;
    this.#reader = new ExactSocket(() => startTls(plain, options), this.#onData);
    using _ = setTimeout(() => this.#socket.destroy(new Error("timed out")), this.#limitMs);
    try {
      await once(this.#socket, "secureConnect", { signal: this.#closing.signal });
    } catch (error) {
      if (this.#isClosed) throw new Interrupted();
      const message = `the TLS handshake with ${this.name} failed`;
      const problem = tlsProblem(new SocketError(asError(error).message, codeOf(error)));
      if (problem === undefined) throw new SourceError("SOURCE_UNAVAILABLE", message, { cause: asError(error) });
      throw new SourceError("SOURCE_TLS", `${message}: ${problem.reason}`, { remedy: problem.remedy });
    }
  }

  /**
   * Reads the next `length` bytes.
   * @throws SourceError SOURCE_UNAVAILABLE, SOURCE_TRUNCATED; Interrupted once the connection was closed with `close`
   */
  read(length: number): Buffer | Promise<Buffer> {
    // Node.js's pool is several times cheaper than a buffer for each header.
    const bytes = Buffer.allocUnsafe(length);
    return this.readInto(bytes)?.then(() => bytes) ?? bytes;
  }

  /** @returns undefined if the bytes had already arrived, as a reply's headers mostly have */
  readInto(bytes: Uint8Array): Promise<void> | undefined {
    const isAtHand = this.#throttle === undefined && bytes.length <= this.#reader.buffered;
    return isAtHand ? this.#reader.fill(bytes) : this.#receive(bytes);
  }

  async #receive(bytes: Uint8Array): Promise<void> {
    try {
      const step = this.#throttle?.pieceLength ?? bytes.length;
      for (let at = 0; at < bytes.length; at += step) {
        const piece = bytes.subarray(at, at + step);
        const filling = this.#reader.fill(piece);
        if (filling !== undefined) await this.#unlessStalled(filling);
        if (this.#throttle !== undefined) await this.#throttle.taken(piece.length, this.#closing.signal);
      }
    } catch (error) {
      if (this.#hasStalled) {
        const message = `${this.name} timed out: no data for ${this.#limitMs / 1000} seconds`;
        throw new SourceError("SOURCE_UNAVAILABLE", message, { context: { stalled: true } });
      }
      if (this.#isClosed) throw new Interrupted();
      const details = codeOf(error) === "ERR_STREAM_PREMATURE_CLOSE" ? {} : { cause: error };
      throw new SourceError("SOURCE_TRUNCATED", `${this.name} closed the connection`, details);
    }
  }

  write(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    const socket = this.#socket;
    // Requests that are made together share one system call and one TLS record.
    if (socket.writableCorked === 0) {
      socket.cork();
      queueMicrotask(() => socket.uncork());
    }
    socket.write(bytes);
  }

  /** The error for a protocol violation. */
  violation(what: string): SourceError {
    return new SourceError("SOURCE_UNAVAILABLE", `${this.name} violated the NBD protocol: ${what}`);
  }

  /** @param finalBytes sent before closing */
  close(finalBytes?: Uint8Array): void {
    if (this.#isClosed) return;
    if (finalBytes !== undefined) this.#socket.write(finalBytes);
    this.#closing.abort();
    this.#socket.end();
    this.#socket.destroy();
  }

  get #socket(): net.Socket {
    return this.#reader.socket;
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  #unlessStalled(filling: Promise<void>): Promise<void> {
    const giveUp = (): void => {
      this.#hasStalled = true;
      this.#socket.destroy();
    };
    // `setImmediate` lets the event loop poll the socket once more before giving up. Data may be waiting if this
    // process was suspended, or blocked while writing to its target.
    this.#stallTimer = setTimeout(() => (this.#stallCheck = setImmediate(giveUp)), this.#limitMs);
    return filling.finally(() => {
      clearTimeout(this.#stallTimer);
      this.#stallTimer = undefined;
    });
  }
}
