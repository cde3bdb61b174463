/**
 * The life cycle of an oVirt image transfer. While it lasts, the disk is locked and one host serves it at a unique URL.
 * A transfer that is not ended keeps the disk locked until the engine times it out.
 */
import type { Warning } from "../../../formats/disk-format.ts";
import { SourceError } from "../../errors.ts";
import { sleep, type Clock } from "../../http/timing/clock.ts";
import type { TransferState } from "./engine-response.ts";
import type { OvirtEngine, Subject } from "./engine-api.ts";
import { markWait } from "../../http/timing/outage.ts";

/** The poll interval while the oVirt host prepares a new transfer. */
const INITIALIZING_MS = 1000;

/** The retry interval for a locked disk. Retries are unlimited. */
const LOCKED_MS = 15_000;

const CLEAN_UP_TRIES = 10;
const CLEAN_UP_MS = 2000;

/** The phases of a transfer that has ended or is ending, so that it need not be finalized or cancelled. */
const ENDED_PHASE = /^(?:cancelled|finalizing|finished)/;

export class ImageTransfer {
  readonly id: string;
  /** Secret URLs, in order of preference. */
  readonly urls: readonly string[];
  readonly #engine: OvirtEngine;
  readonly #clock: Clock;

  private constructor(id: string, urls: readonly string[], engine: OvirtEngine, clock: Clock) {
    this.id = id;
    this.urls = urls;
    this.#engine = engine;
    this.#clock = clock;
  }

  /**
   * Creates a transfer and waits until it is ready. If that fails, the transfer is ended first.
   * @throws SourceError SOURCE_UNAVAILABLE; Interrupted
   */
  static async start(engine: OvirtEngine, subject: Subject, clock: Clock, signal: AbortSignal): Promise<ImageTransfer> {
    const made = await makeTransfer(engine, subject, clock, signal);
    try {
      const urls = await readyUrls(engine, made, clock, signal);
      return new ImageTransfer(made.id, urls, engine, clock);
    } catch (error) {
      await endTransfer(engine, made.id, false, clock);
      throw error;
    }
  }

  /** Resets the engine's inactivity timeout. */
  async extend(): Promise<void> {
    await this.#engine.act(this.id, "extend");
  }

  /** Ends the transfer, which unlocks the disk. Returns a warning instead of failing. */
  async end(succeeded: boolean): Promise<Warning | undefined> {
    return await endTransfer(this.#engine, this.id, succeeded, this.#clock);
  }
}

async function makeTransfer(
  engine: OvirtEngine,
  subject: Subject,
  clock: Clock,
  signal: AbortSignal,
): Promise<TransferState> {
  let made = await engine.createTransfer(subject);
  using _ = made === "locked" ? markWait(engine.outage, "oVirt to release the locked disk") : undefined;
  while (made === "locked") {
    await sleep(LOCKED_MS, clock, signal);
    made = await engine.createTransfer(subject);
  }
  return made;
}

async function readyUrls(
  engine: OvirtEngine,
  made: TransferState,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly string[]> {
  using _ = markWait(engine.outage, "oVirt to prepare the transfer");
  let state: TransferState | undefined = made;
  while (state?.phase === "initializing") {
    await sleep(INITIALIZING_MS, clock, signal);
    state = await engine.transfer(made.id, { signal });
  }
  if (state?.phase === "transferring" && state.urls.length > 0) return state.urls;
  throw new SourceError("SOURCE_UNAVAILABLE", `the image transfer of ${engine.host} ${failureOf(state)}`, {
    remedy: "Check the engine's event log for the cause.",
  });
}

function failureOf(state: TransferState | undefined): string {
  if (state === undefined) return "disappeared before it started";
  return state.phase === "transferring" ? "has no URL" : `did not start: its phase is ${state.phase}`;
}

/**
 * Finalizes or cancels a transfer, with retries because the engine may be briefly unreachable or busy. It cannot be
 * interrupted, since it also has to clean up after an interrupt.
 */
async function endTransfer(
  engine: OvirtEngine,
  id: string,
  succeeded: boolean,
  clock: Clock,
): Promise<Warning | undefined> {
  const { signal } = new AbortController();
  for (let attempt = 1; ; attempt++) {
    try {
      const state = await engine.transfer(id, { repeats: false });
      if (state === undefined || ENDED_PHASE.test(state.phase)) return undefined;
      await engine.act(id, succeeded && state.phase === "transferring" ? "finalize" : "cancel");
      return undefined;
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      if (attempt === CLEAN_UP_TRIES) return leftBehind(engine, id, error);
      await clock.delay(CLEAN_UP_MS, signal);
    }
  }
}

function leftBehind(engine: OvirtEngine, id: string, error: SourceError): Warning {
  const message = `cannot end image transfer ${id} of ${engine.host} (${error.message}); the disk stays locked until the engine ends it`;
  return { code: "IMAGEIO_TRANSFER_LEFT", message };
}
