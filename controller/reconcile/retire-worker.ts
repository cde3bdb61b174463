/**
 * Asks an upload's worker to accept no upload, so that its pod can be replaced. A worker that has received data refuses.
 */
import https from "node:https";
import net from "node:net";
import { CONTROLLER_IDENTITY, RETIRE_PATH, TRANSFER_PORT, workerIdentity } from "../../importer/contract/transfer.ts";
import { sendRequest } from "../kube/http-exchange.ts";
import { issueCertificate } from "../pki/certificates.ts";
import type { Keyring } from "../pki/keyring.ts";

const TIMEOUT_MS = 5000;

export interface UploadWorker {
  readonly host: string;
  readonly targetUid: string;
}

/**
 * @returns whether the worker has agreed
 * @throws Error if it cannot be reached
 */
export async function retireWorker(worker: UploadWorker, { keys }: Pick<Keyring, "keys">): Promise<boolean> {
  const { host, targetUid } = worker;
  const { key, cert } = await issueCertificate(keys.ca, [CONTROLLER_IDENTITY], new Date());
  const agent = new https.Agent({ key, cert, ca: keys.bundle, servername: workerIdentity("receiver", targetUid) });
  const url = `https://${net.isIPv6(host) ? `[${host}]` : host}:${TRANSFER_PORT}${RETIRE_PATH}`;
  const response = await sendRequest({ url, method: "POST", agent, headers: {}, timeoutMs: TIMEOUT_MS });
  response.drop();
  return response.status === 204;
}
