/**
 * Scrapes the progress of running workers (`45.31%`), its speed, and what they wait for, from their metrics endpoints. The endpoint and its self-signed
 * certificate are untrusted, so size and time are limited, and only numbers and known labels are read.
 */
import https from "node:https";
import net from "node:net";
import { defined } from "../api/defined.ts";
import type { Pod } from "../api/kube.ts";
import { nextDelayMs } from "../kube/backoff.ts";
import { sendRequest, readText } from "../kube/http-exchange.ts";
import { PROGRESS_METRIC } from "../../importer/contract/progress-metric.ts";
import { PAUSE_METRIC, pauseText } from "../../importer/contract/server-pause.ts";
import { RATE_METRIC, speedText, TIME_LEFT_METRIC } from "../../importer/contract/speed-metrics.ts";
import { WAIT_METRIC, WHOLE_COPY_CAUSES, WHOLE_COPY_METRIC } from "../../importer/contract/waits.ts";

export interface WorkerProgress {
  readonly progress: string | undefined;
  readonly waitingFor: string | undefined;
  readonly speed?: string;
}

export interface MetricsEndpoint {
  readonly host: string;
  readonly port: number;
  readonly ownerUid: string;
}

const METRICS_PORT = 8443;
const METRICS_PORT_NAME = "metrics";
const TIMEOUT_MS = 2_000;
const MAX_PAGE_BYTES = 256 * 1024;

/** @returns undefined unless a worker is running */
export function metricsEndpointOf(pod: Pod | undefined): MetricsEndpoint | undefined {
  const host = pod?.status?.podIP;
  if (pod === undefined || host === undefined || host === "" || pod.status?.phase !== "Running") return undefined;
  if (pod.metadata.deletionTimestamp !== undefined) return undefined;
  const { containers } = pod.spec;
  const ownerUid = containers.flatMap(({ env }) => env ?? []).find(({ name }) => name === "OWNER_UID")?.value;
  if (ownerUid === undefined || ownerUid === "") return undefined;
  const ports = containers.flatMap((one) => one.ports ?? []);
  const port = ports.find(({ name }) => name === METRICS_PORT_NAME)?.containerPort ?? METRICS_PORT;
  return { host, port, ownerUid };
}

/**
 * Reads the progress from a metrics page. Returns undefined if there is no usable value, and also for 100 %, which the
 * worker reaches before its last steps.
 */
export function progressIn(page: string, ownerUid: string): string | undefined {
  const start = `${PROGRESS_METRIC.name}{${PROGRESS_METRIC.label}="${ownerUid}"} `;
  const line = page.split("\n").find((one) => one.startsWith(start));
  const number = /^(\d{1,3}(?:\.\d+)?)\s*$/.exec(line?.slice(start.length) ?? "")?.[1];
  if (number === undefined || number.startsWith("100")) return undefined;
  return `${Number(number).toFixed(2)}%`;
}

const PAUSE_LINE = new RegExp(`^${PAUSE_METRIC.name}\\{${PAUSE_METRIC.label}="(\\d{3})"\\} (\\d{1,8})$`, "m");

function waitIn(page: string): string | undefined {
  const [, status, seconds] = PAUSE_LINE.exec(page) ?? [];
  if (status !== undefined) return pauseText({ status: Number(status), seconds: Number(seconds) });
  return WAIT_METRIC.values.find((wait) => isSet(page, WAIT_METRIC, wait));
}

function isSet(
  page: string,
  { name, label }: { readonly name: string; readonly label: string },
  value: string,
): boolean {
  return page.includes(`\n${name}{${label}="${value}"} 1`);
}

const RATE_LINE = new RegExp(`^${RATE_METRIC.name} (\\d{1,15})$`, "m");
const TIME_LEFT_LINE = new RegExp(`^${TIME_LEFT_METRIC.name} (?:(\\d{1,9})|.*)$`, "m");

function speedIn(page: string): string | undefined {
  const [, rate] = RATE_LINE.exec(page) ?? [];
  const left = TIME_LEFT_LINE.exec(page);
  const speed = rate && speedText(Number(rate), left === null ? undefined : Number(left[1]));
  const [, cause] = Object.entries(WHOLE_COPY_CAUSES).find(([code]) => isSet(page, WHOLE_COPY_METRIC, code)) ?? [];
  return cause === undefined ? speed : `Copying the whole disk, because ${cause}${speed ? `: ${speed}` : ""}`;
}

/** @returns undefined on a timeout; the worker may be starting or exiting */
export async function scrapeProgress({ host, port, ownerUid }: MetricsEndpoint): Promise<WorkerProgress | undefined> {
  const page = await readPage(host, port);
  if (page === undefined) return undefined;
  return { progress: progressIn(page, ownerUid), waitingFor: waitIn(page), ...defined({ speed: speedIn(page) }) };
}

async function readPage(host: string, port: number): Promise<string | undefined> {
  const url = `https://${net.isIPv6(host) ? `[${host}]` : host}:${port}/metrics`;
  const agent = new https.Agent({ rejectUnauthorized: false });
  try {
    const response = await sendRequest({ url, method: "GET", agent, headers: {}, timeoutMs: TIMEOUT_MS });
    const page = await readText(response, MAX_PAGE_BYTES);
    return response.status === 200 ? page : undefined;
  } catch {
    return undefined;
  }
}

export interface ProgressOptions {
  /** The endpoints of all running workers, by queue key. */
  readonly endpoints: () => ReadonlyMap<string, MetricsEndpoint>;
  /** Changes when the key's objects are replaced by others of the same name. */
  readonly identityOf: (key: string) => string;
  readonly onProgress: (key: string) => void;
  readonly now: () => number;
  readonly scrape?: (page: MetricsEndpoint) => Promise<WorkerProgress | undefined>;
}

const CONCURRENT_SCRAPES = 16;

const SHOWN = ["progress", "waitingFor", "speed"] as const;

/**
 * The pause between scrapes grows, because each new progress value costs two API writes (PVC and DataVolume). A very
 * short import is never scraped; a longer one is scraped four times in its first minute, then twice a minute.
 */
const BACKOFF = { minMs: 2_000, maxMs: 30_000 };

interface LastScrape {
  readonly identity: string;
  /** Undefined before the first value. */
  readonly value: WorkerProgress | undefined;
  readonly pauseMs: number;
  /** The time of the next scrape. */
  readonly dueAt: number;
}

/** The last progress of each worker. */
export class Progress {
  readonly #options: ProgressOptions;
  readonly #known = new Map<string, LastScrape>();

  constructor(options: ProgressOptions) {
    this.#options = options;
  }

  of(key: string): WorkerProgress | undefined {
    return this.#lastOf(key)?.value;
  }

  /** Scrapes each running worker that is due, a few at a time. */
  async scrapeAll(): Promise<void> {
    const { endpoints: all, scrape = scrapeProgress, onProgress, now } = this.#options;
    const endpoints = all();
    for (const key of this.#known.keys()) if (!endpoints.has(key)) this.#known.delete(key);
    const waiting = [...endpoints].filter(([key]) => this.#isDue(key));
    const scrapeNext = async (): Promise<void> => {
      for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
        const [key, page] = next;
        const scraped = await scrape(page);
        const before = this.#lastOf(key);
        if (before === undefined || scraped === undefined) continue;
        const value = { ...scraped, progress: scraped.progress ?? before.value?.progress };
        if (SHOWN.every((field) => value[field] === before.value?.[field])) continue;
        const pauseMs = nextDelayMs(BACKOFF, before.pauseMs);
        this.#known.set(key, { ...before, value, pauseMs, dueAt: now() + pauseMs });
        onProgress(key);
      }
    };
    await Promise.all(Array.from({ length: Math.min(CONCURRENT_SCRAPES, waiting.length) }, scrapeNext));
  }

  #lastOf(key: string): LastScrape | undefined {
    const last = this.#known.get(key);
    return last !== undefined && last.identity === this.#options.identityOf(key) ? last : undefined;
  }

  /** A new worker's first scrape is delayed. */
  #isDue(key: string): boolean {
    const now = this.#options.now();
    const known = this.#lastOf(key);
    if (known !== undefined) return known.dueAt <= now;
    const identity = this.#options.identityOf(key);
    this.#known.set(key, { identity, value: undefined, pauseMs: BACKOFF.minMs, dueAt: now + BACKOFF.minMs });
    return false;
  }
}
