/**
 * The connections of one download. The import depends on the main connection; the extra connections are optional.
 *
 * The main connection starts with the first GET, which requests the whole file. It serves reads just ahead of its
 * position, and otherwise stays open as a fallback. Any failure of an extra connection lowers the connection limit for
 * a while. If no extra connection is allowed, the main connection skips forward to the wanted bytes. It is closed only
 * to read bytes that it has already passed.
 */
import { amended } from "../../formats/errors.ts";
import { readFully, type ByteStream } from "../../formats/helpers/byte-stream.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { Interrupted, SourceError } from "../errors.ts";
import { endOf, type Span } from "../io/pieces.ts";
import { ChangeSignal } from "../system/change-signal.ts";
import { ConnectionLimit } from "./connection-limit.ts";
import { RateMeter } from "./rate-meter.ts";
import type { RemoteFile } from "./remote-file.ts";
import { ResponseCursor, type NextRead } from "./response-cursor.ts";
import { ResumingReader } from "./resuming-reader.ts";

/**
 * An idle main connection is replaced with a new request after this time, because servers eventually close a response
 * that is not being read. Reconnecting only after that could be too late: a signed URL may have expired.
 */
const MAX_RESERVE_MS = 15_000;

/**
 * The main connection reaches a later offset by discarding bytes, this many at a time. Between steps, the read can
 * switch to an extra connection if one is allowed again.
 */
const SKIP_LENGTH = 4 * MIB;
const MAX_GAP_IF_REFUSED = 8 * MIB;

export type Fill = (into: Uint8Array, offset: number, next?: NextRead) => Promise<void>;

interface Connection {
  readonly reader: ResumingReader;
  readonly cursor: ResponseCursor;
  readonly openedMs: number;
}

/** A contiguous range of the file that is being read, and the extra connection that serves it, if any. */
interface Run {
  readonly end: number;
  extra?: Connection | undefined;
}

export class Connections {
  readonly meter = new RateMeter();
  /** If true, the initial request for the whole file stays open: a read that could succeed only by closing it fails. */
  keepsFirstGet = false;
  readonly #file: RemoteFile;
  readonly #size: number;
  readonly #limit: ConnectionLimit;
  readonly #changed = new ChangeSignal();
  readonly #extras = new Set<ResumingReader>();
  /**
   * The active runs, oldest first. Only the oldest may use the main connection, so that this connection never skips
   * bytes that another run still needs.
   */
  readonly #runs = new Set<Run>();
  #main: Connection;
  /** A temporary connection for one out-of-order read, which is opened while the main connection is disconnected. */
  #substitute: ResumingReader | undefined;
  #mainQueue: Promise<unknown> = Promise.resolve();
  #mainUsedMs: number;
  #hasClosedFirstGet = false;
  #isClosed = false;

  /**
   * @param first the reader of the initial request for the whole file, which becomes the main connection
   * @param body the bytes of `first` from the start of the file
   * @param file the file that later connections read from
   */
  constructor(
    first: ResumingReader,
    body: ByteStream,
    size: number,
    file = first.file,
    limit = new ConnectionLimit(file.client.clock),
  ) {
    this.#file = file;
    this.#size = size;
    this.#limit = limit;
    this.#mainUsedMs = this.#nowMs;
    const cursor = new ResponseCursor(body, { offset: 0, length: size }, this.meter);
    this.#main = { reader: first, cursor, openedMs: this.#nowMs };
  }

  get maxExtras(): number {
    return (this.#file.client.options.maxConnections ?? Infinity) - 1;
  }

  /**
   * Calls `use` with a function that reads parts of `span` in ascending order. `use` must not wait for a later
   * `readRun` call, because that call may itself be waiting for this one to end.
   */
  async readRun(span: Span, use: (fill: Fill) => Promise<void>): Promise<void> {
    const run: Run = { end: endOf(span) };
    this.#runs.add(run);
    try {
      await use((into, offset, next) => this.meter.whileReading(() => this.#fill(run, into, offset, next)));
    } finally {
      this.#runs.delete(run);
      this.#release(run);
    }
  }

  /** Whether the span is at or shortly after the main connection's position, so that it needs no new request. */
  isAt(span: Span): boolean {
    return this.#main.cursor.covers(span);
  }

  /**
   * Reads bytes out of order, such as a table.
   * @param isOptional if no extra connection is available, fail instead of interrupting the main connection
   * @throws SourceError, Interrupted
   */
  async readAt(into: Uint8Array, offset: number, isOptional = false): Promise<void> {
    for (;;) {
      const run: Run = { end: offset + into.length };
      if (this.#takesExtra(run, offset)) {
        if (await this.#onExtra(run, ({ reader }) => readFully(reader, into))) return this.#release(run);
      } else if (this.#extras.size > 0) await this.#changed.next();
      else if ((isOptional || this.keepsFirstGet) && this.#limit.refusal !== undefined) throw this.#limit.refusal;
      else if (isOptional || this.keepsFirstGet)
        throw new SourceError("SOURCE_UNAVAILABLE", "only one connection is allowed");
      else return await this.#onMain(() => this.#readInstead(into, offset));
    }
  }

  /** Opens a trial connection, and closes it after `use`. @returns the error if the server refused the connection */
  async probe(span: Span, use: (body: ByteStream) => Promise<void>): Promise<SourceError | undefined> {
    const run: Run = { end: endOf(span) };
    const isServed =
      this.#takesExtra(run, span.offset) &&
      (await this.#onExtra(run, ({ reader }) => reader.connect().then(() => use(reader))));
    this.#release(run);
    return isServed ? undefined : this.#limit.refusal;
  }

  /** Replaces the main connection with a request from `offset`, once all runs have ended. @throws Interrupted */
  async moveTo(offset: number): Promise<void> {
    while (this.#runs.size > 0) await this.#changed.next();
    await this.#onMain(() => Promise.resolve(this.#replaceMain(offset)));
  }

  close(): void {
    this.#isClosed = true;
    for (const reader of [this.#main.reader, this.#substitute, ...this.#extras]) reader?.close();
    this.#changed.notify();
  }

  get #nowMs(): number {
    return this.#limit.nowMs;
  }

  async #fill(run: Run, into: Uint8Array, offset: number, next: NextRead | undefined): Promise<void> {
    const piece = { offset, length: into.length };
    const fill = ({ cursor }: Connection): Promise<void> => cursor.fill(into, offset, next);
    while (into.length > 0) {
      const isOldest = this.#runs.values().next().value === run;
      if (isOldest && this.#main.cursor.covers(piece)) {
        if (run.extra !== undefined) this.#release(run);
        return await this.#onMain(() => fill(this.#main));
      }
      if (isOldest && this.#limit.allowed > 0 && this.#nowMs - this.#mainUsedMs > MAX_RESERVE_MS)
        await this.#renewMain(offset);
      else if (run.extra !== undefined || this.#takesExtra(run, offset)) {
        if (await this.#onExtra(run, fill)) return;
      } else if (isOldest && this.#extras.size === 0) await this.#onMain(() => this.#moveMain(piece));
      else await this.#changed.next();
    }
  }

  #open(start: number, end: number): Connection {
    if (this.#isClosed) throw new Interrupted();
    const reader = new ResumingReader(this.#file, start, end);
    const cursor = new ResponseCursor(reader, { offset: start, length: end - start }, this.meter);
    return { reader, cursor, openedMs: this.#nowMs };
  }

  /** Opens an extra connection for `run`. @returns false if the connection limit does not allow it */
  #takesExtra(run: Run, offset: number): boolean {
    if (this.#extras.size >= Math.min(this.#limit.allowed, this.maxExtras)) return false;
    run.extra = this.#open(offset, run.end);
    run.extra.reader.isOptional = true;
    run.extra.reader.onResponse = () => {
      this.#limit.noteServed([...this.#extras].filter(({ isConnected }) => isConnected).length);
      this.#changed.notify();
    };
    this.#extras.add(run.extra.reader);
    return true;
  }

  /**
   * Runs `work` on the run's extra connection.
   * @returns false if that connection failed; it is then closed, and the connection limit is lowered
   */
  async #onExtra(run: Run, work: (extra: Connection) => Promise<unknown>): Promise<boolean> {
    const extra = run.extra as Connection;
    try {
      await work(extra);
      return true;
    } catch (error) {
      this.#release(run);
      if (!(error instanceof SourceError)) throw error;
      this.#limit.noteFailure(error, this.#extras.size, extra.openedMs);
      return false;
    }
  }

  #release(run: Run): void {
    if (run.extra !== undefined) this.#extras.delete(run.extra.reader);
    run.extra?.reader.close();
    run.extra = undefined;
    this.#changed.notify();
  }

  /**
   * Serializes work on the main connection. Once the initial request for the whole file has been closed, this
   * connection depends on range requests. Its errors are then marked `ranges: "unusable"`, so that the import restarts
   * without them, unless the server has asked to be left alone.
   */
  async #onMain(work: () => Promise<void>): Promise<void> {
    const done = this.#mainQueue.then(work);
    this.#mainQueue = done.catch(() => undefined);
    try {
      await done;
      this.#mainUsedMs = this.#nowMs;
    } catch (error) {
      if (!this.#hasClosedFirstGet || !(error instanceof SourceError) || error.context.retryAt !== undefined)
        throw error;
      throw amended(error, { context: { ranges: "unusable" } });
    }
  }

  /**
   * Replaces the idle main connection with a request from `offset`. The old response is closed only once the new
   * response has begun.
   */
  async #renewMain(offset: number): Promise<void> {
    this.#mainUsedMs = this.#nowMs;
    const run: Run = { end: this.#size };
    if (!this.#takesExtra(run, offset) || !(await this.#onExtra(run, ({ reader }) => reader.connect()))) return;
    const renewed = run.extra as Connection;
    renewed.reader.isOptional = false;
    this.#extras.delete(renewed.reader);
    this.#main.reader.close();
    this.#main = renewed;
  }

  /**
   * Moves the main connection towards `piece`, by skipping bytes or with a new request. A new request extends to the
   * end of the file, so that it can serve later pieces too while the server refuses extra connections.
   */
  async #moveMain(piece: Span): Promise<void> {
    const { reader, cursor } = this.#main;
    // If the server refuses extra connections with a transient error, it may just allow one connection at a time.
    // Closing the main connection and requesting a later offset is then faster than discarding a long gap. This is done
    // only if the main connection has been reopened before, which shows that reopening works.
    const isReplaceable = this.#hasClosedFirstGet && this.#limit.refusal?.context.transient === true;
    if (reader.isConnected && cursor.covers(piece, isReplaceable ? MAX_GAP_IF_REFUSED : Infinity))
      return await cursor.skip(piece.offset, SKIP_LENGTH);
    this.#replaceMain(piece.offset);
  }

  #replaceMain(offset: number): void {
    this.#hasClosedFirstGet = true;
    this.#main.reader.close();
    this.#main = this.#open(offset, this.#size);
  }

  /** Disconnects the main connection and reads with a new request, because the server may allow only one connection. */
  async #readInstead(into: Uint8Array, offset: number): Promise<void> {
    this.#hasClosedFirstGet = true;
    this.#main.reader.disconnect();
    this.#substitute = this.#open(offset, offset + into.length).reader;
    await readFully(this.#substitute, into);
  }
}
