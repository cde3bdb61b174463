/**
 * Maps request failures to error codes, and decides whether to retry.
 */
import { amended, type ErrorDetails } from "../../formats/errors.ts";
import { STATUS_CODES } from "node:http";
import { advise, type Remedy } from "../../formats/remedy.ts";
import { JOB_CREDENTIALS, OPTION } from "../options.ts";
import { SourceError, type SourceErrorCode, type SourceErrorContext } from "../errors.ts";
import { expiredAt } from "./request/signed-url.ts";
import type { SourceLocation } from "./request/source-location.ts";
import { codeOf, reasonOf } from "../network/redact.ts";
import { parseRetryAfter } from "./timing/retry-delay.ts";
import type { ResponseHeaders } from "./response/representation.ts";
import { PROXY_REASON, PROXY_STATUS, unsupportedScheme } from "../network/tunnel-failure.ts";
import { UNKNOWN_THUMBPRINT } from "../network/thumbprint.ts";

export interface Failure {
  readonly error: SourceError;
}

const SENT = {
  login: "Check the credentials that were sent.",
  headers: "No login was sent, only the extra headers.",
  nothing: "No credentials were sent.",
} as const;

export type Sent = keyof typeof SENT;

/** Certificate errors of OpenSSL and Node.js, and handshake failures. */
const TLS_CODES =
  /^(ERR_TLS_|ERR_SSL_|CERT_|CRL_|UNABLE_TO_|DEPTH_ZERO_|SELF_SIGNED_|ERROR_IN_C|INVALID_|PATH_LENGTH_|HOSTNAME_MISMATCH$|EPROTO$)/;

const DAMAGED_RECORD = "BAD_RECORD_MAC";

const TRANSIENT_CODES = new Set([
  "ECONNREFUSED",
  "ECONNRESET",
  "ECONNABORTED",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ENETDOWN",
  "EHOSTDOWN",
  "EPIPE",
  "ETIMEDOUT",
  "EAI_AGAIN",
  "ERR_STREAM_PREMATURE_CLOSE",
]);

/**
 * Describes a request that got no response, or a truncated body.
 * @param proxy named in the message, since the failure may be the proxy's
 */
export function connectionFailure(error: unknown, location: SourceLocation, proxy?: URL): Failure {
  const code = codeOf(error) ?? "";
  if (code.startsWith(PROXY_STATUS)) {
    const [status, scheme] = code.slice(PROXY_STATUS.length).split("_");
    return proxyFailure(Number(status), scheme, location, proxy);
  }
  const reason = tlsProblem(error)?.reason;
  if (reason !== undefined) {
    const isOfProxy = proxy !== undefined && (location.current.protocol === "http:" || reason.startsWith(PROXY_REASON));
    const message = `the TLS handshake with ${isOfProxy ? `the proxy ${proxy.host}` : location.current.host} failed: ${reason}`;
    const remedy = tlsRemedy(code, reason, isOfProxy);
    return failureOf(location, false, "SOURCE_TLS", message, { remedy, context: { reason: code } });
  }
  const by = proxy === undefined ? "" : ` through the proxy ${proxy.host}`;
  return failureOf(
    location,
    TRANSIENT_CODES.has(code) || code.endsWith(DAMAGED_RECORD),
    "SOURCE_UNAVAILABLE",
    `cannot read ${location.nameWithMirror}${by}`,
    {
      cause: causeOf(error),
      remedy: bypassRemedy(location, proxy),
      context: { errno: code, ...(proxy === undefined ? {} : { proxy: true }) },
    },
  );
}

/** Undefined unless the error is that of a certificate or a TLS handshake. */
export function tlsProblem(
  error: unknown,
): { readonly reason: string; readonly remedy: Remedy | undefined } | undefined {
  const code = codeOf(error) ?? "";
  if (!TLS_CODES.test(code) || code.endsWith(DAMAGED_RECORD)) return undefined;
  // Drop Node.js's advice, which names a flag that decant does not have, and OpenSSL's codes and source path.
  const reason = reasonOf(error)
    .replace(/; if the root CA is installed locally.*/, "")
    .replace(/\w+:error:\w+:SSL routines:[^:]*:([^:]+):.*/s, "$1");
  return { reason, remedy: tlsRemedy(code, reason, false) };
}

/** node-fetch's error contains the URL with its query string, so only the reason is kept. */
export function causeOf(error: unknown): Error {
  const code = codeOf(error);
  return Object.assign(new Error(reasonOf(error)), code === undefined ? {} : { code });
}

function tlsRemedy(code: string, reason: string, isOfProxy: boolean): Remedy | undefined {
  if (code === UNKNOWN_THUMBPRINT) return THUMBPRINT_REMEDY;
  if (/wrong.version.number|packet.length.too.long/i.test(`${code} ${reason}`))
    return isOfProxy ? "The proxy does not use TLS: begin its URL with http://." : NO_TLS_REMEDY;
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") return NAME_REMEDY;
  if (code === "CERT_HAS_EXPIRED" || code === "CERT_NOT_YET_VALID") return DATE_REMEDY;
  if (CLIENT_REFUSED.test(code)) return CLIENT_REMEDY;
  return UNKNOWN_ISSUER.test(code) ? ISSUER_REMEDY : undefined;
}

const NO_TLS_REMEDY = advise`That port does not use TLS. Correct it, or connect unencrypted with http://, or to a registry with ${OPTION.insecureRegistry}.`;

const UNKNOWN_ISSUER = /SELF_SIGNED_CERT|^UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)|^CERT_(?:UNTRUSTED|SIGNATURE_FAILURE)/;
const ISSUER_REMEDY = advise`Pass the certificate of its issuing CA with ${OPTION.cacert}, or disable TLS certificate verification.`;

const NAME_REMEDY = "Use a host name that the certificate lists, or have it issued for this name or address.";

const DATE_REMEDY = "Check this machine's clock. If that is right, the server's certificate or its CA must be renewed.";

/**
 * TLS alerts with which a server may reject a client certificate. TLS 1.2 has no specific alert for a missing
 * certificate, so the generic handshake failure is included.
 */
const CLIENT_REFUSED = /ALERT_(?:\w*CERTIFICATE|UNKNOWN_CA|HANDSHAKE_FAILURE)/;
const PASS_CERTIFICATE = advise`pass one that it accepts with ${OPTION.certAndKey}`;
export const CLIENT_REMEDY = advise`If the server requires a client certificate, ${{ local: PASS_CERTIFICATE, job: PASS_CERTIFICATE, pod: "download the image yourself and upload it" }}.`;

const THUMBPRINT_REMEDY = advise`If the server's console shows that thumbprint, pass it with ${OPTION.thumbprint}; or pass the CA certificate with ${OPTION.cacert}.`;

export function stallFailure(location: SourceLocation, limitMs: number, proxy?: URL): Failure {
  const by = proxy === undefined ? "" : ` through the proxy ${proxy.host}`;
  const message = `${location.nameWithMirror} timed out: no data for ${limitMs / 1000} seconds${by}`;
  const remedy = advise`To wait longer, raise ${OPTION.stallTimeout}.`;
  return failureOf(location, true, "SOURCE_UNAVAILABLE", message, { remedy, context: { stalled: true } });
}

function proxyFailure(status: number, scheme: string | undefined, location: SourceLocation, proxy?: URL): Failure {
  const message = `the proxy refused to connect to ${location.current.host}: it returned ${statusText(status)}`;
  const context = { status, proxy: true };
  if (status === 407)
    return failureOf(location, false, "SOURCE_DENIED", message, { remedy: proxyRemedy(scheme), context });
  return failureOf(location, isTransientStatus(status), "SOURCE_UNAVAILABLE", message, {
    remedy: bypassRemedy(location, proxy),
    context,
  });
}

function bypassRemedy({ current }: SourceLocation, proxy: URL | undefined): Remedy | undefined {
  return proxy && { local: `To bypass the proxy ${proxy.host}, add ${current.hostname} to no_proxy.` };
}

function proxyRemedy(unsupported: string | undefined): string {
  return unsupported === undefined
    ? "Give the right user name and password in the proxy URL."
    : `The proxy asks for ${unsupported} authentication, and decant supports only Basic. Use a local proxy that logs in for you.`;
}

interface Refusal {
  readonly status: number;
  readonly headers: ResponseHeaders;
  readonly sent?: Sent;
  /** Whether the server has accepted an earlier request of this transfer. */
  readonly isContinuation?: boolean;
}

/**
 * Describes a response with an unexpected status.
 * @param nowMs stands in for a missing Date header, to which Retry-After and a link's expiry are compared
 * @param asRegistry the user named the source as a container registry, so the error does not suggest docker://
 * @param proxy named in the message for plain http, where the response may come from the proxy itself
 */
export function statusFailure(
  refusal: Refusal,
  location: SourceLocation,
  nowMs: number,
  asRegistry = false,
  proxy?: URL,
): Failure {
  const { status, headers } = refusal;
  const serverMs = Date.parse(headers.get("date") ?? "") || nowMs;
  const expiry = passedExpiry(refusal, location, serverMs);
  const remedy = expiry === undefined ? remedyFor(refusal, location, asRegistry) : RENEW_LINK;
  const isTransient = isTransientStatus(status);
  const retryAfterMs = isTransient ? parseRetryAfter(headers.get("retry-after"), serverMs) : undefined;
  const via = location.current.protocol === "http:" ? proxy?.host : undefined;
  const by = via === undefined ? "" : ` through the proxy ${via}`;
  return failureOf(
    location,
    isTransient,
    codeFor(status),
    `${location.nameWithMirror}${by} returned ${statusText(status)}${expiry === undefined ? "" : `: the link expired at ${expiry}`}`,
    {
      ...(remedy === undefined ? {} : { remedy }),
      context: {
        status,
        ...(expiry && { expired: true }),
        ...(via && { via }),
        ...(retryAfterMs !== undefined && { retryAfterMs }),
      },
    },
  );
}

const RENEW_LINK: Remedy = {
  local: "Get a new link.",
  job: "Get a new link.",
  pod: "Create the DataVolume again with a new link.",
};

/**
 * When the user's link expired, if that explains the refusal: GCS answers 400, Swift 401 and the others 403. The server's
 * clock decides. A redirect to another signature shows that the link itself was accepted.
 */
function passedExpiry({ status }: Refusal, { first, current }: SourceLocation, serverMs: number): string | undefined {
  if (![400, 401, 403].includes(status) || current.search !== first.search) return undefined;
  const expiry = expiredAt(first, serverMs);
  return expiry && timeText(expiry);
}

/** The error for a Retry-After that is longer than decant waits. */
export function pauseTooLong(error: SourceError, nowMs: number): SourceError {
  const seconds = Math.ceil((error.context.retryAfterMs ?? 0) / 1000);
  const end = new Date((Math.ceil(nowMs / 1000) + seconds) * 1000);
  const later = `Try again after ${timeText(end)}`;
  const orWait = advise`${later}, or raise ${OPTION.outageTimeout} to wait that long.`;
  return amended(error, {
    message: `${error.message}, and asks for a pause of ${seconds} seconds`,
    remedy: { local: orWait, job: orWait, pod: `It accepts requests again after ${timeText(end)}.` },
    context: { retryAt: end.toISOString() },
  });
}

function timeText(time: Date): string {
  return time
    .toISOString()
    .replace("T", " ")
    .replace(/\.\d+Z$/, " UTC");
}

/** Formats a status with its standard reason phrase, because the phrase that the server sent is untrusted text. */
function statusText(status: number): string {
  const text = STATUS_CODES[status];
  return text === undefined ? String(status) : `${status} ${text}`;
}

function codeFor(status: number): SourceErrorCode {
  if (status === 401 || status === 403 || status === 407) return "SOURCE_DENIED";
  if (status === 404 || status === 410) return "SOURCE_NOT_FOUND";
  return "SOURCE_UNAVAILABLE";
}

function failureOf(
  { mirror }: SourceLocation,
  isTransient: boolean,
  code: SourceErrorCode,
  message: string,
  details: ErrorDetails<SourceErrorContext>,
): Failure {
  const context = { ...details.context, ...(isTransient && { transient: true as const }), ...(mirror && { mirror }) };
  return { error: new SourceError(code, message, { ...details, context }) };
}

/** Whether an error from another library's HTTP client is transient, judging by its code or HTTP status. */
export function isOutage(error: unknown, status: unknown): boolean {
  return TRANSIENT_CODES.has(codeOf(error) ?? "") || isTransientStatus(Number(status));
}

/**
 * Whether a failure may pass, given that the same URL has already delivered bytes. Its name and path are then no typos:
 * a machine that is offline finds no name and has no address, and a restarting server may answer 404.
 */
export function mayPass({ context }: SourceError): boolean {
  const isOffline = ["ENOTFOUND", "EAI_FAIL", "EADDRNOTAVAIL"].includes(String(context.errno));
  return context.transient === true || context.status === 404 || isOffline;
}

function isTransientStatus(status: number): boolean {
  // 520 to 524: Cloudflare cannot reach the origin.
  return [408, 429, 500, 502, 503, 504, 520, 521, 522, 523, 524].includes(status);
}

function remedyFor(
  { status, headers, sent, isContinuation }: Refusal,
  location: SourceLocation,
  asRegistry: boolean,
): Remedy | undefined {
  if (status === 407) return proxyRemedy(unsupportedScheme(headers.get("proxy-authenticate")));
  // nginx reports a missing client certificate with status 400, after the TLS handshake has succeeded.
  if (status === 400 && location.current.protocol === "https:" && headers.get("server")?.startsWith("nginx"))
    return CLIENT_REMEDY;
  if (codeFor(status) === "SOURCE_UNAVAILABLE") return undefined;
  const challenge = headers.get("www-authenticate") ?? "";
  const isRegistry =
    /^\s*bearer\b.*\bservice=/i.test(challenge) || Boolean(headers.get("docker-distribution-api-version"));
  if (isRegistry && !asRegistry)
    return advise`This looks like a container registry: specify the image${{ local: "", job: "", pod: " in source.registry" }} as docker://${location.first.host}/NAME:TAG.`;
  if (codeFor(status) !== "SOURCE_DENIED") return undefined;
  if (!location.isTrusted && !asRegistry)
    return "Credentials and headers do not follow a redirect to another server. If that server needs them, use its URL.";
  const hasQuery = location.current.search !== "";
  if (isContinuation === true && (sent !== "nothing" || hasQuery))
    return "The credentials were accepted at first, and may have expired. Use credentials that last for the whole download.";
  const check = hasQuery ? "Check the credentials, including any in the URL's query." : "Check the credentials.";
  const isAnonymous = sent === "nothing" && !hasQuery;
  if ((status !== 401 && !isAnonymous) || sent === undefined || asRegistry) return check;
  const fact = sent === "nothing" && hasQuery ? "No login was sent, only the URL's query." : SENT[sent];
  return {
    local: `${fact} A login goes into ~/.netrc.`,
    job: `${fact} A login goes into ${JOB_CREDENTIALS}, and a token's header into IMPORTER_EXTRA_HEADER_0.`,
    pod: check,
  };
}
