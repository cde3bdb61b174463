/**
 * The NBD server that exports a VMware disk, such as Forklift's copy appliance. Its ports change between stages, so the
 * address is no part of the request: each worker gets the one that the DataVolume has at that time.
 */
import type { Blocker } from "../../../api/clone-source.ts";
import { fingerprint } from "../../../api/fingerprint.ts";
import type { Claim, Pod } from "../../../api/kube.ts";
import { ANNOTATIONS, NBD_VARIABLE } from "../../../api/names.ts";
import { isStage, readRequest } from "../../common/pod/worker-request.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { NEEDS_APPLIANCE, SOURCE_NOT_SUPPORTED } from "../target/unsupported.ts";
import { userAnnotations } from "../user-annotations.ts";

export const NBD_CERT_VOLUME = "cdi-nbd-cert-vol";

const MAX_URI = 4096;

export interface NbdExport {
  readonly uri: string;
  /** The Secret with the certificates of an `nbds://` server. */
  readonly tlsSecret: string | undefined;
}

export function currentExport({ dataVolume, target }: ObservedDataVolume, claim: Claim): NbdExport | undefined {
  const annotations = userAnnotations({ dataVolume, target: target ?? claim });
  const { [ANNOTATIONS.nbdConnection]: uri, [ANNOTATIONS.nbdTlsSecret]: secret } = annotations;
  if (!uri || readRequest(claim).source !== "vddk") return undefined;
  return { uri, tlsSecret: (URL.parse(uri)?.protocol === "nbds:" && secret) || undefined };
}

export function exportOfPod({ spec }: Pod): NbdExport | undefined {
  const uri = spec.containers.flatMap(({ env = [] }) => env).find(({ name }) => name === NBD_VARIABLE)?.value;
  const tlsSecret = spec.volumes?.find(({ name }) => name === NBD_CERT_VOLUME)?.secret?.secretName;
  return uri ? { uri: uri.replaceAll("$$", "$"), tlsSecret } : undefined;
}

export function exportHash(nbd: NbdExport | undefined): string | undefined {
  return nbd && fingerprint(nbd);
}

/**
 * Whether the worker has an address that its disk has left. Another disk of the same size may be there now, and a
 * restarted container keeps its environment. So the pod is replaced at once, and a result that is not yet recorded is
 * dropped.
 */
export function hasOldAddress(pod: Pod, observed: ObservedDataVolume, claim: Claim): boolean {
  const uri = exportOfPod(pod)?.uri;
  return uri !== undefined && uri !== currentExport(observed, claim)?.uri;
}

/** Why no worker can start with the export that is named now. The URI is not quoted, since it may hold a password. */
export function checkExport(observed: ObservedDataVolume, claim: Claim): Blocker | undefined {
  const [nbd, request] = [currentExport(observed, claim), readRequest(claim)];
  if (nbd === undefined) {
    const isNeeded = request.source === "vddk" && isStage(request);
    return isNeeded ? { reason: SOURCE_NOT_SUPPORTED, message: NEEDS_APPLIANCE } : undefined;
  }
  const reason = "InvalidVddkNbdConnection";
  const { protocol, hostname } = (nbd.uri.length <= MAX_URI && !nbd.uri.includes("\0") && URL.parse(nbd.uri)) || {};
  if ((protocol !== "nbd:" && protocol !== "nbds:") || !hostname)
    return { reason, message: `${ANNOTATIONS.nbdConnection} must be an nbd:// or nbds:// URI with a host` };
  if (protocol === "nbd:" || nbd.tlsSecret !== undefined) return undefined;
  return { reason, message: `${ANNOTATIONS.nbdConnection} with nbds:// requires ${ANNOTATIONS.nbdTlsSecret}` };
}
