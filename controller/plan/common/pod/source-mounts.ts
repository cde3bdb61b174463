/**
 * What a pod mounts to reach an import's source.
 */
import type { ClusterFacts } from "../cluster-facts.ts";
import { CERT_DIR, secretDir } from "./environment.ts";
import type { Mount } from "./pod-spec.ts";
import { PROXY_CERT_DIR, PROXY_CERT_VOLUME, proxyCertificatesFor, proxyConfigMapName } from "./proxy-certificates.ts";
import type { WorkerRequest } from "./worker-request.ts";

/**
 * Mounts for the source's certificates and credentials.
 * @param ownerName the name of the PVC or pod that owns the copy of the proxy's certificates
 */
export function sourceMounts(ownerName: string, request: WorkerRequest, cluster: ClusterFacts): readonly Mount[] {
  const { secret, certConfigMap, nodePull } = request;
  const mounts: Mount[] = [];
  if (certConfigMap !== undefined) {
    mounts.push({ volume: { name: "cdi-cert-vol", configMap: { name: certConfigMap } }, path: CERT_DIR });
  }
  if (proxyCertificatesFor(request, cluster) !== undefined) {
    const name = proxyConfigMapName(ownerName);
    mounts.push({ volume: { name: PROXY_CERT_VOLUME, configMap: { name } }, path: PROXY_CERT_DIR });
  }
  if (secret !== undefined && !nodePull) {
    mounts.push({ volume: { name: "cdi-secret-vol", secret: { secretName: secret } }, path: secretDir(request) });
  }
  for (const [index, secretName] of request.secretExtraHeaders.entries()) {
    const name = `cdi-secret-extra-headers-vol-${index}`;
    mounts.push({ volume: { name, secret: { secretName } }, path: `/extraheaders/${index}` });
  }
  return mounts;
}
