/**
 * Reads the expiry time of presigned URLs. A service checks it only when a request starts, so a running download
 * continues after the URL expires, but later range requests fail.
 */

/** The slowest transfer rate that is assumed when judging whether a URL lasts, in bytes per millisecond: 1 MB/s. */
const SLOWEST_RATE = 1000;
const CLOCK_MARGIN_MS = 5 * 60 * 1000;

/** Whether the URL may expire before `size` bytes are read. Also true if its expiry time cannot be parsed. */
export function mayExpire(url: URL, size: number, nowMs: number): boolean {
  return !(expiryOf(url) > nowMs + CLOCK_MARGIN_MS + size / SLOWEST_RATE);
}

function expiryOf({ searchParams }: URL): number {
  const query = new Map([...searchParams].map(([name, value]) => [name.toLowerCase(), value]));
  for (const prefix of ["x-amz", "x-goog", "x-oss"]) {
    const lifetime = query.get(`${prefix}-expires`);
    const date = query.get(`${prefix}-date`)?.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)/, "$1-$2-$3:$4:");
    if (lifetime !== undefined) return Date.parse(date ?? "") + Number(lifetime) * 1000;
  }
  // `expires` is used by CloudFront and version 2 signatures, `temp_url_expires` by OpenStack Swift, `se` by Azure.
  const time = query.get("expires") ?? query.get("temp_url_expires") ?? query.get("se");
  if (time === undefined) return Infinity;
  return /^\d+$/.test(time) ? Number(time) * 1000 : Date.parse(time);
}
