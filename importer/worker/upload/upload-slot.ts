/**
 * The one upload that a worker takes at a time, and the rules for starting another.
 */
import { UploadFeed } from "./upload-feed.ts";
import { ERROR_CODE_HEADER, HttpError } from "../../contract/upload-http.ts";
import { diskWarningsOf, type ShownWarning } from "../../contract/disk-warnings.ts";
import type { UploadState } from "../../contract/transfer.ts";
import type { Worker } from "../worker.ts";
import { SourceError, TargetError } from "../../errors.ts";
import { httpOptionsOf } from "../../api/connection.ts";
import { readConfig } from "../../contract/config.ts";
import { ScratchLacking, convertUpload, type UploadRequest, type Uploaded } from "./convert-upload.ts";
import { archiveAdvice, sizeToRequest } from "../../contract/failure-text.ts";
import { errorCode, errorText, type ErrorCode } from "../../contract/outcome.ts";

export interface UploadSession {
  /** The tus upload ID; undefined for an upload in one POST. */
  readonly id: string | undefined;
  readonly feed: UploadFeed;
  /** Resolves once the conversion has ended and cleaned up: to the error response if it failed, else to undefined. */
  readonly outcome: Promise<HttpError | undefined>;
  length: number | undefined;
  /**
   * The time, as of performance.now(), from which another upload may replace this one. Infinity while a request is
   * running or the conversion is finishing.
   */
  replaceableAt: number;
  hasFailed: boolean;
  /** Resolves when the client has deleted a resumable upload, and so needs no more responses. */
  readonly released: PromiseWithResolvers<void>;
}

/** The error codes that the client can fix, which get status 400. */
const CLIENT_ERRORS = /^(?:FORMAT_|SOURCE_|USAGE|TARGET_TOO_SMALL|TARGET_NO_SPACE)/;
const CAPACITY_ERRORS: readonly ErrorCode[] = ["TARGET_TOO_SMALL", "TARGET_NO_SPACE"];
/** CDI's tests search the response and the log for this when the disk's volume is too small. */
const TOO_LARGE = "effective image size is larger than the reported available storage";

/** A retired worker accepts uploads again after this time, in case the controller has failed to delete its pod. */
const RETIREMENT_MS = 120_000;

/**
 * A client's retries leave no idle moment. So if the controller has asked during an attempt that then lacks scratch space, the
 * worker takes no further request for this long, within which the controller asks again.
 */
const NEXT_QUESTION_MS = 15_000;

export class UploadSlot {
  current: UploadSession | undefined;
  isComplete = false;
  /** The report of the successful upload. */
  report: Uploaded | undefined;
  readonly #worker: Worker;
  readonly #completion = Promise.withResolvers<void>();
  #requests = 0;
  #retiredUntil = 0;
  #hasLackedScratch = false;
  #isAskedToRetire = false;

  constructor(worker: Worker) {
    this.#worker = worker;
  }

  get completion(): Promise<void> {
    return this.#completion.promise;
  }

  /** The warnings about the committed disk. */
  get warnings(): ShownWarning[] {
    return diskWarningsOf(this.report?.warnings ?? [], "upload");
  }

  get state(): UploadState {
    if (this.#hasLackedScratch) return "lacking";
    if (this.#isBusy) return "busy";
    return this.current === undefined ? "idle" : "failed";
  }

  get #isBusy(): boolean {
    return this.#requests > 0 || this.current?.hasFailed === false;
  }

  /** Refuses requests from now on, unless it is busy. @returns whether it does */
  retire(): boolean {
    this.#isAskedToRetire = this.#isBusy;
    if (this.#isBusy) return false;
    this.#retiredUntil = performance.now() + RETIREMENT_MS;
    return true;
  }

  /** Keeps the worker from retiring during a request. @throws HttpError if it has retired */
  enter(): Disposable {
    if (performance.now() < this.#retiredUntil) throw new HttpError(503, "the upload worker is being replaced");
    this.#requests += 1;
    return { [Symbol.dispose]: () => void (this.#requests -= 1) };
  }

  /** Call this before reading an upload's first byte. @throws HttpError */
  admit(): void {
    if (this.isComplete) throw new HttpError(409, "the upload is already complete");
    const { current } = this;
    if (current !== undefined && !current.hasFailed && current.replaceableAt > performance.now()) {
      throw new HttpError(503, "another upload to this PVC is in progress");
    }
  }

  /** @throws HttpError */
  start(request: UploadRequest, id?: string): UploadSession {
    this.admit();
    const previous = this.current;
    previous?.feed.fail(new SourceError("SOURCE_TRUNCATED", "the upload was replaced by a new one"));

    const { env, log, paths } = this.#worker;
    const feed = new UploadFeed(httpOptionsOf(readConfig(env).options, {}).stallMs);
    const convert = async (): Promise<HttpError | undefined> => {
      await previous?.outcome;
      log.info("upload started", { length: request.length, resumable: id !== undefined });
      try {
        this.report = await convertUpload(feed, request, this.#worker);
        this.isComplete = true;
        this.#completion.resolve();
        return undefined;
      } catch (error) {
        const summary = capacitySummary(error, paths.scratch);
        log.error("the upload failed; waiting for another", error, summary === undefined ? {} : { summary });
        session.hasFailed = true;
        if (error instanceof ScratchLacking) {
          this.#hasLackedScratch = true;
          if (this.#isAskedToRetire) this.#retiredUntil = performance.now() + NEXT_QUESTION_MS;
        }
        this.#isAskedToRetire = false;
        return failureResponse(error, summary);
      } finally {
        feed.close();
      }
    };
    const session: UploadSession = {
      id,
      feed,
      outcome: convert(),
      length: request.length,
      replaceableAt: Infinity,
      hasFailed: false,
      released: Promise.withResolvers(),
    };
    this.current = session;
    return session;
  }
}

/** @throws HttpError if the conversion fails */
export async function requireSuccess({ outcome }: UploadSession): Promise<void> {
  const failure = await outcome;
  if (failure !== undefined) throw failure;
}

/** Says which volume is too small, if one is. */
function capacitySummary(error: unknown, scratchFolder: string): string | undefined {
  if (!(error instanceof TargetError) || !CAPACITY_ERRORS.includes(error.code)) return undefined;
  return error.context.path?.endsWith(scratchFolder) === true ? "the scratch volume is too small" : TOO_LARGE;
}

/** The response to a failed conversion. Its message begins with the same words as CDI's. */
function failureResponse(error: unknown, summary: string | undefined): HttpError {
  const code = errorCode(error);
  // The pod is being replaced, so the client should retry.
  if (code === "INTERRUPTED") return new HttpError(503, "the upload worker is stopping");
  const capacity = summary === undefined ? "" : `${summary}: `;
  const size = sizeToRequest(error);
  const advice =
    size === undefined ? "" : `raise the DataVolume's size to at least ${size}, then delete its PVC and upload again: `;
  const message = `Saving stream failed: ${capacity}${advice}${errorText(error, "upload")}${archiveAdvice(error, "upload")}`;
  return new HttpError(CLIENT_ERRORS.test(code) ? 400 : 500, message, { [ERROR_CODE_HEADER]: code });
}
