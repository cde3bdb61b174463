/**
 * How a failure to open a proxy's tunnel is marked in an error's code and message.
 */

/** The prefix of this client's own error code for a refused CONNECT. */
export const PROXY_STATUS = "PROXY_STATUS_";

/** An error code such as PROXY_STATUS_502, or PROXY_STATUS_407_NTLM for an unsupported authentication scheme. */
export function refusedTunnelCode(status: number | undefined, challenge: string | undefined): string {
  const scheme = unsupportedScheme(challenge);
  return `${PROXY_STATUS}${status}${scheme === undefined ? "" : `_${scheme}`}`;
}

/** A known scheme in a Proxy-Authenticate header that does not offer Basic. The header's own text is untrusted. */
export function unsupportedScheme(challenge: string | null | undefined): string | undefined {
  const offers = (scheme: string): boolean => new RegExp(`(?:^|,)\\s*${scheme}\\b`, "i").test(challenge ?? "");
  return offers("Basic") ? undefined : ["NTLM", "Negotiate", "Kerberos", "Digest", "Bearer"].find(offers);
}

/**
 * The message prefix of a failure to open a proxy tunnel. It marks such a failure in the text, because node-fetch
 * passes on only an error's code and message.
 */
export const PROXY_REASON = "cannot open a tunnel: ";
