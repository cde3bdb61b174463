/**
 * The client side of tus: sends an image chunk by chunk, and after an outage continues where the worker is.
 *
 * tus-js-client would need its file reader, HTTP stack and retry rules replaced for this, which leaves nothing of it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { knownWarnings, type ShownWarning } from "../../importer/contract/disk-warnings.ts";
import { ERROR_CODE_HEADER } from "../../importer/contract/upload-http.ts";
import { TargetError } from "../../importer/errors.ts";
import type { Progress } from "../../importer/phases.ts";
import type { EncodedChunk, LocalImage } from "./local-image.ts";
import { IdleTimeout, type ProxyClient, type TusRequest, type TusResponse } from "./proxy-client.ts";
import { Outage, workerError } from "./remote-error.ts";
import type { WaitOptions } from "./upload-target.ts";

export interface UploadSettings extends WaitOptions {
  readonly onProgress: ((progress: Progress) => void) | undefined;
}

interface UploadResult {
  readonly bytesSent: number;
  readonly resumes: number;
  readonly warnings: readonly ShownWarning[];
}

const FIRST_DELAY_MS = 100;

/** Well below the time for which a finished worker keeps responding. */
const MAX_DELAY_MS = 3000;

/** However short the wait, the proxy gets the time to find that it cannot reach the worker, and to say so. */
const MIN_ANSWER_MS = 15_000;

/** Gives up on a worker that keeps losing the upload. */
const MAX_STARTS = 5;

export class ResumableUpload {
  readonly #proxy: ProxyClient;
  readonly #image: LocalImage;
  readonly #settings: UploadSettings;
  #reader: ChunkReader | undefined;
  /** What the worker last confirmed. */
  #offset = 0;
  #outage: { readonly since: number; delayMs: number; told: string } | undefined;
  #hasSent = false;
  #starts = 0;
  #bytesSent = 0;
  #resumes = 0;

  constructor(proxy: ProxyClient, image: LocalImage, settings: UploadSettings) {
    this.#proxy = proxy;
    this.#image = image;
    this.#settings = settings;
  }

  /** Resolves only when the worker has said that the disk is committed. */
  async run(): Promise<UploadResult> {
    for (let isComplete = false; !isComplete;) {
      let askedAt: number | undefined = performance.now();
      try {
        await this.#requireWorker();
        askedAt = undefined;
        isComplete = (await this.#synchronise()) || (await this.#sendRest());
      } catch (error) {
        if (!(error instanceof Outage)) throw error;
        await this.#backOff(error, askedAt ?? performance.now());
      }
    }
    // If this fails, the PVC still gets the codes.
    const warnings = await this.#proxy
      .send({ method: "GET", id: this.#image.id, timeoutMs: MIN_ANSWER_MS })
      .then(({ text }) => knownWarnings(JSON.parse(text)))
      .catch(() => []);
    // Lets the worker exit at once. It does so by itself a little later.
    await this.#proxy.send({ method: "DELETE", id: this.#image.id, timeoutMs: MIN_ANSWER_MS }).catch(() => undefined);
    return { bytesSent: this.#bytesSent, resumes: this.#resumes, warnings };
  }

  /**
   * Asks for the tus options, which a worker answers at once however slow its volume is. So the wait can limit this
   * request, and a refusal has a body with its reason, which that of a HEAD request lacks.
   */
  async #requireWorker(): Promise<void> {
    const waitedMs = this.#outage === undefined ? 0 : performance.now() - this.#outage.since;
    const timeoutMs = Math.max(MIN_ANSWER_MS, this.#settings.waitMs - waitedMs);
    // The API server's service proxy forbids the method OPTIONS.
    const headers = { "x-http-method-override": "OPTIONS" };
    const response = await this.#proxy.send({ method: "GET", id: "", headers, timeoutMs });
    if (response.status >= 500) throw this.#failure(response);
  }

  /** Queries the worker's offset, and creates the upload if needed. @returns whether it is complete */
  async #synchronise(): Promise<boolean> {
    const { id, metadata } = this.#image;
    const state = await this.#proxy.send({ method: "HEAD", id });
    if (state.status === 200) {
      const offset = numberIn(state, "upload-offset");
      if (offset === undefined) throw new TargetError("TARGET_IO", "the server is not an upload proxy");
      this.#confirm(offset);
      if (offset > 0) this.#resumes += 1;
      return offset === numberIn(state, "upload-length");
    }
    if (state.status >= 500) throw this.#failure(state);
    if (state.status === 404 && this.#hasSent) {
      // The conversion may have failed, and its response been lost. A HEAD response has no room for the cause.
      const probe = await this.#proxy.send(this.#patch());
      if (probe.status !== 404) throw this.#failure(probe);
      this.#hasSent = false;
      this.#settings.notify("The worker no longer has the upload; starting again");
    }
    if (this.#starts === MAX_STARTS)
      throw new TargetError("TARGET_IO", `the worker lost the upload ${MAX_STARTS} times`);

    const pairs = Object.entries({ ...metadata, id }).flatMap(([key, value]) => {
      return value === undefined ? [] : [`${key} ${Buffer.from(value).toString("base64")}`];
    });
    const headers = { "upload-defer-length": 1, "upload-metadata": pairs.join() };
    const created = await this.#proxy.send({ method: "POST", id: "", headers });
    if (created.status !== 201) throw this.#failure(created);
    this.#starts += 1;
    this.#offset = 0;
    return false;
  }

  async #sendRest(): Promise<true> {
    for (;;) {
      if (this.#reader === undefined || this.#offset < this.#reader.offset)
        this.#reader = new ChunkReader(this.#image.chunks(this.#settings.signal));
      const { offset, bytes, isLast, from, to } = await this.#reader.chunkAt(this.#offset);
      const end = offset + bytes.length;
      let at = this.#offset - offset;
      const onSent = (length: number): void => {
        this.#bytesSent += length;
        at += length;
        const done = Math.round(from + ((to - from) * at) / bytes.length);
        this.#settings.onProgress?.({ phase: "Transfer", done, total: this.#image.size });
      };
      this.#hasSent = true;
      const response = await this.#proxy.send({
        ...this.#patch(isLast ? end : undefined),
        body: bytes.subarray(at),
        onSent,
      });
      if (response.status === 404 || response.status === 409) throw new Outage(response.text);
      if (response.status !== 204 || numberIn(response, "upload-offset") !== end) throw this.#failure(response);
      this.#confirm(end);
      if (isLast) return true;
    }
  }

  #patch(length?: number): TusRequest {
    const headers = { "content-type": "application/offset+octet-stream", "upload-offset": this.#offset };
    return {
      method: "PATCH",
      id: this.#image.id,
      headers: length === undefined ? headers : { ...headers, "upload-length": length },
    };
  }

  #confirm(offset: number): void {
    if (offset > this.#offset) this.#outage = undefined;
    this.#offset = offset;
  }

  #failure({ status, headers, text }: TusResponse): Error {
    const code = headers[ERROR_CODE_HEADER];
    if (typeof code === "string") return workerError(code, text);
    if (status >= 500 || status === 408 || status === 429) return new Outage(text);
    if (status !== 409) return new TargetError(status === 401 || status === 403 ? "TARGET_DENIED" : "TARGET_IO", text);
    return new TargetError(
      "TARGET_BUSY",
      "the PVC is populated, but the worker did not confirm that it holds this image",
    );
  }

  async #backOff(error: Outage, since: number): Promise<void> {
    const { waitMs, notify, signal } = this.#settings;
    // The worker has answered just before, and a slow volume may hold a request up for any time.
    if (error instanceof IdleTimeout) this.#outage = undefined;
    const outage = (this.#outage ??= { since, delayMs: FIRST_DELAY_MS, told: "" });
    if (performance.now() + outage.delayMs - outage.since > waitMs) throw error;
    if (outage.told !== error.message) notify(`Retrying: ${error.message}`);
    outage.told = error.message;
    await sleep(outage.delayMs, undefined, { signal });
    outage.delayMs = Math.min(2 * outage.delayMs, MAX_DELAY_MS);
  }
}

/** Keeps the current chunk for retries, and reads the next one meanwhile. */
class ChunkReader {
  readonly #chunks: AsyncGenerator<EncodedChunk, undefined>;
  #current: EncodedChunk | undefined;
  #next: Promise<IteratorResult<EncodedChunk, undefined>>;

  constructor(chunks: AsyncGenerator<EncodedChunk, undefined>) {
    this.#chunks = chunks;
    this.#next = this.#chunks.next();
  }

  /** The reader cannot seek before this offset. */
  get offset(): number {
    return this.#current?.offset ?? 0;
  }

  /** Earlier chunks are read too, because the final digest covers them. */
  async chunkAt(offset: number): Promise<EncodedChunk> {
    for (;;) {
      const chunk = this.#current;
      if (chunk !== undefined && offset < chunk.offset + chunk.bytes.length + (chunk.isLast ? 1 : 0)) return chunk;
      this.#current = (await this.#next).value;
      if (this.#current === undefined) throw new TargetError("TARGET_IO", "the worker has more bytes than the image");
      this.#next = this.#chunks.next();
      // Thrown when that chunk is needed.
      this.#next.catch(() => undefined);
    }
  }
}

function numberIn({ headers }: TusResponse, name: string): number | undefined {
  const text = String(headers[name]);
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}
