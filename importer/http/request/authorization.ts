/**
 * Request authentication: basic, bearer token or signature. Credentials go only to the origin that the user specified.
 *
 * A service that signs requests or renews credentials supplies its own Authorizer.
 */
import { basicHeader, type BasicAuth } from "../../network/basic-auth.ts";

/** A user name and password, or a bearer token. They are secrets. */
export type Credentials =
  | ({ readonly kind: "basic" } & BasicAuth)
  | { readonly kind: "bearer"; readonly token: string };

/** Only POST may have side effects. */
export type Method = "GET" | "HEAD" | "OPTIONS" | "POST";

/** A request as it is about to be sent. Signatures cover parts of it. */
export interface UnsignedRequest {
  readonly method: Method;
  readonly url: URL;
  readonly headers: readonly (readonly [name: string, value: string])[];
}

export interface Authorizer {
  /** Returns the headers to add. @throws SourceError SOURCE_DENIED if no credentials are available */
  headers(request: UnsignedRequest): Promise<readonly (readonly [name: string, value: string])[]>;
  /**
   * Called after a 401. Returns whether new credentials are available for a retry.
   * @param challenge the untrusted WWW-Authenticate header
   */
  refused?(challenge: string | undefined): Promise<boolean>;
}

export const anonymous: Authorizer = { headers: () => Promise.resolve([]) };

export function authorizerFor(credentials: Credentials | undefined): Authorizer {
  if (credentials === undefined) return anonymous;
  if (credentials.kind === "basic") return basicAuthorizer(credentials);
  return { headers: () => Promise.resolve([["Authorization", `Bearer ${credentials.token}`]]) };
}

export function basicAuthorizer(auth: BasicAuth): Authorizer {
  return { headers: () => Promise.resolve([["Authorization", basicHeader(auth)]]) };
}
