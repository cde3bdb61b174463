/**
 * Reads an object from AWS S3 or a compatible service, as a URL with signed requests.
 *
 * A rejected request is repeated to read its error body, which may reveal the bucket's region or clock skew. The region
 * and the clock are each corrected at most once. Without credentials, requests are anonymous.
 */
import { closeOnFailure } from "../../system/or-interrupted.ts";
import { clientFor, openUrl, type HttpSource } from "../http.ts";
import { findAwsCredentials } from "./aws-credentials.ts";
import type { AwsSigning } from "./aws-authorizer.ts";
import { withProfileSettings } from "./aws-profile.ts";
import { MAX_RESPONSE_LENGTH, readS3Error, s3Failure, type S3ErrorResponse } from "./s3-error.ts";
import { inRegion, parseS3Object, urlOf, type S3Object } from "./s3-object.ts";
import { SourceError } from "../../errors.ts";
import { readDocument } from "../../http/document.ts";
import type { HttpClient } from "../../http/http-client.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import type { Clock } from "../../http/timing/clock.ts";
import { SourceLocation } from "../../http/request/source-location.ts";
import { withAmbientCredentials } from "../ambient-credentials.ts";
import type { Warnings } from "../../warnings.ts";

export interface S3Keys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

export interface OpenS3Options {
  /** `http.auth` is ignored. */
  readonly http: HttpOptions;
  /** Default: from the environment, a profile or a role, else anonymous. */
  readonly credentials?: S3Keys | undefined;
  /** Takes the endpoint, region and CA bundle only from `env`. */
  readonly skipsProfile?: boolean;
  /** Overrides the region in the URL or the environment. */
  readonly region?: string | undefined;
  /** Replaces the default advice in the error for a denied anonymous request. */
  readonly anonymousRemedy?: string | undefined;
  /** Cancels opening. */
  readonly signal?: AbortSignal | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly warnings?: Warnings | undefined;
  readonly clock?: Clock;
}

/** An object and its signing parameters. */
interface SignedObject {
  readonly object: S3Object;
  readonly signing: AwsSigning | undefined;
}

/** A request corrected after an error response. */
interface Correction extends SignedObject {
  readonly kind: "region" | "clock";
}

/** The statuses whose body is read to find the cause. Some services report it in a redirect that has no Location. */
const READ_STATUSES: readonly number[] = [200, 206, 301, 302, 307, 308, 400, 401, 403, 404, 405, 410, 416];

/**
 * @param name `s3://bucket/key`, or `http(s)://endpoint/bucket/key`
 * @throws UsageError if it does not name an object; SourceError, FormatError
 */
export async function openS3(name: string, options: OpenS3Options): Promise<HttpSource> {
  const env = options.skipsProfile ? options.env : await withProfileSettings(options.env, name);
  const { trust } = options.http;
  const files = [...new Set([...(trust.files ?? []), env["AWS_CA_BUNDLE"] || []].flat())];
  const resolved = { ...options, env, http: { ...options.http, trust: { ...trust, files } } };
  const object = parseS3Object(name, resolved);
  const source = await withAmbientCredentials(
    () => signingFor(object, resolved),
    (signing) => openSigned({ object, signing }, resolved),
    options,
  );
  return { ...source, reopen: () => openS3(name, options) };
}

async function openSigned(first: SignedObject, options: OpenS3Options): Promise<HttpSource> {
  const { object } = first;
  let signed = first;
  for (const done: Correction["kind"][] = []; ;) {
    const { signing } = signed;
    const url = urlOf(signed.object);
    const service = signing === undefined ? undefined : ({ kind: "aws", ...signing } as const);
    const access = { ...options, http: { ...options.http, auth: undefined }, service };
    try {
      const source = await openUrl(url, { ...access, isAtomic: true });
      return { ...source, name: object.name };
    } catch (error) {
      const client = clientFor(access);
      const response = await closeOnFailure(client, options.signal, () => fetchErrorResponse(client, url, error));
      const correction = response === undefined ? undefined : correct(signed, response, client.clock.now());
      client.close();
      if (response === undefined) throw error;
      if (correction === undefined || done.includes(correction.kind)) {
        throw (
          s3Failure(
            response,
            { name: object.name, host: new URL(url).host },
            signing === undefined,
            options.anonymousRemedy,
          ) ?? error
        );
      }
      done.push(correction.kind);
      signed = correction;
    }
  }
}

async function signingFor(object: S3Object, options: OpenS3Options): Promise<AwsSigning | undefined> {
  const { credentials: given, env, http } = options;
  const credentials =
    given === undefined
      ? await findAwsCredentials(env, object.region, http)
      : { ...given, sessionToken: given.sessionToken, expiresAtMs: undefined };
  if (credentials === undefined) return undefined;
  return { credentials, region: object.region, profile: env["AWS_PROFILE"] || undefined, clockOffsetMs: 0 };
}

/**
 * Repeats a failed request to read the S3 error in its body. Returns undefined if `error` did not come from an error
 * response, or if the request now gets none.
 */
async function fetchErrorResponse(
  client: HttpClient,
  url: string,
  error: unknown,
): Promise<S3ErrorResponse | undefined> {
  if (!(error instanceof SourceError) || !isErrorResponse(error)) return undefined;
  const request = { headers: { Range: "bytes=0-0" }, statuses: READ_STATUSES };
  try {
    const response = await readDocument(client, SourceLocation.parse(url), request, MAX_RESPONSE_LENGTH);
    return response.status < 300 ? undefined : readS3Error(response);
  } catch {
    return undefined;
  }
}

/**
 * Whether the service itself sent an error response. Overload statuses are excluded, since they were already retried.
 */
function isErrorResponse({ code, context }: SourceError): boolean {
  const { proxy, errno, stalled, status } = context;
  if (proxy === true || errno !== undefined || stalled === true) return false;
  if (typeof status === "number" && !READ_STATUSES.includes(status)) return false;
  return code === "SOURCE_DENIED" || code === "SOURCE_NOT_FOUND" || code === "SOURCE_UNAVAILABLE";
}

function correct({ object, signing }: SignedObject, response: S3ErrorResponse, nowMs: number): Correction | undefined {
  const { code, region, servedAtMs } = response;
  if (region !== undefined && region !== object.region) {
    return {
      kind: "region",
      object: inRegion(object, region),
      signing: signing === undefined ? undefined : { ...signing, region },
    };
  }
  if (code === "RequestTimeTooSkewed" && signing !== undefined && servedAtMs !== undefined) {
    return { kind: "clock", object, signing: { ...signing, clockOffsetMs: servedAtMs - nowMs } };
  }
  return undefined;
}
