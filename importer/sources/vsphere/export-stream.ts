/**
 * The download of an export from an ESXi host: one response without ranges, and usually without a length.
 *
 * A host sends nothing while it reads zeros, so silence is not an error while the lease is held. The end of the
 * response does not prove success, because a host that gives up may end the response as if it were complete.
 */
import { FormatError, isRefusedForWarnings } from "../../../formats/errors.ts";
import { asError, SourceError } from "../../errors.ts";
import { causeOf } from "../../http/failure.ts";
import { HttpClient, type HttpResponse } from "../../http/http-client.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import { SourceLocation } from "../../http/request/source-location.ts";
import { contentLength } from "../../http/response/representation.ts";
import { closeOnFailure, throwIfInterrupted } from "../../system/or-interrupted.ts";
import type { Session } from "./session.ts";
import type { Transport } from "./transport.ts";

/** How long the ESXi host may send nothing, as it does while it reads zeros. This is enough for 8 TB at 100 MB/s. */
const MAX_SILENCE_MS = 24 * 3600 * 1000;

/** An export cannot be resumed, because a new lease starts again at the first byte. */
const RESTART = { restart: "from-zero" } as const;

export interface Export {
  /** For messages. */
  readonly name: string;
  readonly location: SourceLocation;
  /** The thumbprints of the certificates that are accepted from the host. */
  readonly thumbprints: readonly string[];
  /** Whether the lease is still valid. @throws SourceError if the server cannot be asked */
  readonly isHeld: () => Promise<boolean>;
}

export class ExportStream {
  received = 0;
  readonly #session: Session;
  readonly #export: Export;
  readonly #signal: AbortSignal;
  readonly #client: HttpClient;
  /**
   * While the host sends nothing, the lease is checked periodically. If a check fails, the download ends with this
   * error.
   */
  #failure: Error | undefined;
  #hasEnded = false;

  constructor(session: Session, source: Export, signal: AbortSignal) {
    this.#session = session;
    this.#export = source;
    this.#signal = signal;
    this.#client = this.#newClient({ stallMs: MAX_SILENCE_MS });
  }

  /** @throws SourceError, Interrupted */
  async open(): Promise<Transport> {
    const answering = this.#get();
    const response = await closeOnFailure(this.#client, this.#signal, () => this.#earlyResponse(answering));
    const close = (): void => this.#client.close();
    return {
      size: response && contentLength(response.headers),
      format: "vmdk",
      stream: () => ({ read: (into) => this.#read(answering, into), close }),
      explain: (error) => this.#explain(error),
      close,
    };
  }

  #newClient(overrides: Partial<HttpOptions>): HttpClient {
    const { http, clock, authorizer, url } = this.#session;
    const clientCertificate =
      this.#export.location.first.hostname === url.hostname ? http.clientCertificate : undefined;
    const options = { ...http, clientCertificate, thumbprints: this.#export.thumbprints, ...overrides };
    return new HttpClient(options, clock, { headers: (request) => authorizer.headers(request) });
  }

  async #get(): Promise<HttpResponse> {
    try {
      return await this.#client.get(this.#export.location, { statuses: [200], isBulk: true });
    } catch (error) {
      if (!(error instanceof SourceError) || error.code === "SOURCE_TLS") throw error;
      throw hostFailure(error);
    }
  }

  /** @returns undefined if the host is reachable, but has not answered within the stall timeout */
  async #earlyResponse(answering: Promise<HttpResponse>): Promise<HttpResponse | undefined> {
    const late = Promise.withResolvers<undefined>();
    using _ = setTimeout(() => late.resolve(undefined), this.#session.http.stallMs);
    const response = await Promise.race([answering, late.promise]);
    if (response !== undefined) return response;
    const probe = this.#newClient({});
    try {
      return await Promise.race([answering, this.#requireReachable(probe)]);
    } finally {
      probe.close();
    }
  }

  /**
   * Sends a second request to see whether the host is reachable. A firewall that drops packets is as silent as a host
   * that is reading zeros, but the host would answer this request.
   */
  async #requireReachable(probe: HttpClient): Promise<undefined> {
    const { first, name } = this.#export.location;
    await probe
      .get(SourceLocation.parse(first.origin, name), { statuses: [], repeats: false })
      .catch((error: unknown) => {
        if (!(error instanceof SourceError)) throw error;
        if (isUnreachable(error)) throw hostFailure(error);
      });
    return undefined;
  }

  async #read(answering: Promise<HttpResponse>, into: Uint8Array): Promise<number> {
    const { name, isHeld } = this.#export;
    const count = await this.#whileHeld(() => this.#receive(answering, into));
    this.received += count;
    if (count > 0 || into.length === 0) return count;
    if (!(await isHeld())) throw leaseLost(name);
    this.#hasEnded = true;
    return 0;
  }

  async #receive(answering: Promise<HttpResponse>, into: Uint8Array): Promise<number> {
    const { body } = await answering;
    try {
      return await body.read(into);
    } catch (error) {
      const how = body.stalledMs === undefined ? "was cut" : "stalled";
      throw new SourceError("SOURCE_TRUNCATED", `${this.#export.name} ${how} after ${this.received} bytes`, {
        context: RESTART,
        cause: causeOf(error),
      });
    }
  }

  /** Runs `receive`, and checks after each stall timeout that the lease is still held. */
  async #whileHeld(receive: () => Promise<number>): Promise<number> {
    const { outage, stallMs } = this.#session.http;
    let [isChecking, isWaiting] = [false, true];
    const check = async (): Promise<void> => {
      if (outage !== undefined) outage.waitingFor = "the ESXi host to send data";
      if (isChecking) return;
      isChecking = true;
      // A vCenter outage does not fail this check at once: `isHeld` retries, because the ESXi host continues the export
      // without vCenter.
      const failure = await this.#export
        .isHeld()
        .then((isHeld) => (isHeld ? undefined : leaseLost(this.#export.name)), asError);
      isChecking = false;
      if (failure === undefined || !isWaiting) return;
      this.#failure = failure;
      this.#client.close();
    };
    using _ = setInterval(() => void check(), stallMs);
    try {
      return await receive();
    } catch (error) {
      throwIfInterrupted(this.#signal);
      throw this.#failure ?? error;
    } finally {
      isWaiting = false;
      if (outage !== undefined) outage.waitingFor = undefined;
    }
  }

  /**
   * Reports a format error after the end of the response as a truncated export, since only the image's parser can tell
   * that the response ended early. A refusal for a warning is left alone, because it
   * concerns a complete image.
   */
  #explain(error: unknown): SourceError | undefined {
    if (!this.#hasEnded || !(error instanceof FormatError) || isRefusedForWarnings(error)) return undefined;
    const message = `${this.#export.name} ended after ${this.received} bytes without a complete disk`;
    return new SourceError("SOURCE_TRUNCATED", message, {
      remedy: "Check the VM's tasks in vSphere.",
      context: RESTART,
      cause: error,
    });
  }
}

/** Whether a request got no response from its server. */
function isUnreachable({ context }: SourceError): boolean {
  return (context.errno ?? context.stalled ?? context.proxy) !== undefined;
}

/**
 * Reports any failure of the host as SOURCE_UNAVAILABLE. Its URL comes from the lease, so a 404 or 401 does not mean
 * that the user's input is wrong.
 */
function hostFailure(error: SourceError): SourceError {
  return new SourceError("SOURCE_UNAVAILABLE", error.message, {
    remedy: "The export comes from the VM's ESXi host: check that it is reachable under that name, and the VM's tasks.",
    context: { ...error.context, hostUnreachable: isUnreachable(error) },
    cause: error.cause,
  });
}

function leaseLost(name: string): SourceError {
  return new SourceError("SOURCE_UNAVAILABLE", `${name} expired or was cancelled before it was complete`, {
    remedy: "Check the VM's tasks in vSphere.",
    context: RESTART,
  });
}
