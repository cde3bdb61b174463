/**
 * Reads the query of presigned URLs. A service checks the expiry time only when a request starts, so a running download
 * continues after the URL expires, but later range requests fail.
 */

/**
 * The parameters of each kind of signature, in lower case. A URL has that kind if it has all those that are `required`.
 * None of them selects an object, a version or an encoding, so `versionId`, `snapshot` and `rsce` must never be added.
 */
const SIGNATURES = [
  // S3 and GCS, version 4
  {
    required: "x-amz-signature",
    optional:
      "x-amz-algorithm x-amz-credential x-amz-date x-amz-expires x-amz-signedheaders x-amz-security-token x-amz-region-set",
  },
  {
    required: "x-goog-signature",
    optional: "x-goog-algorithm x-goog-credential x-goog-date x-goog-expires x-goog-signedheaders",
  },
  // S3 and GCS, version 2
  { required: "signature awsaccesskeyid", optional: "expires x-amz-security-token" },
  { required: "signature googleaccessid", optional: "expires" },
  // CloudFront
  { required: "signature key-pair-id", optional: "expires policy hash-algorithm" },
  // OpenStack Swift
  { required: "temp_url_sig", optional: "temp_url_expires temp_url_prefix temp_url_ip_range" },
  // Azure's service, account and user delegation SAS. GitHub's release assets have a token beside it.
  {
    required: "sig sv",
    optional: "sr sp st se si sip spr ss srt sdd ses skoid sktid skt ske sks skv skdutid saoid suoid sduoid scid jwt",
  },
];

/** These are known less exactly, so a new one is not trusted to continue a download. */
const OTHER_SIGNATURES = [
  // Alibaba OSS, Huawei OBS and Google Cloud CDN
  {
    required: "x-oss-signature",
    optional:
      "x-oss-signature-version x-oss-credential x-oss-date x-oss-expires x-oss-security-token x-oss-additional-headers x-oss-access-key-id security-token",
  },
  { required: "signature ossaccesskeyid", optional: "expires security-token" },
  ...["accesskeyid", "keyname"].map((key) => ({ required: `signature ${key}`, optional: "expires" })),
  // SourceForge's mirrors
  { required: "viasf st", optional: "e fid" },
  // nginx's secure links, and the tokens of Akamai, Cloudflare and other CDNs
  { required: "md5 expires", optional: "expires" },
  ...["__token__", "verify", "token"].map((required) => ({ required, optional: "expires" })),
];

const ALL_SIGNATURES = [...SIGNATURES, ...OTHER_SIGNATURES];

/** The slowest transfer rate that is assumed when judging whether a URL lasts, in bytes per millisecond: 1 MB/s. */
const SLOWEST_RATE = 1000;
const CLOCK_MARGIN_MS = 5 * 60 * 1000;

/** Whether the URL may expire before `size` bytes are read. Also true if its expiry time cannot be parsed. */
export function mayExpire(url: URL, size: number, nowMs: number): boolean {
  return !(expiryOf(queryOf(url)) > nowMs + CLOCK_MARGIN_MS + size / SLOWEST_RATE);
}

/** When a signed URL expired; undefined if it has not, or does not say. */
export function expiredAt(url: URL, nowMs: number): Date | undefined {
  // Outside a known signature, a parameter such as `expires` may mean anything.
  const [query, own] = [queryOf(url), signatureOf(url, ALL_SIGNATURES) ?? []];
  const expiryMs = expiryOf(new Map([...query].filter(([name]) => own.includes(name))));
  return expiryMs >= 0 && expiryMs <= nowMs ? new Date(expiryMs) : undefined;
}

/** What stays the same when a link is renewed; undefined if the URL has no known kind of signature. */
export function withoutSignature(url: URL): string | undefined {
  const [fields, own] = [fieldsOf(url), signatureOf(url, SIGNATURES)];
  return own && `${url.origin}${url.pathname}?${fields.filter((field) => !own.includes(nameOf(field))).join("&")}`;
}

/** The fields of the query that may select an object. */
export function selectingFields(url: URL): string[] {
  const own = signatureOf(url, ALL_SIGNATURES) ?? [];
  return fieldsOf(url).filter((field) => field !== "" && !own.includes(nameOf(field)));
}

/** The names of all parameters of the URL's kinds of signature. A CDN may add its own to that of its storage. */
function signatureOf(url: URL, kinds: typeof SIGNATURES): readonly string[] | undefined {
  const names = new Set(fieldsOf(url).map(nameOf));
  const found = kinds.filter(({ required }) => required.split(" ").every((name) => names.has(name)));
  return found.length === 0
    ? undefined
    : found.flatMap(({ required, optional }) => `${required} ${optional}`.split(" "));
}

function fieldsOf({ search }: URL): string[] {
  return search.slice(1).split("&");
}

export function nameOf(field: string): string {
  return field.replace(/=.*/, "").toLowerCase();
}

function queryOf({ searchParams }: URL): ReadonlyMap<string, string> {
  return new Map([...searchParams].map(([name, value]) => [name.toLowerCase(), value]));
}

function expiryOf(query: ReadonlyMap<string, string>): number {
  for (const prefix of ["x-amz", "x-goog", "x-oss"]) {
    const lifetime = query.get(`${prefix}-expires`);
    const date = query.get(`${prefix}-date`)?.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)/, "$1-$2-$3:$4:");
    if (lifetime !== undefined) return parseUtc(date ?? "") + Number(lifetime) * 1000;
  }
  // `expires` is used by CloudFront and version 2 signatures, and `temp_url_expires` by OpenStack Swift. Azure has `se`,
  // and `ske` for the key that signed the link.
  const times = [query.get("expires") ?? query.get("temp_url_expires") ?? query.get("se"), query.get("ske")];
  return Math.min(
    ...times.flatMap((time) => time ?? []).map((time) => (/^\d+$/.test(time) ? Number(time) * 1000 : parseUtc(time))),
  );
}

/** Date.parse would take a time without a zone as local. */
function parseUtc(time: string): number {
  return Date.parse(time.replace(/T[\d:.]+$/, "$&Z"));
}
