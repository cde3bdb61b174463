/**
 * Options of the HTTP client. They have their own module so that they can be imported without the client, which is
 * loaded only if the source is a URL.
 */
import type { AgentSettings } from "../network/agents.ts";
import type { Credentials } from "./request/authorization.ts";
import type { OutagePolicy } from "./timing/outage.ts";
import { noProxies } from "../network/proxies.ts";
import type { RateLimit } from "./timing/rate-limit.ts";
import type { ClientCertificate } from "../network/tls-trust.ts";

/** These options contain secrets, so they must not be logged. */
export interface HttpOptions extends AgentSettings {
  /** Sent only to the origin that the user specified. User info in the URL takes precedence. */
  readonly auth: Credentials | undefined;
  /** Sent only to the origin that the user specified. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** Presented only to the host that the user specified. */
  readonly clientCertificate?: ClientCertificate | undefined;
  /** The idle timeout while a read is waiting. */
  readonly stallMs: number;
  /** How long to retry requests that resume a transfer. If undefined, they get the usual `MAX_ATTEMPTS` attempts. */
  readonly outage?: OutagePolicy | undefined;
  /** Allows redirects from https to http. Set it only if a digest will be verified. */
  readonly allowsDowngrade: boolean;
  /** Has caches check with the origin that their copy is current. */
  readonly revalidates?: boolean | undefined;
  /** True if the user named the source as a container registry. Errors then do not suggest a docker:// URL. */
  readonly asRegistry?: boolean;
  /**
   * For callers that need only the start of a file: how many bytes the first request asks for. If undefined, the whole
   * file is requested.
   */
  readonly firstLength?: number | undefined;
  /** The most concurrent connections for one download, including that of the first GET. */
  readonly maxConnections?: number | undefined;
  /** Shared by all clients created from these options or a copy. Undefined means unlimited. */
  readonly rateLimit?: RateLimit | undefined;
}

/** Anonymous requests without a proxy. */
export const defaultHttpOptions: HttpOptions = {
  trust: { folders: [], insecure: false },
  proxies: noProxies,
  userAgent: "decant",
  auth: undefined,
  headers: [],
  stallMs: 60_000,
  allowsDowngrade: false,
};
