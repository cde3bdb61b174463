/**
 * The whole controller against a FakeApiServer, as a test starts, kills and starts it again.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { CallObserver } from "../../../controller/kube/api-client.ts";
import type { Connection } from "../../../controller/kube/cluster.ts";
import { openControllerLog } from "../../../controller/kube/log.ts";
import { systemClock, type Clock } from "../../../controller/kube/queue.ts";
import type { ControllerSettings } from "../../../controller/plan/common/cluster-facts.ts";
import { runController } from "../../../controller/run.ts";
import type { RunEnd } from "../../../controller/lead.ts";
import { settings } from "./objects.ts";

export interface StartedController {
  readonly started: Promise<void>;
  readonly ended: Promise<RunEnd>;
  /** What it logged: an object a line. */
  readonly lines: readonly Readonly<Record<string, unknown>>[];
  /** A graceful shutdown, as on SIGTERM. */
  stop(): Promise<RunEnd>;
  /** A crash: no further call reaches the API server. */
  kill(): Promise<void>;
}

export interface StartControllerOptions {
  readonly identity?: string;
  /** Default: `settings()` of objects.ts. */
  readonly settings?: ControllerSettings;
  /** Of the Lease. */
  readonly namespace?: string;
  readonly clock?: Clock;
  readonly apiPort?: number;
  readonly metricsPort?: number;
  /** Called before each call; what it throws takes the call's place. */
  readonly onCall?: CallObserver;
}

/** The controller also stops with its fake API server, so that a failed test does not leave it running. */
export function startController(
  connection: Connection & { readonly serverStopped?: AbortSignal },
  options: StartControllerOptions = {},
): StartedController {
  const stopping = new AbortController();
  connection.serverStopped?.addEventListener("abort", () => stopping.abort());
  const lines: Record<string, unknown>[] = [];
  let isDead = false;
  const { promise: started, resolve: onStarted } = Promise.withResolvers<void>();
  const ended = runController({
    connection,
    settings: options.settings ?? settings(),
    namespace: options.namespace ?? "decant",
    identity: options.identity ?? "replica",
    metricsPort: options.metricsPort ?? 0,
    apiPort: options.apiPort,
    peerNamespaces: ["cdi"],
    log: openControllerLog({ verbosity: 1, write: (line) => void lines.push(JSON.parse(line)), now: () => new Date() }),
    clock: options.clock ?? systemClock,
    signal: stopping.signal,
    onCall: (verb, kind, subject) => {
      if (isDead) throw new Error("killed");
      options.onCall?.(verb, kind, subject);
    },
    onStarted,
  });
  ended.catch(() => undefined);
  return {
    started,
    ended,
    lines,
    stop: async () => {
      stopping.abort();
      return await ended;
    },
    kill: async () => {
      isDead = true;
      stopping.abort();
      await ended.catch(() => undefined);
    },
  };
}

/** Polls `isTrue`. @throws Error with the text of `describe` on timeout */
export async function until(isTrue: () => boolean, describe: () => string, timeoutMs = 60_000): Promise<void> {
  const deadline = Date.now() + timeoutMs;
  while (!isTrue()) {
    if (Date.now() > deadline) throw new Error(`timed out after ${timeoutMs} ms: ${describe()}`);
    await sleep(2);
  }
}
