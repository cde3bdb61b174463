/**
 * The ConfigMap from which a pod reads the CA certificates of the import proxy.
 */
import { defined } from "../../../api/defined.ts";
import { joinName } from "../../../api/join-name.ts";
import type { ConfigMap, KubeObject, Pod } from "../../../api/kube.ts";
import { controllerReference } from "../../../api/ownership.ts";
import type { ActionList } from "../action-list.ts";
import type { Certificates, ClusterFacts } from "../cluster-facts.ts";
import { temporaryLabels } from "../own-labels.ts";
import type { Rejection } from "../rejection.ts";
import type { WorkerRequest } from "./worker-request.ts";

export const PROXY_CERT_DIR = "/proxycerts/";

export const PROXY_CERT_VOLUME = "cdi-proxy-cert-vol";

export function proxyConfigMapName(claimName: string): string {
  return joinName("import-proxy-cm", claimName);
}

/**
 * The proxy's CA certificates for this request; undefined if CDIConfig names none, or the disk is blank and needs no
 * download.
 */
export function proxyCertificatesFor({ source }: WorkerRequest, { proxyCertificates }: ClusterFacts) {
  return source === "none" ? undefined : proxyCertificates;
}

export function proxyConfigMap(
  owner: KubeObject,
  { data, binaryData }: Certificates,
  { settings }: ClusterFacts,
): ConfigMap {
  const { name, namespace } = owner.metadata;
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: {
      name: proxyConfigMapName(name),
      ...defined({ namespace }),
      labels: temporaryLabels(settings),
      ownerReferences: [controllerReference(owner)],
    },
    data,
    ...(Object.keys(binaryData).length === 0 ? {} : { binaryData }),
  };
}

/**
 * Copies the proxy's certificates to a ConfigMap that the pod owns. It is for pods that have no PVC to own the copy.
 */
export function provideProxyCertificates(
  list: ActionList,
  pod: Pod,
  request: WorkerRequest,
  { cluster, rejected }: { readonly cluster: ClusterFacts; readonly rejected: Rejection | undefined },
): void {
  const certificates = proxyCertificatesFor(request, cluster);
  if (certificates === undefined || "missing" in certificates || pod.status?.phase !== "Pending") return;
  if (rejected?.kind !== "ConfigMap") list.create(proxyConfigMap(pod, certificates, cluster));
}
