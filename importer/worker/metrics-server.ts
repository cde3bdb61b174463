/**
 * The worker's metrics endpoint: HTTPS on port 8443 with a self-signed certificate, no authentication, and the same
 * response on every path. A controller scrapes it as often as every two seconds, so responses come from memory and
 * never wait for the import.
 *
 * The key is generated at start and never stored; scrapers do not verify it. Libraries are loaded only when the server
 * starts. If the server cannot start, the caller logs that and the import continues.
 */
import https from "node:https";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import type { Registry } from "prom-client";
import { tlsProfileOptions } from "../contract/tls-profile.ts";
import { CLONE_PROGRESS_METRIC, PROGRESS_METRIC, ProgressScale } from "../contract/progress-metric.ts";
import { PAUSE_METRIC } from "../contract/server-pause.ts";
import type { ServerPause } from "../http/timing/outage.ts";
import type { Usage } from "../processor/usage.ts";
import { registerSpeed } from "./speed-gauges.ts";
import { registerUsage } from "./usage-metrics.ts";
import { WAIT_METRIC, WHOLE_COPY_METRIC } from "../contract/waits.ts";
import type { Wait } from "../waits.ts";

export interface MetricsServerOptions {
  /** 0 picks a free port. */
  readonly port: number;
  /** The progress metric's label; undefined omits the metric. */
  readonly ownerUid: string | undefined;
  readonly isClone?: boolean;
  readonly tlsProfile?: string | undefined;
  /** Called on each scrape. Both values are in bytes, and the total may be unknown. */
  readonly progress: () => { readonly done: number; readonly total: number | undefined };
  /** Called on each scrape. A clone has none. */
  readonly usage?: (() => Usage | undefined) | undefined;
  /** Called on each scrape. */
  readonly delays?: (() => Delays) | undefined;
}

/** Why an import takes longer than its data would. */
export interface Delays {
  readonly serverPause?: ServerPause | undefined;
  readonly wait?: Wait | undefined;
  readonly wholeCopyCause?: string | undefined;
}

type LabelledMetric = Readonly<Record<"name" | "help" | "label", string>>;

export interface MetricsServer {
  readonly port: number;
  /** Stops immediately and drops open connections. */
  close(): Promise<void>;
}

export const METRICS_PORT = 8443;

/** The certificate's common name, as in CDI. */
const HOST_NAME = "cloner_target";

/** Applies to the TLS handshake and to the request headers. */
const HEADER_TIMEOUT_MS = 10_000;

/** How often the timeouts are checked. */
const CHECK_INTERVAL_MS = 1000;

/**
 * Only a controller and perhaps Prometheus connect. The limit is much higher to allow for port probes: if a connection
 * closes before its TLS handshake, Node.js keeps counting it until HEADER_TIMEOUT_MS has passed.
 */
export const MAX_CONNECTIONS = 64;

/** @throws Error if the port is unavailable or a library is missing */
export async function startMetricsServer(options: MetricsServerOptions): Promise<MetricsServer> {
  const registry = await makeRegistry(options);
  const { makeCertificate } = await import("./metrics-certificate.ts");
  const server = https.createServer(
    {
      ...makeCertificate(HOST_NAME),
      ...tlsProfileOptions(options.tlsProfile),
      handshakeTimeout: HEADER_TIMEOUT_MS,
      headersTimeout: HEADER_TIMEOUT_MS,
      requestTimeout: HEADER_TIMEOUT_MS,
      connectionsCheckingInterval: CHECK_INTERVAL_MS,
    },
    (request, response) => void respond(registry, request, response),
  );
  server.maxConnections = MAX_CONNECTIONS;
  const sockets = openSockets(server);
  // The server must not keep the process alive.
  server.unref();
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(options.port, () => {
      server.off("error", reject);
      resolve();
    });
  });
  // Later errors concern single connections, not the import.
  server.on("error", () => undefined);
  const sampling = await registerSpeed(registry, options.progress);
  return {
    port: (server.address() as AddressInfo).port,
    close: () =>
      new Promise((resolve) => {
        sampling[Symbol.dispose]();
        registry.clear();
        server.close(() => resolve());
        for (const socket of sockets) socket.destroy();
      }),
  };
}

/** Tracks all sockets, because closeAllConnections skips those still before the handshake. */
function openSockets(server: https.Server): ReadonlySet<Socket> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
  });
  return sockets;
}

async function makeRegistry(options: MetricsServerOptions): Promise<Registry> {
  const { ownerUid, progress, usage, delays, isClone = false } = options;
  const { Counter, Gauge, Registry, collectDefaultMetrics } = await import("prom-client");
  const registry = new Registry();
  collectDefaultMetrics({ register: registry });
  if (usage !== undefined) await registerUsage(registry, usage);
  /** A gauge that has a sample only while its label has a value. */
  const register = (
    { name, help, label }: LabelledMetric,
    labelValue: () => string | number | undefined,
    value = (): number => 1,
  ): void => {
    const gauge = new Gauge({
      name,
      help,
      labelNames: [label],
      registers: [],
      collect() {
        const text = labelValue();
        this.reset();
        if (text !== undefined) this.set({ [label]: text }, value());
      },
    });
    registry.registerMetric(gauge);
  };
  if (delays !== undefined) {
    register(
      PAUSE_METRIC,
      () => delays().serverPause?.status,
      () => delays().serverPause?.seconds ?? 0,
    );
    register(WAIT_METRIC, () => delays().wait);
    register(WHOLE_COPY_METRIC, () => delays().wholeCopyCause);
  }
  if (ownerUid === undefined) return registry;
  const scale = new ProgressScale();
  for (const { name, help } of isClone ? [PROGRESS_METRIC, CLONE_PROGRESS_METRIC] : [PROGRESS_METRIC]) {
    const counter = new Counter({
      name,
      help,
      labelNames: [PROGRESS_METRIC.label],
      registers: [],
      collect() {
        const { done, total } = progress();
        // A Counter has no set(), so reset it and add the whole value. Adding differences would accumulate
        // floating-point error.
        this.reset();
        this.inc({ [PROGRESS_METRIC.label]: ownerUid }, scale.update(done, total));
      },
    });
    registry.registerMetric(counter);
  }
  return registry;
}

async function respond(registry: Registry, request: IncomingMessage, response: ServerResponse): Promise<void> {
  // Discard any request body.
  request.resume();
  if (request.method !== "GET" && request.method !== "HEAD") {
    response.writeHead(405, { allow: "GET, HEAD", connection: "close" }).end();
    return;
  }
  try {
    const page = Buffer.from(await registry.metrics());
    response.writeHead(200, { "content-type": registry.contentType, "content-length": page.length }).end(page);
  } catch {
    response.writeHead(500, { connection: "close" }).end();
  }
}
