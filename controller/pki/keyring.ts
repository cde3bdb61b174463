/**
 * The controller's CA and token key, kept in one Secret of its namespace. Any replica may create or rotate it: the API
 * server's preconditions let one of them win.
 *
 * A new CA is trusted for a year before it signs, and the old CA stays trusted until it expires. So the trust bundle of
 * a worker that waits for an upload stays good for at least a year.
 */
import { X509Certificate, createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject } from "node:crypto";
import net from "node:net";
import { keyOf } from "../api/action.ts";
import type { NamespacedName } from "../api/cdi.ts";
import { SECRET } from "../api/kinds.ts";
import type { Secret, StringMap } from "../api/kube.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { replacingPatch } from "../plan/common/replacing-patch.ts";
import {
  createAuthority,
  decodeSecretData,
  encodeSecretData,
  expiryOf,
  hasKeyIdentifier,
  issueCertificate,
  withKeyIdentifier,
  type KeyPair,
} from "./certificates.ts";

const SECRET_NAME = "decant-ca";
const DAY_MS = 24 * 60 * 60 * 1000;
const YEAR_MS = 365 * DAY_MS;
const CA_LIFETIME_MS = 5 * YEAR_MS;
const SERVING_LIFETIME_MS = 90 * DAY_MS;
const SERVING_RENEWAL_MS = 30 * DAY_MS;

export interface KeyringOptions {
  readonly client: Pick<ApiClient, "find" | "create" | "patch">;
  readonly namespace: string;
  readonly now: () => number;
}

interface Keys {
  readonly ca: KeyPair;
  readonly bundle: string;
  readonly signingKey: KeyObject;
  readonly verifyingKey: KeyObject;
}

export class Keyring {
  readonly #options: KeyringOptions;
  #keys: Keys | undefined;

  constructor(options: KeyringOptions) {
    this.#options = options;
  }

  /** @throws Error before the first successful refresh */
  get keys(): Keys {
    if (this.#keys === undefined) throw new Error("the keys are not loaded yet");
    return this.#keys;
  }

  /** @throws ApiError, also if another replica changed the Secret first */
  async refresh(): Promise<void> {
    const { client, namespace, now } = this.#options;
    const secret = (await client.find(SECRET, SECRET_NAME, namespace)) as Secret | undefined;
    const texts = await rotated(decodeSecretData(secret), new Date(now()));
    await storeSecret(client, secret, { namespace, name: SECRET_NAME }, texts);
    const signingKey = createPrivateKey(texts["token.key"] ?? "");
    this.#keys = {
      ca: { key: texts["ca.key"] ?? "", cert: texts["ca.crt"] ?? "" },
      bundle: ["ca.crt", "next-ca.crt", "previous-ca.crt"]
        .flatMap((name) => texts[name] ?? [])
        .map((pem) => `${pem.trim()}\n`)
        .join(""),
      signingKey,
      verifyingKey: createPublicKey(signingKey),
    };
  }

  /**
   * The data of a worker's Secret. Its certificate names a single PVC and cannot be renewed, so it lasts as long as the
   * CA.
   */
  async workerSecret(identity: string): Promise<StringMap> {
    const { ca, bundle } = this.keys;
    const { key, cert } = await issueCertificate(ca, [identity], new Date(this.#options.now()));
    return encodeSecretData({ "tls.key": key, "tls.crt": cert, "ca.crt": bundle });
  }

  /** @returns `current` while it is good for these names, else a new certificate */
  async servingCertificate(current: KeyPair | undefined, names: readonly string[]): Promise<KeyPair> {
    const { ca } = this.keys;
    const now = this.#options.now();
    if (current !== undefined && isUsable(current.cert, ca.cert, names, now)) return current;
    return await issueCertificate(ca, names, new Date(now), SERVING_LIFETIME_MS);
  }
}

/** Creates the Secret, or makes its data equal to `texts`. */
export async function storeSecret(
  client: KeyringOptions["client"],
  found: Secret | undefined,
  ref: NamespacedName,
  texts: StringMap,
): Promise<void> {
  const data = encodeSecretData(texts);
  if (found === undefined) {
    const secret: Secret = { apiVersion: "v1", kind: "Secret", metadata: ref, data };
    await client.create(secret);
    return;
  }
  const { uid = "", resourceVersion } = found.metadata;
  const patch = replacingPatch(found.data, data);
  if (patch !== undefined) await client.patch(keyOf(found), { data: patch }, { uid, resourceVersion });
}

/**
 * Returns the Secret's data with missing keys created and the CA rotated if that is due. The token key is never
 * replaced, because a clone grant must stay valid however long its clone waits.
 */
async function rotated(stored: StringMap, now: Date): Promise<StringMap> {
  const texts = { ...stored };
  const leftMs = (name: string): number =>
    texts[name] === undefined ? -Infinity : expiryOf(texts[name]) - now.getTime();
  texts["token.key"] ??= generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({
    type: "pkcs8",
    format: "pem",
  });
  if (leftMs("ca.crt") < 2 * YEAR_MS && leftMs("next-ca.crt") < YEAR_MS) {
    const { key, cert } = await createAuthority(now, CA_LIFETIME_MS);
    Object.assign(texts, { "next-ca.key": key, "next-ca.crt": cert });
  }
  if (leftMs("ca.crt") < YEAR_MS) {
    Object.assign(texts, {
      "previous-ca.crt": texts["ca.crt"],
      "ca.key": texts["next-ca.key"],
      "ca.crt": texts["next-ca.crt"],
    });
    delete texts["next-ca.key"];
    delete texts["next-ca.crt"];
  }
  if (leftMs("previous-ca.crt") < 0) delete texts["previous-ca.crt"];
  for (const name of ["ca", "next-ca"]) {
    const { [`${name}.key`]: key, [`${name}.crt`]: cert } = texts;
    if (key !== undefined && cert !== undefined) texts[`${name}.crt`] = await withKeyIdentifier({ key, cert });
  }
  return texts;
}

function isUsable(pem: string, caPem: string, names: readonly string[], now: number): boolean {
  const cert = new X509Certificate(pem);
  const hasName = (name: string): boolean =>
    (net.isIP(name) === 0 ? cert.checkHost(name) : cert.checkIP(name)) !== undefined;
  return (
    cert.verify(new X509Certificate(caPem).publicKey) &&
    expiryOf(pem) - now > SERVING_RENEWAL_MS &&
    hasKeyIdentifier(pem) &&
    names.every(hasName)
  );
}
