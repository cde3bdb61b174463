/**
 * Credentials of S3 and GCS, and the Authorizer that renews them.
 */
import type { AgentSettings } from "../network/agents.ts";
import type { Authorizer } from "../http/request/authorization.ts";
import type { GoogleToken } from "./gcs/google-token.ts";
import type { AwsSigning } from "./s3/aws-authorizer.ts";

/** These credentials are secrets. */
export type ServiceCredentials = ({ readonly kind: "aws" } & AwsSigning) | ({ readonly kind: "google" } & GoogleToken);

/**
 * The service's library is loaded with the first request.
 * @param network used to renew the credentials
 * @param now     milliseconds since the epoch
 */
export function serviceAuthorizer(
  credentials: ServiceCredentials,
  network: AgentSettings,
  now: () => number = Date.now,
): Authorizer {
  let loading: Promise<Authorizer> | undefined;
  const loaded = (): Promise<Authorizer> => (loading ??= load(credentials, network, now));
  return {
    headers: async (request) => await (await loaded()).headers(request),
    refused: async (challenge) => (await (await loaded()).refused?.(challenge)) ?? false,
  };
}

async function load(credentials: ServiceCredentials, network: AgentSettings, now: () => number): Promise<Authorizer> {
  if (credentials.kind === "aws") {
    const { AwsAuthorizer } = await import("./s3/aws-authorizer.ts");
    return new AwsAuthorizer(credentials, network, now);
  }
  const { GoogleAuthorizer } = await import("./gcs/google-token.ts");
  return new GoogleAuthorizer(credentials, network, now);
}
