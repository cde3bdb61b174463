/**
 * The entry point of a thread that generates the metrics certificate and exits, which frees the 8 MB that its libraries
 * take.
 */
import { parentPort, workerData } from "node:worker_threads";
import { generate } from "selfsigned";

/** Both in PEM. */
export interface Certificate {
  readonly key: string;
  readonly cert: string;
}

if (parentPort === null) throw new Error("runs in a worker thread only");
const { hostName } = workerData as { readonly hostName: string };
// P-256, because an RSA key takes a hundred times as long to generate.
const made = await generate([{ name: "commonName", value: hostName }], {
  keyType: "ec",
  curve: "P-256",
  algorithm: "sha256",
});
const certificate: Certificate = { key: made.private, cert: made.cert };
parentPort.postMessage(certificate, []);
