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
  /** Rejects once the download is closed. */
  sample(ms: number): Promise<RateSample>;
  /**
   * Measures the total rate with one trial connection added. The trial's bytes are discarded, because using them would
   * mean abandoning the response that is streaming the whole file, which cannot be undone.
   */
  probe(ms: number): Promise<number>;
}

const STEPS = [4, 8, 16];
const MIN_GAIN = 1.2;
const MIN_STARVED = 0.5;
const SAMPLE_MS = 500;
/**
 * The pause before more connections are tried again, after they brought no gain. Trying again is worthwhile because a
 * sample can mislead, limits change, and a server that refused connections can recover.
 */
const BACKOFF = { firstMs: 2000, factor: 4, maxMs: 32_000 };

/** Keeps adjusting `download.connections` until the download is closed, which makes `sample` reject. */
export async function tuneConnections(download: TunedDownload): Promise<never> {
  // Discard the first sample: buffered data and a server's initial burst say nothing about the rate.
  await download.sample(SAMPLE_MS / 2);
  for (let failures = 0; ;) {
    const before = await download.sample(SAMPLE_MS);
    const more = STEPS.find((step) => step > download.connections);
    if (more === undefined || before.starved < MIN_STARVED || before.bytesPerMs === 0) continue;
    if (await tryConnections(download, more, before.bytesPerMs * MIN_GAIN)) continue;
    await download.sample(backoffMs(BACKOFF, ++failures));
  }
}

async function tryConnections(download: TunedDownload, more: number, wantedRate: number): Promise<boolean> {
  const { connections } = download;
  if (connections === 1 && (await download.probe(SAMPLE_MS)) < wantedRate) return false;
  download.connections = more;
  // Discard the sample that includes handshakes and TCP slow start.
  await download.sample(SAMPLE_MS);
  if ((await download.sample(2 * SAMPLE_MS)).bytesPerMs >= wantedRate) return true;
  download.connections = connections;
  return false;
}
