/**
 * An NBD client. Several requests may be in flight, and replies may arrive in chunks and in any order.
 */
import { getSystemErrorMap } from "node:util";
import { asError, Interrupted, SourceError } from "../../errors.ts";
import { plainText } from "../../network/redact.ts";
import { handshake, type Export } from "./handshake.ts";
import {
  CMD_BLOCK_STATUS,
  CMD_DISC,
  CMD_READ,
  commandRequest,
  REPLY_FLAG_DONE,
  REPLY_TYPE_BLOCK_STATUS,
  REPLY_TYPE_ERROR,
  REPLY_TYPE_NONE,
  REPLY_TYPE_OFFSET_DATA,
  REPLY_TYPE_OFFSET_HOLE,
  SIMPLE_REPLY_MAGIC,
  STATE_ZERO,
  STRUCTURED_REPLY_MAGIC,
} from "./protocol.ts";
import type { NbdServer } from "./uri.ts";
import { Wire, type WireOptions, type WireTls } from "./wire.ts";

/** The status of one extent, which starts where the previous one ended. */
export interface BlockStatus {
  readonly length: number;
  readonly isZero: boolean;
}

export interface ConnectOptions extends WireOptions {
  readonly exportName?: string;
  /** Makes TLS mandatory. */
  readonly tls?: WireTls | undefined;
}

/** Returns a buffer of exactly that length, with any content. */
export type Allocate = (length: number) => Buffer;

/** An export that can be read, through one connection or several in turn. */
export type NbdExport = Pick<
  NbdClient,
  "size" | "blockSize" | "maxReadLength" | "name" | "read" | "blockStatus" | "close"
>;

const ESHUTDOWN = 108;

/** The limit on separate ranges in the reply to one read. It allows for 2 MiB sent as shuffled 512-byte sectors. */
const MAX_FRAGMENTS = 4096;

/** The size limit for a block status reply: a 4-byte context ID, and at most 2^20 extents of 8 bytes each. */
const MAX_STATUS_LENGTH = 4 + 8 * 2 ** 20;

/** The limit on extents kept from one block status reply, which bounds memory. The rest are requested again. */
const MAX_KEPT_EXTENTS = 65_536;

const MAX_ERROR_LENGTH = 4096 + 32;

interface ServerError {
  readonly number: number;
  /** The server's error message. Only structured replies have one, so it may be empty. */
  readonly text: string;
}

interface Pending {
  readonly offset: number;
  /** The bytes that a read request asks for; 0 for any other. */
  readonly length: number;
  readonly allocate: Allocate;
  bytes?: Buffer;
  /** The ranges of `bytes` that have been received. */
  readonly filled: { readonly start: number; end: number }[];
  readonly status: BlockStatus[];
  error: ServerError | undefined;
  readonly settle: (error: Error | undefined) => void;
}

export class NbdClient {
  readonly size: number;
  readonly blockSize: number;
  readonly maxReadLength: number;
  readonly #wire: Wire;
  readonly #export: Export;
  readonly #pending = new Map<number, Pending>();
  #cookie = 0;
  #isReceiving = false;
  #failure: Error | undefined;

  private constructor(wire: Wire, found: Export) {
    this.size = found.size;
    this.blockSize = found.blockSize;
    this.maxReadLength = found.maxReadLength;
    this.#wire = wire;
    this.#export = found;
  }

  /** @throws SourceError; Interrupted */
  static async connect(server: NbdServer, options: ConnectOptions): Promise<NbdClient> {
    const { signal, exportName = "", tls } = options;
    const wire = await Wire.connect(server, options);
    const stop = (): void => wire.close();
    signal.addEventListener("abort", stop, { once: true });
    try {
      return new NbdClient(wire, await handshake(wire, exportName, tls));
    } catch (error) {
      wire.close();
      throw error;
    } finally {
      signal.removeEventListener("abort", stop);
    }
  }

  get name(): string {
    return this.#wire.name;
  }

  /**
   * @param allocate is called when the first bytes arrive
   * @throws SourceError SOURCE_UNAVAILABLE with the server's error
   */
  async read(offset: number, length: number, allocate?: Allocate): Promise<Buffer> {
    if (length > this.maxReadLength || offset + length > this.size)
      throw new Error(`invalid read of ${length} bytes at ${offset}`);
    const reply = await this.#sendCommand(CMD_READ, offset, length, allocate);
    const { filled, error } = reply;
    if (error !== undefined) throw this.#refused("read", offset, error);
    if (filled.reduce((sum, { start, end }) => sum + end - start, 0) !== length)
      throw this.#wire.violation("read reply has the wrong length");
    return bytesOf(reply);
  }

  /**
   * The extents from `offset` on, which may cover more or less than `length`.
   * @returns undefined if the server does not support block status, or returns an error or no extents
   */
  async blockStatus(offset: number, length: number): Promise<readonly BlockStatus[] | undefined> {
    if (this.#export.allocation === undefined) return undefined;
    const { status, error } = await this.#sendCommand(CMD_BLOCK_STATUS, offset, length);
    return error !== undefined || status.length === 0 ? undefined : status;
  }

  close(): void {
    this.#failure ??= new Interrupted();
    this.#wire.close(commandRequest(CMD_DISC, 0, 0, 0));
  }

  async #sendCommand(
    command: number,
    offset: number,
    length: number,
    allocate: Allocate = (count) => Buffer.alloc(count),
  ): Promise<Pending> {
    if (this.#failure !== undefined) throw this.#failure;
    const cookie = ++this.#cookie;
    return await new Promise((resolve, reject) => {
      const settle = (error: Error | undefined): void => (error === undefined ? resolve(pending) : reject(error));
      const wanted = command === CMD_READ ? length : 0;
      const pending: Pending = { offset, length: wanted, allocate, filled: [], status: [], error: undefined, settle };
      this.#pending.set(cookie, pending);
      this.#wire.write(commandRequest(command, cookie, offset, length));
      if (!this.#isReceiving) void this.#receive();
    });
  }

  /** Receives replies while requests are pending. A connection or protocol error fails all pending requests. */
  async #receive(): Promise<void> {
    this.#isReceiving = true;
    try {
      while (this.#pending.size > 0) {
        const magic = (await this.#wire.read(4)).readUInt32BE(0);
        if (magic === STRUCTURED_REPLY_MAGIC && this.#export.isStructured) await this.#receiveChunk();
        else if (magic === SIMPLE_REPLY_MAGIC) await this.#receiveSimple();
        else throw this.#wire.violation("invalid reply magic");
      }
    } catch (error) {
      this.#failure ??= asError(error);
      for (const { settle } of this.#pending.values()) settle(this.#failure);
      this.#pending.clear();
      this.#wire.close();
    }
    this.#isReceiving = false;
  }

  async #receiveSimple(): Promise<void> {
    const head = await this.#wire.read(12);
    const pending = this.#waiting(head.readUInt32BE(8));
    const error = head.readUInt32BE(0);
    if (error !== 0) pending.error = { number: error, text: "" };
    else await this.#fill(pending, 0, pending.length);
    this.#finish(head.readUInt32BE(8));
  }

  async #receiveChunk(): Promise<void> {
    const head = await this.#wire.read(16);
    const [flags, type, cookie, length] = [
      head.readUInt16BE(0),
      head.readUInt16BE(2),
      head.readUInt32BE(8),
      head.readUInt32BE(12),
    ];
    const pending = this.#waiting(cookie);
    if (type >= REPLY_TYPE_ERROR) pending.error = await this.#readError(length);
    else if (type === REPLY_TYPE_OFFSET_DATA) await this.#readData(pending, length);
    else if (type === REPLY_TYPE_OFFSET_HOLE) await this.#readHole(pending, length);
    else if (type === REPLY_TYPE_BLOCK_STATUS) await this.#readStatus(pending, length);
    else if (type !== REPLY_TYPE_NONE || length > 0) throw this.#wire.violation(`unexpected reply type ${type}`);
    if ((flags & REPLY_FLAG_DONE) !== 0) this.#finish(cookie);
  }

  async #readError(length: number): Promise<ServerError> {
    if (length < 6 || length > MAX_ERROR_LENGTH) throw this.#wire.violation("invalid error chunk length");
    const chunk = await this.#wire.read(length);
    return { number: chunk.readUInt32BE(0), text: plainText(chunk.toString("utf8", 6, 6 + chunk.readUInt16BE(4))) };
  }

  async #readData(pending: Pending, length: number): Promise<void> {
    if (length < 8) throw this.#wire.violation("data chunk without an offset");
    await this.#fill(pending, await this.#readOffset(pending), length - 8);
  }

  async #readHole(pending: Pending, length: number): Promise<void> {
    if (length !== 12) throw this.#wire.violation("invalid hole chunk length");
    const start = await this.#readOffset(pending);
    const count = (await this.#wire.read(4)).readUInt32BE(0);
    if (start + count > pending.length) throw this.#wire.violation("hole outside the requested range");
    bytesOf(pending).fill(0, start, start + count);
    this.#markFilled(pending, start, start + count);
  }

  async #readStatus(pending: Pending, length: number): Promise<void> {
    if (length % 8 !== 4 || length > MAX_STATUS_LENGTH) throw this.#wire.violation("invalid block status length");
    const answer = await this.#wire.read(length);
    if (answer.readUInt32BE(0) !== this.#export.allocation) return;
    for (let at = 4; at < length && pending.status.length < MAX_KEPT_EXTENTS; at += 8) {
      const extent = { length: answer.readUInt32BE(at), isZero: (answer.readUInt32BE(at + 4) & STATE_ZERO) !== 0 };
      if (extent.length === 0) throw this.#wire.violation("zero-length extent");
      pending.status.push(extent);
    }
  }

  /** Converts a chunk's disk offset to an offset in the request's buffer. */
  async #readOffset(pending: Pending): Promise<number> {
    const start = (await this.#wire.read(8)).readBigUInt64BE(0) - BigInt(pending.offset);
    if (start < 0n || start > BigInt(pending.length)) throw this.#wire.violation("data outside the requested range");
    return Number(start);
  }

  async #fill(pending: Pending, start: number, count: number): Promise<void> {
    if (start + count > pending.length) throw this.#wire.violation("more data than requested");
    await this.#wire.readInto(bytesOf(pending).subarray(start, start + count));
    this.#markFilled(pending, start, start + count);
  }

  /**
   * Records a received range. Overlapping chunks are rejected, because they could add up to the right length while
   * leaving stale bytes in the buffer.
   */
  #markFilled({ filled }: Pending, start: number, end: number): void {
    if (filled.some((range) => range.start < end && start < range.end))
      throw this.#wire.violation("overlapping chunks");
    const last = filled.at(-1);
    if (last?.end === start) last.end = end;
    else if (filled.push({ start, end }) > MAX_FRAGMENTS) throw this.#wire.violation("too many chunks in a reply");
  }

  #waiting(cookie: number): Pending {
    const pending = this.#pending.get(cookie);
    if (pending === undefined) throw this.#wire.violation("reply to an unknown request");
    return pending;
  }

  #finish(cookie: number): void {
    const pending = this.#waiting(cookie);
    // The protocol requires the client to disconnect.
    if (pending.error?.number === ESHUTDOWN) throw new SourceError("SOURCE_TRUNCATED", `${this.name} is shutting down`);
    this.#pending.delete(cookie);
    pending.settle(undefined);
  }

  #refused(what: string, offset: number, { number: error, text }: ServerError): SourceError {
    // The protocol's error numbers are those of Linux.
    const message = `${this.#wire.name} cannot ${what} at ${offset}: error ${error} (${getSystemErrorMap().get(-error)?.[1] ?? "unknown"})`;
    return new SourceError("SOURCE_UNAVAILABLE", text === "" ? message : `${message}: ${text}`, {
      context: { offset, error },
    });
  }
}

function bytesOf(pending: Pending): Buffer {
  return (pending.bytes ??= pending.allocate(pending.length));
}
