/**
 * A connection to an NBD server, with exact-length reads, an idle timeout and SourceErrors.
 */
import { once } from "node:events";
import net from "node:net";
import { readFully } from "../../../formats/byte-stream.ts";
import { Interrupted, SourceError } from "../../errors.ts";
import { BodyReader } from "../../http/response/body-reader.ts";
import type { Throttle } from "../../http/response/body-reader.ts";
import { BufferedSocket } from "../../http/connection/buffered-socket.ts";
import { CONNECT_OPTIONS } from "../../http/connection/local-lookup.ts";
import { codeOf, plainText } from "../../http/redact.ts";
import { StallWatch } from "../../http/timing/stall.ts";
import type { NbdServer } from "./uri.ts";

export interface WireOptions {
  /** The idle timeout. */
  readonly stallMs: number;
  readonly signal: AbortSignal;
  readonly throttle?: Throttle | undefined;
}

export class Wire {
  /** Safe to show. */
  readonly name: string;
  readonly #socket: net.Socket;
  readonly #reader: BodyReader;
  readonly #limitMs: number;
  #isClosed = false;

  private constructor(server: NbdServer, { stallMs, signal, throttle }: WireOptions) {
    this.name = `the NBD server at ${plainText("path" in server ? server.path : `${server.host} port ${server.port}`)}`;
    this.#limitMs = stallMs;
    const address = "path" in server ? server : { ...server, ...CONNECT_OPTIONS, noDelay: true };
    const buffered = new BufferedSocket((onread) => net.connect({ ...address, signal, onread }));
    this.#socket = buffered.socket;
    const watch = new StallWatch(stallMs, undefined);
    watch.signal.addEventListener("abort", () => buffered.close(), { once: true });
    this.#reader = new BodyReader(buffered, watch, throttle);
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
        remedy: { local: "Check that it is running: without --persistent, qemu-nbd exits after its first client." },
        context: { ...server, errno: codeOf(error) },
        cause: error,
      });
    }
    return wire;
  }

  /** The next `length` bytes. @throws SourceError SOURCE_UNAVAILABLE, SOURCE_TRUNCATED; Interrupted once it was closed */
  async read(length: number): Promise<Buffer> {
    const bytes = Buffer.alloc(length);
    await this.readInto(bytes);
    return bytes;
  }

  async readInto(bytes: Uint8Array): Promise<void> {
    try {
      if ((await readFully(this.#reader, bytes)) === bytes.length) return;
    } catch (error) {
      if (this.#reader.stalledMs !== undefined) {
        const message = `${this.name} timed out: no data for ${this.#limitMs / 1000} seconds`;
        throw new SourceError("SOURCE_UNAVAILABLE", message, {
          remedy: { local: "Check whether it has another client: without --shared, qemu-nbd serves one at a time." },
          context: { stalled: true },
        });
      }
      if (this.#isClosed) throw new Interrupted();
      throw new SourceError("SOURCE_TRUNCATED", `${this.name} closed the connection`, { cause: error });
    }
    if (this.#isClosed) throw new Interrupted();
    throw new SourceError("SOURCE_TRUNCATED", `${this.name} closed the connection`);
  }

  write(bytes: Uint8Array): void {
    if (!this.#isClosed) this.#socket.write(bytes);
  }

  /** The error for a protocol violation. */
  violation(what: string): SourceError {
    return new SourceError("SOURCE_UNAVAILABLE", `${this.name} violated the NBD protocol: ${what}`);
  }

  /** @param finalBytes sent before closing */
  close(finalBytes?: Uint8Array): void {
    if (this.#isClosed) return;
    if (finalBytes !== undefined) this.#socket.write(finalBytes);
    this.#isClosed = true;
    this.#socket.end();
    this.#reader.close();
  }
}
