/**
 * Downloads pieces of a remote file in long responses.
 *
 * With one connection a response serves all pieces that lie close together, and the first GET is the first such response. With
 * several, each fetches one segment of consecutive pieces at a time.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { MIB } from "../../formats/bytes.ts";
import { asError, Interrupted } from "../errors.ts";
import { tuneConnections } from "./connection-tuner.ts";
import type { RateSample, TunedDownload } from "./connection-tuner.ts";
import { RateMeter } from "./rate-meter.ts";
import { endOf, GapBudget, ResponseCursor } from "./response-cursor.ts";
import type { Span } from "./response-cursor.ts";

/** Pieces that are planned at once. */
const MAX_PLANNED = 1024;

const MIN_SEGMENT = 2 * MIB;

/** The most that a probe downloads in vain, and the least that has to be left to be worth one. */
const PROBE_LENGTH = 4 * MIB;

/** Bodies continue after a cut, and throw SourceError if they cannot. */
export interface RangeServer {
  readonly size: number;
  /** A body that may stay open for long. */
  open(span: Span): ByteStream;
  /** One of several at once, as far as the server allows. `use` must not wait for another range. */
  withRange(span: Span, use: (body: ByteStream) => Promise<void>): Promise<void>;
  /** A single attempt. */
  tryRange(span: Span): Promise<ByteStream>;
}

export interface PieceSink<P extends Span> {
  /** Bytes that all connections together may have requested. */
  readonly window: number;
  /** Whether all pieces up to this one can be taken without waiting for an earlier one. */
  admits(piece: P): boolean;
  /** Resolves when `admits` may have changed. */
  progress(): Promise<unknown>;
  /** Calls `fill` once, with a buffer of the piece's length. Pieces come in any order. */
  take(piece: P, fill: (into: Uint8Array) => Promise<void>): Promise<void>;
}

export class Downloader implements TunedDownload {
  connections = 1;
  readonly #server: RangeServer;
  readonly #meter = new RateMeter();
  readonly #closing = new AbortController();
  /** The single connection's response, between two pieces. */
  #idleCursor: ResponseCursor | undefined;
  readonly #busyCursors = new Set<ResponseCursor>();
  /** The end of the last piece that was requested. */
  #position = 0;
  #isTuned = false;

  constructor(server: RangeServer) {
    this.#server = server;
  }

  get size(): number {
    return this.#server.size;
  }

  get waitedMs(): number {
    return this.#meter.readingMs;
  }

  /** Takes over the body of the first GET, from its first byte. */
  adopt(body: ByteStream): void {
    this.#idleCursor = new ResponseCursor(body, { offset: 0, length: this.#server.size }, this.#meter);
  }

  /**
   * One call at a time; after a failure the file must be closed.
   * @param pieces mostly ascending, within the file
   * @throws SourceError, Interrupted, or what the sink does
   */
  async download<P extends Span>(pieces: Iterator<P>, sink: PieceSink<P>): Promise<void> {
    // It ends by rejecting when the file is closed.
    if (!this.#isTuned) tuneConnections(this).catch(() => undefined);
    this.#isTuned = true;
    const active = new Set<Promise<unknown>>();
    let failure: Error | undefined;
    const wait = async (...others: Promise<unknown>[]): Promise<void> => {
      if (failure === undefined) await Promise.race([...active, ...others]);
      if (failure !== undefined) throw failure;
    };
    for (let queue = take(pieces); queue.length > 0; queue = queue.length > 0 ? queue : take(pieces)) {
      if (failure !== undefined || this.#closing.signal.aborted) throw failure ?? new Interrupted();
      const count = this.connections === 1 ? 1 : runLength(queue, this.#segmentLength(queue, sink));
      if (active.size >= this.connections) await wait();
      else if (!sink.admits(queue[count - 1] as P)) await wait(sink.progress());
      else {
        const fetching = this.#fetch(queue, count, sink)
          .catch((error: unknown) => (failure ??= asError(error)))
          .finally(() => active.delete(fetching));
        active.add(fetching);
      }
    }
    while (active.size > 0) await wait();
    if (failure !== undefined) throw failure;
  }

  sample(ms: number): Promise<RateSample> {
    return this.#meter.during(this.#sleep(ms));
  }

  async probe(ms: number): Promise<number> {
    const offset = this.#server.size - PROBE_LENGTH;
    if (offset - this.#position < PROBE_LENGTH) return 0;
    const span = { offset, length: PROBE_LENGTH };
    const body = await this.#server.tryRange(span).catch(() => undefined);
    if (body === undefined) return 0;
    try {
      const ended = Promise.race([this.#discard(body), this.#sleep(ms)]);
      return (await this.#meter.during(ended)).bytesPerMs;
    } catch {
      return 0;
    } finally {
      await body.close();
    }
  }

  close(): void {
    this.#closing.abort();
    for (const cursor of [this.#idleCursor, ...this.#busyCursors]) cursor?.close();
  }

  /** Shorter towards the end, so that all connections have work until then. */
  #segmentLength(queue: readonly Span[], { window }: Pick<PieceSink<Span>, "window">): number {
    const left = queue.reduce((sum, { length }) => sum + length, 0);
    return Math.min(window / this.connections, Math.max(MIN_SEGMENT, left / (2 * this.connections)));
  }

  /** Fetches the first `count` pieces, and removes them from the queue at once. */
  async #fetch<P extends Span>(queue: P[], count: number, sink: PieceSink<P>): Promise<void> {
    const span = spanOf(queue.slice(0, count));
    this.#position = endOf(span);
    const cursor = this.#takeCursor(span) ?? (this.connections === 1 ? this.#open(queue) : undefined);
    const segment = queue.splice(0, count);
    const offsets = [...segment, ...queue.slice(0, 1)].map(({ offset }) => offset);
    const read = async (from: ResponseCursor): Promise<void> => {
      for (const [index, piece] of segment.entries()) {
        const fill = (into: Uint8Array): Promise<void> => from.fill(into, piece.offset, offsets[index + 1]);
        await sink.take(piece, (into) => this.#meter.whileReading(() => fill(into)));
      }
    };
    if (cursor === undefined)
      return await this.#server.withRange(span, (body) => read(new ResponseCursor(body, span, this.#meter)));
    this.#busyCursors.add(cursor);
    await read(cursor);
    this.#busyCursors.delete(cursor);
    if (this.connections === 1 && this.#idleCursor === undefined) this.#idleCursor = cursor;
    else cursor.close();
  }

  #takeCursor(span: Span): ResponseCursor | undefined {
    const cursor = this.#idleCursor;
    this.#idleCursor = undefined;
    if (cursor?.covers(span) === true) return cursor;
    cursor?.close();
    return undefined;
  }

  #open(queue: readonly Span[]): ResponseCursor {
    const span = spanOf(queue.slice(0, runLength(queue, Infinity)));
    return new ResponseCursor(this.#server.open(span), span, this.#meter);
  }

  async #discard(body: ByteStream): Promise<void> {
    const buffer = new Uint8Array(64 * 1024);
    for (let count = await body.read(buffer); count > 0; count = await body.read(buffer)) this.#meter.bytes += count;
  }

  #sleep(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.#closing.signal, ref: false });
  }
}

function take<P>(pieces: Iterator<P>): P[] {
  const taken: P[] = [];
  for (let next = pieces.next(); next.done !== true; next = pieces.next()) {
    if (taken.push(next.value) === MAX_PLANNED) break;
  }
  return taken;
}

/** How many of the first pieces one response can serve; at least one. */
function runLength(pieces: readonly Span[], maxLength: number): number {
  const start = pieces[0]?.offset ?? 0;
  const gaps = new GapBudget(0);
  let previous: Span = { offset: start, length: 0 };
  for (const [index, piece] of pieces.entries()) {
    const gap = piece.offset - endOf(previous);
    const follows = piece.offset >= previous.offset && endOf(piece) >= endOf(previous);
    if (index > 0 && (!follows || !gaps.allows(gap) || endOf(piece) - start > maxLength)) return index;
    gaps.record(gap, piece.length);
    previous = piece;
  }
  return pieces.length;
}

function spanOf(pieces: readonly Span[]): Span {
  const offset = pieces[0]?.offset ?? 0;
  return { offset, length: Math.max(...pieces.map(endOf)) - offset };
}
