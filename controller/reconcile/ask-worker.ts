/**
 * Asks an upload's worker what it is doing, and retires it if its pod is to be replaced. A tenant can impersonate its
 * own worker, so an answer affects only that upload.
 */
import https from "node:https";
import net from "node:net";
import {
  CONTROLLER_IDENTITY,
  RETIRE_PATH,
  STATE_PATH,
  TRANSFER_PORT,
  UPLOAD_STATES,
  workerIdentity,
} from "../../importer/contract/transfer.ts";
import type { Claim } from "../api/kube.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { ApiError } from "../kube/api-error.ts";
import { readText, sendRequest } from "../kube/http-exchange.ts";
import { issueCertificate } from "../pki/certificates.ts";
import type { Keyring } from "../pki/keyring.ts";
import { claimToFill } from "../plan/data-volume/claim-to-fill.ts";
import type { ObservedDataVolume } from "../plan/data-volume/observed.ts";
import { isQuestionDue, scratchToRegain } from "../plan/data-volume/upload/idle-worker.ts";
import { scratchStateOf, stepFor } from "../plan/data-volume/upload/scratch-state.ts";

const TIMEOUT_MS = 5000;
const MAX_ANSWER_LENGTH = 256;

interface WorkerCall {
  readonly host: string;
  readonly targetUid: string;
  readonly path: string;
}

interface AskOptions {
  readonly client: ApiClient;
  readonly keyring: Keyring;
  readonly callWorker: typeof callWorker;
}

/** @throws Error if the worker or the API server cannot be reached */
export async function askWorker(
  observed: ObservedDataVolume,
  options: AskOptions,
): Promise<ObservedDataVolume["workerAnswer"]> {
  const { worker: pod } = observed;
  const claim = claimToFill(observed);
  if (pod === undefined || claim === undefined || !isQuestionDue(observed)) return undefined;
  const { uid } = pod.metadata;
  const worker = { host: pod.status?.podIP ?? "", targetUid: observed.target?.metadata.uid ?? "" };
  const { text } = await options.callWorker({ ...worker, path: STATE_PATH }, options.keyring);
  const state = UPLOAD_STATES.find((known) => known === text) ?? "busy";
  const step = stepFor(scratchStateOf(observed), state);
  const isRefused = step === "regain" && !(await isAdmitted(scratchToRegain(observed, claim, pod), options.client));
  if (step === "stay" || step === "release" || isRefused) return { uid, state, isRetired: false };
  const { status } = await options.callWorker({ ...worker, path: RETIRE_PATH }, options.keyring);
  return status === 204 ? { uid, state, isRetired: true } : { uid, state: "busy", isRetired: false };
}

/** A dry run checks the quotas without taking anything from them. */
async function isAdmitted(claim: Claim, client: ApiClient): Promise<boolean> {
  try {
    await client.dryRun(claim);
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.status < 500) return false;
    throw error;
  }
}

/** @throws Error if it cannot be reached */
export async function callWorker(
  { host, targetUid, path }: WorkerCall,
  { keys }: Pick<Keyring, "keys">,
): Promise<{ readonly status: number; readonly text: string }> {
  const { key, cert } = await issueCertificate(keys.ca, [CONTROLLER_IDENTITY], new Date());
  const agent = new https.Agent({ key, cert, ca: keys.bundle, servername: workerIdentity("receiver", targetUid) });
  const url = `https://${net.isIPv6(host) ? `[${host}]` : host}:${TRANSFER_PORT}${path}`;
  const response = await sendRequest({ url, method: "POST", agent, headers: {}, timeoutMs: TIMEOUT_MS });
  return { status: response.status, text: await readText(response, MAX_ANSWER_LENGTH) };
}
