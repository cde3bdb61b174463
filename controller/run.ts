/**
 * Runs one replica of the controller. It serves the webhook and the token API from start to end, and meanwhile may lead (lead.ts).
 */
import { ApiClient, type CallObserver } from "./kube/api-client.ts";
import { serveHealth } from "./kube/health.ts";
import { findOtherController, refuseOtherController, untilLeaseIsReadable } from "./kube/leader.ts";
import { createMetrics } from "./kube/metrics.ts";
import { abortableSleep, runPeriodically } from "./kube/periodic.ts";
import { lead, type LeadOptions, type RunEnd } from "./lead.ts";
import { Keyring } from "./pki/keyring.ts";
import { ExtensionServer } from "./server/extension-server.ts";

export interface StartOptions extends Omit<LeadOptions, "keyring" | "metrics" | "onCall" | "onStandby" | "onStarted"> {
  /** 0 picks a free port. */
  readonly metricsPort: number;
  /** The port of the webhook and the token API. If it is undefined, they are not served. */
  readonly apiPort?: number | undefined;
  readonly onCall?: LeadOptions["onCall"];
  readonly onStarted?: LeadOptions["onStarted"];
}

/** How long a replica that has lost its Lease waits for the API server, before it drains anyway. */
const MAX_OUTAGE_MS = 120_000;

/** @throws Refusal if another installation runs in this cluster */
export async function runController(options: StartOptions): Promise<RunEnd> {
  const { connection, log, clock, namespace, apiPort } = options;
  const metrics = createMetrics();
  const onCall: CallObserver = (verb, kind, subject) => {
    metrics.countCall(verb, kind);
    options.onCall?.(verb, kind, subject);
  };
  const ending = new AbortController();
  const signal = AbortSignal.any([options.signal, ending.signal]);
  const now = (): number => clock.now();
  const client = new ApiClient(connection, onCall);
  const keyring = new Keyring({ client, namespace, now });
  const parts = { ...options, client, keyring, now, signal, sleep: abortableSleep(clock, signal) };
  const server = apiPort === undefined ? undefined : new ExtensionServer(parts);

  // A standby is ready, and stays so when it takes over, since it may be the webhook's only endpoint. A replica that
  // leads from the start is ready only once it has started, so a finished installation has its CRDs and CA bundles.
  let isReady = false;
  const onStandby = (): void => {
    isReady = true;
  };
  const onStarted = (): void => {
    isReady = true;
    options.onStarted?.();
  };
  const health = await serveHealth({ port: options.metricsPort, isReady: () => isReady, metrics });

  async function refreshKeys(): Promise<void> {
    await keyring.refresh();
    await server?.refresh();
  }

  try {
    refuseOtherController(await findOtherController(parts));
    await runPeriodically("cannot load the keys", parts, refreshKeys, "until it succeeds");
    await server?.listen(apiPort ?? 0);
    const end = await lead({ ...options, keyring, metrics, onCall, onStandby, onStarted });
    if (end === "lost" && server !== undefined) {
      // While the API server is away, nothing can take this replica out of its Service.
      log.warn("lost leader lease; serving until the API server answers");
      const cancel = clock.after(MAX_OUTAGE_MS, () => ending.abort());
      await untilLeaseIsReadable(parts).finally(cancel);
    }
    return end;
  } catch (error) {
    if (options.signal.aborted) return "stopped";
    throw error;
  } finally {
    ending.abort();
    const wasReady = isReady;
    isReady = false;
    if (wasReady) await server?.drain(clock);
    server?.close();
    connection.close();
    await health.close();
  }
}
