/**
 * Decides how many connections a download uses: one, and more only while they raise the rate.
 */
import { backoffMs } from "../http/timing/retry-delay.ts";

/** Measurements of a download over one sampling period. */
export interface RateSample {
  readonly bytesPerMs: number;
  /** The fraction of the period in which the download was idle, waiting for the network. */
  readonly starved: number;
}

export interface TunedDownload {
  connections: number;
  /** The most connections that may fetch data at once. */
  readonly limit: number;
  /** Rejects once the download is closed. */
  sample(ms: number): Promise<RateSample>;
  /**
   * Adds one trial connection while `use` runs. The trial's bytes are discarded, because using them would mean
   * abandoning the response that is streaming the whole file, which cannot be undone.
   * @param minLeft makes no trial unless the download has this many bytes left
   * @param use gets a function that measures the total rate. It is not called if no trial delivers data.
   */
  probe(minLeft: number, use: (rate: (ms: number) => Promise<number>) => Promise<void>): Promise<void>;
}

export const MAX_PARALLEL = 16;
const FIRST_STEP = 4;
const MIN_GAIN = 1.2;
/** A second connection with this gain adds its full rate, give or take the noise of a short sample. */
const FULL_GAIN = 1.75;
const MIN_STARVED = 0.5;
const SAMPLE_MS = 500;
/** Long enough to show that the rate has doubled, but not to show a small gain. */
const SHORT_MS = 200;
/**
 * The pause before more connections are tried again, after they brought no gain. Trying again is worthwhile because a
 * sample can mislead, limits change, and a server that refused connections can recover.
 */
const BACKOFF = { firstMs: 2000, factor: 4, maxMs: 32_000 };

/** Keeps adjusting `download.connections` until the download is closed, which makes `sample` reject. */
export async function tuneConnections(download: TunedDownload): Promise<never> {
  // Discard the first sample: buffered data and a server's initial burst say nothing about the rate.
  await download.sample(SHORT_MS);
  for (let failures = 0; ;) {
    const { connections, limit } = download;
    const { bytesPerMs, starved } = await download.sample(connections === 1 && failures === 0 ? SHORT_MS : SAMPLE_MS);
    if (connections === limit || starved < MIN_STARVED || bytesPerMs === 0) continue;
    const hasGained =
      connections === 1
        ? await leaveSingle(download, bytesPerMs)
        : await tryConnections(download, 2 * connections, bytesPerMs * MIN_GAIN);
    if (!hasGained) await download.sample(backoffMs(BACKOFF, ++failures));
  }
}

async function leaveSingle(download: TunedDownload, single: number): Promise<boolean> {
  let probed = 0;
  await download.probe(single * SAMPLE_MS, async (rate) => {
    probed = await rate(SHORT_MS);
    if (probed < single * FULL_GAIN) probed = (probed + (await rate(SAMPLE_MS - SHORT_MS))) / 2;
  });
  if (probed < single * MIN_GAIN) return false;
  if (probed < single * FULL_GAIN) {
    // The first sample may have been too short for so small a gain.
    if (probed < (await download.sample(SAMPLE_MS)).bytesPerMs * MIN_GAIN) return false;
  } else if (download.limit > FIRST_STEP) {
    // The limit pays only if the first step could not reach its rate.
    if (await tryConnections(download, download.limit, single * FIRST_STEP)) return true;
  }
  return await tryConnections(download, FIRST_STEP, single * MIN_GAIN);
}

async function tryConnections(download: TunedDownload, more: number, wantedRate: number): Promise<boolean> {
  const { connections, limit } = download;
  download.connections = Math.min(more, limit);
  // Discard the sample that includes handshakes and TCP slow start.
  await download.sample(SAMPLE_MS);
  if ((await download.sample(2 * SAMPLE_MS)).bytesPerMs > wantedRate) return true;
  download.connections = connections;
  return false;
}
