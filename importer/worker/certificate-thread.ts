/**
 * The entry point of a thread that generates the metrics certificate and exits, which frees the 8 MB that its libraries
 * take.
 */
import { KeyObject } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";
import * as x509 from "@peculiar/x509";

/** Both in PEM. */
export interface Certificate {
  readonly key: string;
  readonly cert: string;
}

if (parentPort === null) throw new Error("runs in a worker thread only");
const { hostName } = workerData as { readonly hostName: string };
// P-256, because an RSA key takes a hundred times as long to generate.
const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const keys = await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
const made = await x509.X509CertificateGenerator.createSelfSigned({
  name: `CN=${hostName}`,
  keys,
  signingAlgorithm: algorithm,
  extensions: [new x509.SubjectAlternativeNameExtension([{ type: "dns", value: hostName }])],
});
const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }).toString();
const certificate: Certificate = { key, cert: made.toString("pem") };
parentPort.postMessage(certificate, []);
