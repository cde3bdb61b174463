/**
 * Turns CDIConfig's tlsSecurityProfile into the options of a TLS server. The controller passes the profile as JSON to
 * workers and the upload proxy. No profile allows less than TLS 1.2, and as in CDI, none limits the ciphers of TLS 1.3.
 * @see Mozilla's "Server Side TLS", which defines the named profiles
 */
import tls from "node:tls";

export type TlsProfileOptions = Pick<tls.SecureContextOptions, "minVersion" | "ciphers" | "ecdhCurve">;

/** The key of the TLS profile in the upload proxy's Secret. */
export const TLS_PROFILE_FILE = "tls-profile.json";

/** A tlsSecurityProfile. The CRD does not validate it, so its fields may have any type. */
interface Profile {
  readonly type?: unknown;
  readonly custom?: { readonly minTLSVersion?: unknown; readonly ciphers?: unknown; readonly groups?: unknown } | null;
}

const MODERN = { minVersion: "TLSv1.3" } as const;
const INTERMEDIATE = { ciphers: "ECDHE+AESGCM:ECDHE+CHACHA20" };
const GROUPS = [
  "x25519",
  "secp256r1",
  "secp384r1",
  "secp521r1",
  "x25519mlkem768",
  "secp256r1mlkem768",
  "secp384r1mlkem1024",
];

/** Unknown ciphers and groups are left out, so that a typo cannot keep a server from starting. @throws SyntaxError */
export function tlsProfileOptions(json: string | undefined): TlsProfileOptions {
  const { type, custom } = (JSON.parse(json || "null") as Profile | null) ?? {};
  if (type === undefined || type === "Old") return {};
  if (type === "Modern") return MODERN;
  if (type !== "Custom" || !custom) return INTERMEDIATE;
  const ciphers = knownOf(
    custom.ciphers,
    tls.getCiphers().filter((name) => !name.startsWith("tls_")),
  ).toUpperCase();
  const ecdhCurve = knownOf(custom.groups, GROUPS);
  return {
    ...(custom.minTLSVersion === "VersionTLS13" || ciphers === "" ? MODERN : { ciphers }),
    ...(ecdhCurve === "" ? {} : { ecdhCurve }),
  };
}

/** Returns those of `names` that are known, joined with colons as OpenSSL expects. */
function knownOf(names: unknown, known: readonly string[]): string {
  if (!Array.isArray(names)) return "";
  return [...new Set(names)].filter((name) => typeof name === "string" && known.includes(name.toLowerCase())).join(":");
}
