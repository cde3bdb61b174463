/**
 * Builds the prime: a PVC with the target's spec but no data source, so that the provisioner creates a volume for it. Its
 * annotations hold the import request.
 * It is marked to bind immediately, since its worker may be its first consumer.
 */
import type { VolumeImportSource, VolumeUploadSource } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, filterKeys } from "../../../api/metadata.ts";
import { ANNOTATIONS, PRIME_MARK, primeName, VOLUME_IMPORT_SOURCE } from "../../../api/names.ts";
import { controllerReference } from "../../../api/ownership.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { preallocationFor } from "../../common/config-values.ts";
import { importAnnotations } from "../../common/import-annotations.ts";
import { temporaryLabels } from "../../common/own-labels.ts";
import { podAnnotations } from "../../common/pod/pod-annotations.ts";
import { classOf } from "../../common/storage-class.ts";
import { foreignMetadata } from "./foreign-metadata.ts";

/** Annotations of the target that configure the worker, besides those that the pod inherits. */
const COPIED: readonly string[] = [ANNOTATIONS.podRetain, ANNOTATIONS.podVddkExtraArgs];

/**
 * @param target must have a UID
 * @param selectedNode the node to provision the volume on; if undefined, the provisioner or the worker's scheduling
 *   decides
 * @returns undefined if the source has nothing to import
 */
export function primeClaim(
  target: Claim,
  source: VolumeImportSource | VolumeUploadSource,
  cluster: ClusterFacts,
  selectedNode: string | undefined,
): Claim | undefined {
  const { contentType } = source.spec;
  const preallocation = preallocationFor(cluster, source.spec.preallocation);
  const wanted =
    source.kind === VOLUME_IMPORT_SOURCE
      ? importAnnotations({ ...source.spec, source: source.spec.source, contentType, preallocation })
      : {
          [ANNOTATIONS.uploadTarget]: "",
          [ANNOTATIONS.contentType]: contentType === "archive" ? "archive" : "kubevirt",
          [ANNOTATIONS.preallocationRequested]: String(preallocation),
        };
  if (wanted === undefined) return undefined;
  const { namespace, uid = "" } = target.metadata;
  const { accessModes, resources, volumeMode, volumeAttributesClassName } = target.spec;
  const storageClassName = classOf(target);
  const foreign = foreignMetadata(target);
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      name: primeName(uid),
      ...defined({ namespace }),
      labels: { ...foreign.labels, ...temporaryLabels(cluster.settings), ...PRIME_MARK },
      annotations: {
        ...foreign.annotations,
        ...podAnnotations(target),
        ...filterKeys(annotationsOf(target), (name) => COPIED.includes(name)),
        ...wanted,
        [ANNOTATIONS.immediateBind]: "",
        [ANNOTATIONS.populatorKind]: source.kind,
        ...defined({ [ANNOTATIONS.selectedNode]: selectedNode }),
      },
      ownerReferences: [controllerReference(target)],
    },
    spec: defined({ accessModes, resources, storageClassName, volumeMode, volumeAttributesClassName }),
  };
}
