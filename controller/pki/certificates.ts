/**
 * Creates X.509 certificates, with P-256 keys. They have the key identifiers of RFC 5280, which strict clients such as
 * Python 3.13 require.
 */
import { KeyObject, X509Certificate, createPrivateKey, type webcrypto } from "node:crypto";
import net from "node:net";
// @peculiar/x509 needs this loaded first.
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import type { Secret, StringMap } from "../api/kube.ts";

/** A private key and its certificate, both in PEM. */
export interface KeyPair {
  readonly key: string;
  readonly cert: string;
}

/** Certificates are backdated for peers whose clocks are behind. */
const BACKDATE_MS = 60 * 60 * 1000;

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

export async function createAuthority(now: Date, lifetimeMs: number): Promise<KeyPair> {
  const { key, publicKey } = await createKey();
  const cert = await signAuthority(key, {
    subjectName: new x509.Name(`CN=decant-ca-${now.getTime()}`),
    publicKey,
    notBefore: new Date(now.getTime() - BACKDATE_MS),
    notAfter: new Date(now.getTime() + lifetimeMs),
  });
  return { key, cert };
}

/**
 * Adds the key identifier to a CA certificate from release 0.4.0 or earlier, which lacks it. The key, name and dates
 * stay the same, so the old and the new certificate verify the same issued certificates.
 */
export async function withKeyIdentifier({ key, cert }: KeyPair): Promise<string> {
  return hasKeyIdentifier(cert) ? cert : await signAuthority(key, new x509.X509Certificate(cert));
}

export function hasKeyIdentifier(cert: string): boolean {
  return keyIdentifierOf(new x509.X509Certificate(cert)) !== undefined;
}

function keyIdentifierOf(cert: x509.X509Certificate): string | undefined {
  return cert.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
}

async function signAuthority(
  key: string,
  {
    subjectName,
    publicKey,
    notBefore,
    notAfter,
  }: Pick<x509.X509Certificate, "subjectName" | "publicKey" | "notBefore" | "notAfter">,
): Promise<string> {
  const extensions = [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.digitalSignature, true),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
  ];
  const fields = { subject: subjectName, issuer: subjectName, publicKey, notBefore, notAfter, extensions };
  return (
    await x509.X509CertificateGenerator.create({
      ...fields,
      signingAlgorithm: ALGORITHM,
      signingKey: signingKeyOf(key),
    })
  ).toString("pem");
}

/** The certificate serves for server and client authentication. @param names DNS names and IP addresses */
export async function issueCertificate(
  ca: KeyPair,
  names: readonly string[],
  now: Date,
  lifetimeMs = Infinity,
): Promise<KeyPair> {
  const { key, publicKey } = await createKey();
  const issuer = new x509.X509Certificate(ca.cert);
  const issuerId = keyIdentifierOf(issuer);
  const cert = await x509.X509CertificateGenerator.create({
    subject: "CN=decant",
    issuer: issuer.subjectName,
    publicKey,
    signingAlgorithm: ALGORITHM,
    signingKey: signingKeyOf(ca.key),
    notBefore: new Date(now.getTime() - BACKDATE_MS),
    notAfter: new Date(Math.min(now.getTime() + lifetimeMs, expiryOf(ca.cert))),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
      new x509.SubjectAlternativeNameExtension(
        names.map((value) => ({ type: net.isIP(value) === 0 ? "dns" : "ip", value })),
      ),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      ...(issuerId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(issuerId)]),
    ],
  });
  return { key, cert: cert.toString("pem") };
}

async function createKey(): Promise<{ readonly key: string; readonly publicKey: x509.PublicKey }> {
  const { privateKey, publicKey } = await crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const key = KeyObject.from(privateKey).export({ type: "pkcs8", format: "pem" });
  return { key, publicKey: await x509.PublicKey.create(publicKey) };
}

function signingKeyOf(pem: string): webcrypto.CryptoKey {
  return createPrivateKey(pem).toCryptoKey(ALGORITHM, false, ["sign"]);
}

export function expiryOf(cert: string): number {
  return new X509Certificate(cert).validToDate.getTime();
}

export function serviceNames(service: string, namespace: string): readonly string[] {
  return [
    service,
    `${service}.${namespace}`,
    `${service}.${namespace}.svc`,
    `${service}.${namespace}.svc.cluster.local`,
  ];
}

export function encodeSecretData(texts: StringMap): StringMap {
  return Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString("base64")]));
}

export function decodeSecretData(secret: Secret | undefined): StringMap {
  return Object.fromEntries(
    Object.entries(secret?.data ?? {}).map(([key, data]) => [key, Buffer.from(data, "base64").toString()]),
  );
}
