/**
 * The CA certificates of the import proxy. Workers cannot mount the administrator's ConfigMap in the controller's
 * namespace, so each PVC owns a copy. Unlike in CDI, the copy is kept up to date until the import is done, so a worker
 * that fails on an expired certificate finds the new one when the kubelet restarts it.
 */
import type { Claim, ConfigMap, Pod } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import type { Certificates } from "../../common/cluster-facts.ts";
import { PROXY_CERT_VOLUME, proxyConfigMapName, proxyConfigMap } from "../../common/pod/proxy-certificates.ts";
import type { Rejection } from "../../common/rejection.ts";
import { replacingPatch } from "../../common/replacing-patch.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { hasTerminalError, isRetryDue } from "./retry.ts";

/**
 * The PVC to fill, if a worker uses or will soon use its ConfigMap with the proxy's certificates. That ConfigMap must
 * then be checked.
 */
export function claimUsingProxyConfigMap(observed: ObservedDataVolume): Claim | undefined {
  const claim = claimToFill(observed);
  const annotations = annotationsOf(claim);
  if (claim === undefined || annotations[ANNOTATIONS.podPhase] === "Succeeded") return undefined;
  if (hasTerminalError(claim) && !isRetryDue(observed, claim)) return undefined;
  const { worker } = observed;
  const isUsed = worker === undefined ? annotations[ANNOTATIONS.importPodName] !== undefined : mountsCopy(worker);
  return isUsed ? claim : undefined;
}

/** Before a worker starts, creates or updates the PVC's own ConfigMap with the import proxy's CA certificates. */
export function provideProxyCopy(draft: DataVolumeDraft, claim: Claim, certificates: Certificates): void {
  const { proxyCopy, cluster } = draft.observed;
  if (isCopyOf(proxyCopy, claim)) update(draft, proxyCopy, certificates);
  else draft.create(proxyConfigMap(claim, certificates, cluster));
}

/**
 * Updates the PVC's ConfigMap with the import proxy's CA certificates, or recreates it if it was deleted. Call this
 * while a worker may read it.
 */
export function refreshProxyCopy(draft: DataVolumeDraft, claim: Claim): void {
  const { proxyCopy, cluster, rejected } = draft.observed;
  const { proxyCertificates: certificates } = cluster;
  if (certificates === undefined || "missing" in certificates) return;
  if (isCopyOf(proxyCopy, claim)) return update(draft, proxyCopy, certificates);
  if (proxyCopy === "none" && !isCopyRejected(rejected, proxyConfigMapName(claim.metadata.name))) {
    draft.create(proxyConfigMap(claim, certificates, cluster));
  }
}

function update(draft: DataVolumeDraft, copy: ConfigMap, { data, binaryData }: Certificates): void {
  if (isCopyRejected(draft.observed.rejected, copy.metadata.name)) return;
  draft.patch(copy, {
    data: replacingPatch(copy.data, data) ?? {},
    binaryData: replacingPatch(copy.binaryData, binaryData) ?? {},
  });
}

/** True if the PVC owns this ConfigMap. A ConfigMap with another owner must not be changed. */
function isCopyOf(copy: ObservedDataVolume["proxyCopy"], claim: Claim): copy is ConfigMap {
  return copy !== undefined && copy !== "none" && isControlledBy(copy, claim);
}

function isCopyRejected(rejected: Rejection | undefined, name: string): boolean {
  return rejected?.kind === "ConfigMap" && rejected.name === name;
}

function mountsCopy({ spec }: Pod): boolean {
  return spec.volumes?.some(({ name }) => name === PROXY_CERT_VOLUME) === true;
}
