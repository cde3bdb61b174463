/**
 * Owns the session and any lease that an import holds on a vSphere server, and ends them however the import ends.
 */
import type { Warning } from "../../../formats/disk-format.ts";
import { errorText } from "../../contract/outcome.ts";
import { SourceError } from "../../errors.ts";
import { throwIfInterrupted } from "../../system/or-interrupted.ts";
import type { ExportLease } from "./export-lease.ts";
import type { Session } from "./session.ts";
import type { Transport } from "./transport.ts";

/** The time limit for cleanup, which is well within a pod's termination grace period of 30 s. */
const MAX_CLEANUP_MS = 10_000;

export class SessionScope {
  readonly session: Session;
  /** Aborts when the import is cancelled or the scope ends. */
  readonly signal: AbortSignal;
  readonly warnings: Warning[] = [];
  lease: ExportLease | undefined;
  transport: Transport | undefined;
  readonly #ending = new AbortController();
  #opening: Promise<unknown> | undefined;
  #end: Promise<void> | undefined;

  constructor(session: Session, signal: AbortSignal) {
    this.session = session;
    this.signal = AbortSignal.any([signal, this.#ending.signal]);
  }

  /** Logs in and runs `work`. On failure, the scope is ended before the error is thrown. */
  async start<T>(work: () => Promise<T>): Promise<T> {
    const opening = this.session.open(this.signal).then(work);
    this.#opening = opening.catch(() => undefined);
    try {
      const result = await opening;
      throwIfInterrupted(this.signal);
      return result;
    } catch (error) {
      await this.end(false);
      throw error;
    }
  }

  /** Releases the lease and the session. Never fails. Later calls only wait for the first call to finish. */
  end(succeeded: boolean): Promise<void> {
    return (this.#end ??= this.#release(succeeded));
  }

  async #release(succeeded: boolean): Promise<void> {
    const { session } = this;
    this.#ending.abort();
    using _ = setTimeout(() => session.close(), MAX_CLEANUP_MS);
    // Wait for a login or lease request that is still under way, so that what it creates is released too.
    await this.#opening;
    this.transport?.close();
    // A failure is ignored, because the logout below ends the lease too.
    await this.lease?.end(succeeded).catch(() => undefined);
    try {
      await session.logOut();
    } catch (error) {
      const reason = error instanceof SourceError ? errorText(error) : "timed out";
      const message = `cannot log out of ${session.url.host} (${reason}); the session stays until it expires`;
      this.warnings.push({ code: "VSPHERE_SESSION_LEFT", message });
    } finally {
      session.close();
    }
  }
}
