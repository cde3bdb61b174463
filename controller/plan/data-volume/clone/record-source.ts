/** Decides which source a clone copies, and records it on the target PVC. */
import type { DataVolume } from "../../../api/cdi.ts";
import {
  asSource,
  isSameSource,
  parseSourceKey,
  recordedSource,
  sourceKey,
  type Blocker,
  type CloneSource,
} from "../../../api/clone-source.ts";
import { defined } from "../../../api/defined.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { preallocationFor } from "../../common/config-values.ts";
import { requestedOperation, fillPath } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { checkFit, takesSourceSize } from "./clone-target.ts";
import { checkPermission } from "./permission.ts";
import { contentOf, findSource, fixedSource, requestedSource, volumeModeOf, withoutSource } from "./source.ts";
import { isRefusedByStrict } from "./source-warnings.ts";
import { storageCopyOf } from "./storage-clone.ts";

/**
 * Determines the clone's source, and stores it in an annotation of the target so that later passes use the same one. A
 * target created by hand or by CDI lacks that annotation at first.
 */
export function recordSource(draft: DataVolumeDraft, target: Claim): CloneSource | Blocker {
  const { dataVolume, grant } = draft.observed;
  const recorded = recordedSource(target);
  const isOwn = dataVolume !== undefined && isControlledBy(target, dataVolume);
  const source =
    (isOwn ? fixedSource(dataVolume, grant) : undefined) ??
    (isOwn ? replacementSource(recorded, dataVolume, draft.observed) : undefined) ??
    recorded ??
    applyRequest(draft, target);
  const blocker = "reason" in source ? source : checkPermission(source, draft.observed);
  if ("reason" in source || blocker !== undefined) return blocker ?? source;
  if (isSameSource(source, recorded)) return source;
  draft.annotate(target, {
    [ANNOTATIONS.cloneSource]: sourceKey(source),
    [ANNOTATIONS.writtenOn]: target.metadata.uid,
    ...(recorded === undefined ? {} : { [ANNOTATIONS.cloneType]: undefined, [ANNOTATIONS.warnings]: undefined }),
  });
  return source;
}

/**
 * The DataSource's current source, to clone instead if the recorded source is gone or refused by strict mode, and no
 * temporary copy of it exists.
 */
function replacementSource(
  recorded: CloneSource | undefined,
  dataVolume: DataVolume,
  observed: ObservedDataVolume,
): CloneSource | undefined {
  if (recorded === undefined || dataVolume.spec.sourceRef === undefined || storageCopyOf(observed, recorded))
    return undefined;
  const { target } = observed;
  if (target === undefined) return undefined;
  const found = findSource(recorded, observed);
  const isMissing = "reason" in found ? found.reason === "CloneWithoutSource" : isRefusedByStrict(found, observed);
  if (!isMissing) return undefined;
  const requested = requestedSource(dataVolume, observed);
  const next = "reason" in requested ? requested : findSource(requested, observed);
  if ("reason" in next) return undefined;
  // The target may have been sized for the old source, so check that the new source fits. A filesystem source is larger
  // than the disk on it, so if the target is a block volume, the size check may be left to the worker.
  const { spec } = target;
  const dropsFilesystem = spec.volumeMode === "Block" && volumeModeOf(next) === "Filesystem";
  const isPermissive = dropsFilesystem && annotationsOf(target)[ANNOTATIONS.permissiveClone] === "true";
  const canGrow = takesSourceSize(dataVolume) && fillPath(target) === "populator";
  return checkFit(next, spec, contentOf(target), isPermissive || canGrow) ? undefined : asSource(next.object);
}

function applyRequest(draft: DataVolumeDraft, target: Claim): CloneSource | Blocker {
  const { dataVolume, lookup, namespace, cluster } = draft.observed;
  if (dataVolume !== undefined && isControlledBy(target, dataVolume) && requestedOperation(dataVolume) === "clone") {
    return requestedSource(dataVolume, draft.observed);
  }
  const { [ANNOTATIONS.cloneRequest]: request, [ANNOTATIONS.dataSourceNamespace]: elsewhere } = annotationsOf(target);
  const name = target.spec.dataSourceRef?.name;
  if (name === undefined) {
    return (
      parseSourceKey(`pvc/${request}`) ??
      withoutSource(`Annotation ${ANNOTATIONS.cloneRequest} must be <namespace>/<name>`)
    );
  }
  if (elsewhere && elsewhere !== namespace) return { kind: "pvc", namespace: elsewhere, name };

  const { source, preallocation, priorityClassName } = lookup.get("VolumeCloneSource", namespace, name)?.spec ?? {};
  if (source === undefined) return withoutSource(`VolumeCloneSource ${name} does not exist`);
  draft.annotate(target, {
    [ANNOTATIONS.preallocationRequested]: String(preallocationFor(cluster, preallocation)),
    ...defined({ [ANNOTATIONS.podPriorityClass]: priorityClassName }),
  });
  const key = `${source.kind === "VolumeSnapshot" ? "snapshot" : "pvc"}/${namespace}/${source.name}`;
  return parseSourceKey(key) ?? withoutSource(`VolumeCloneSource ${name} names no valid source`);
}
