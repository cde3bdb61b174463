/**
 * Downloads a list of byte ranges ("pieces") of a remote file. Nearby pieces are grouped into long runs, and each run
 * is fetched with one request.
 *
 * With one connection, a run includes all pieces that lie close together. With several connections, each fetches one
 * segment of consecutive pieces at a time.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { asError, Interrupted } from "../errors.ts";
import { endOf, MAX_GAP, type PieceDownloader, type PieceSink, type Span } from "../io/pieces.ts";
import { MAX_PARALLEL, tuneConnections, type RateSample, type TunedDownload } from "./connection-tuner.ts";
import type { Connections } from "./connections.ts";
import { ChangeSignal } from "../system/change-signal.ts";

/** The maximum number of byte ranges that are queued for download at a time. */
const MAX_PLANNED = 1024;

/**
 * One request for several ranges also downloads the gaps between them. In a part of the file that the download has
 * already passed, the gaps may add up to at most this fraction of the wanted bytes. Otherwise a fragmented image could
 * be fetched many times over.
 */
const MAX_WASTE = 1 / 4;

const MIN_SEGMENT = 2 * MIB;

/**
 * A trial connection measures the rate by downloading and discarding the end of the file, at most this many bytes. No
 * trial starts once the download has less than twice this length left.
 */
const PROBE_LENGTH = 4 * MIB;

/** How long a trial may send headers but no data. An overloaded machine causes shorter silences. */
const SILENCE = { steps: 8, stepMs: 250 };

export class Downloader implements PieceDownloader, TunedDownload {
  readonly size: number;
  connections = 1;
  readonly limit: number;
  readonly #server: Connections;
  readonly #tuned = new ChangeSignal();
  readonly #closing = new AbortController();
  /** `#position` is the end of the piece that was started last, and `#furthest` the highest such end so far. */
  #position = 0;
  #furthest = 0;
  #mayProbe = true;
  #isTuned: boolean;

  /** @param isSingle never download on several connections at once */
  constructor(server: Connections, size: number, isSingle = false) {
    this.limit = Math.min(MAX_PARALLEL, server.maxExtras);
    this.#isTuned = isSingle || this.limit <= 1;
    this.#server = server;
    this.size = size;
  }

  async download<P extends Span>(pieces: Iterator<P>, sink: PieceSink<P>): Promise<void> {
    // The tuner runs until the download is closed and then rejects, so its rejection is ignored.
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
      const maxLength = this.connections === 1 ? Infinity : this.#segmentLength(queue, sink);
      const count = runLength(queue, maxLength, this.#furthest);
      if (sink.skips?.(queue[0] as P) === true) queue.shift();
      else if (active.size >= this.connections) await wait(this.#tuned.next());
      else if (this.connections === 1) queue.splice(0, await this.#fetch(queue, count, sink, true));
      else if (!sink.admits(queue[count - 1] as P)) await wait(sink.progress());
      else {
        const fetching = this.#fetch(queue.slice(0, count + 1), count, sink, false)
          .catch((error: unknown) => (failure ??= asError(error)))
          .finally(() => active.delete(fetching));
        active.add(fetching);
        queue.splice(0, count);
      }
    }
    while (active.size > 0) await wait();
    if (failure !== undefined) throw failure;
  }

  /** See `Connections.moveTo`. */
  moveTo(offset: number): Promise<void> {
    return this.#server.moveTo(offset);
  }

  isAt(span: Span): boolean {
    return this.connections === 1 && this.#server.isAt(span);
  }

  async readNext(into: Uint8Array, offset: number): Promise<number> {
    await this.#server.readRun({ offset, length: into.length }, (fill) => fill(into, offset, "earlier"));
    return into.length;
  }

  sample(ms: number): Promise<RateSample> {
    // Wake the download loop, so that it opens any newly allowed connections now. If it waited for a running request to
    // end, this measurement would miss them.
    this.#tuned.notify();
    return this.#server.meter.during(this.#sleep(ms));
  }

  async probe(minLeft: number, use: Parameters<TunedDownload["probe"]>[1]): Promise<void> {
    const offset = this.size - PROBE_LENGTH;
    if (!this.#mayProbe || offset - this.#position < PROBE_LENGTH + minLeft) return;
    let hasData = false;
    const refusal = await this.#server.probe({ offset, length: PROBE_LENGTH }, async (body) => {
      hasData = await this.#hasFirstByte(body);
      if (!hasData) return;
      let rate: number | undefined;
      let isOver = false;
      const ended = this.#discard(body).then(() => (isOver = true));
      await use(async (ms) => {
        // A fast trial ends early, and its rate then stands.
        if (rate === undefined || !isOver)
          rate = (await this.#server.meter.during(Promise.race([ended, this.#sleep(ms)]))).bytesPerMs;
        return rate;
      });
    });
    // Stop probing if the probe got no data. The likely cause is a caching proxy that does not have the file yet. It
    // sends nothing while it fetches the file up to the probed range, and would repeat that fetch for every probe.
    this.#mayProbe = refusal === undefined ? hasData : refusal.context.stalled !== true;
  }

  close(): void {
    this.#closing.abort();
    this.#server.close();
  }

  /**
   * How many bytes one connection fetches with one request. The length shrinks as the queue empties, so that all
   * connections stay busy until the end.
   */
  #segmentLength(queue: readonly Span[], { window }: Pick<PieceSink<Span>, "window">): number {
    const left = queue.reduce((sum, { length }) => sum + length, 0);
    return Math.min(window / this.connections, Math.max(MIN_SEGMENT, left / (2 * this.connections)));
  }

  /**
   * Fetches the first `count` pieces as one run.
   * @param isAlone true with a single connection: wait until `sink` has room before each piece, and stop as soon as
   *   more connections are allowed or a piece is skipped
   * @returns the number of pieces that were fetched
   */
  async #fetch<P extends Span>(
    pieces: readonly P[],
    count: number,
    sink: PieceSink<P>,
    isAlone: boolean,
  ): Promise<number> {
    let done = 0;
    await this.#server.readRun(spanOf(pieces.slice(0, count)), async (fill) => {
      for (const piece of pieces.slice(0, count)) {
        if (isAlone) await this.#untilAdmitted(piece, sink);
        if (isAlone && (this.connections > 1 || sink.skips?.(piece) === true)) return;
        this.#position = endOf(piece);
        this.#furthest = Math.max(this.#furthest, this.#position);
        const next = pieces[done + 1]?.offset ?? Infinity;
        await sink.take(piece, (into, offset = piece.offset) => fill(into, offset, next < offset ? "earlier" : next));
        done += 1;
      }
    });
    return done;
  }

  async #untilAdmitted<P extends Span>(piece: P, sink: PieceSink<P>): Promise<void> {
    while (!this.#closing.signal.aborted && !sink.admits(piece)) await sink.progress();
    if (this.#closing.signal.aborted) throw new Interrupted();
  }

  /** Waits in steps, so that a pause of this process uses up only one of them. */
  async #hasFirstByte(body: ByteStream): Promise<boolean> {
    const first = Promise.resolve(body.read(new Uint8Array(1)));
    for (let step = 0; step < SILENCE.steps; step++)
      if ((await Promise.race([first, this.#sleep(SILENCE.stepMs)])) !== undefined) return true;
    return false;
  }

  async #discard(body: ByteStream): Promise<void> {
    const buffer = new Uint8Array(64 * 1024);
    for (let count = await body.read(buffer); count > 0; count = await body.read(buffer))
      this.#server.meter.bytes += count;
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

/**
 * How many of the first pieces one response can serve; at least one.
 * @param fetched the offset up to which the file may already have been downloaded
 */
function runLength(pieces: readonly Span[], maxLength: number, fetched: number): number {
  const start = pieces[0]?.offset ?? 0;
  let previous: Span = { offset: start, length: 0 };
  let allowedWaste = 0;
  for (const [index, piece] of pieces.entries()) {
    const gap = Math.max(0, piece.offset - endOf(previous));
    const follows = piece.offset >= previous.offset && endOf(piece) >= endOf(previous);
    if (piece.offset < fetched) allowedWaste -= gap;
    const isTooLong = piece.offset + piece.length / 2 - start > maxLength;
    if (index > 0 && (!follows || gap > MAX_GAP || allowedWaste < 0 || isTooLong)) return index;
    allowedWaste += piece.length * MAX_WASTE;
    previous = piece;
  }
  return pieces.length;
}

function spanOf(pieces: readonly Span[]): Span {
  const offset = pieces[0]?.offset ?? 0;
  return { offset, length: Math.max(...pieces.map(endOf)) - offset };
}
