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
  if (type === "Old") return {};
  if (type === "Modern") return MODERN;
  if (type !== "Custom" || !custom) return INTERMEDIATE;
  const ciphers = knownOf(
    Array.isArray(custom.ciphers) ? custom.ciphers.map(openSslName) : [],
    tls.getCiphers().filter((name) => !name.startsWith("tls_")),
  ).toUpperCase();
  const ecdhCurve = knownOf(custom.groups, GROUPS);
  return {
    ...(custom.minTLSVersion === "VersionTLS13" || ciphers === "" ? MODERN : { ciphers }),
    ...(ecdhCurve === "" ? {} : { ecdhCurve }),
  };
}

/**
 * Translates IANA's name of a TLS 1.2 cipher: TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA is ECDHE-RSA-AES128-SHA.
 * OpenSSL's cipher lists take only its own names. Other values are returned unchanged.
 */
function openSslName(name: unknown): unknown {
  if (typeof name !== "string" || !/^TLS_(?:ECDHE_ECDSA|ECDHE_RSA|DHE_RSA|RSA)_WITH_/.test(name)) return name;
  return name
    .replace(/^TLS_(?:RSA_)?|WITH_|CBC_/g, "")
    .replace(/AES_(\d+)/, "AES$1")
    .replace("POLY1305_SHA256", "POLY1305")
    .replaceAll("_", "-");
}

/** Returns those of `names` that are known, joined with colons as OpenSSL expects. */
function knownOf(names: unknown, known: readonly string[]): string {
  if (!Array.isArray(names)) return "";
  return [...new Set(names)].filter((name) => typeof name === "string" && known.includes(name.toLowerCase())).join(":");
}
