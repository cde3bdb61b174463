/** Builds a DataVolume's target PVC from the computed spec, and adds its labels and annotations. */
import type { DataVolume } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import type { Claim, ClaimSpec, StringMap } from "../../../api/kube.ts";
import { annotationsOf, filterKeys } from "../../../api/metadata.ts";
import {
  ANNOTATIONS,
  APP,
  COMPONENT,
  GROUP,
  LABELS,
  MANAGED_BY,
  POPULATOR_KINDS,
  populatorSourceName,
} from "../../../api/names.ts";
import { controllerReference } from "../../../api/ownership.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { preallocationFor } from "../../common/config-values.ts";
import { importAnnotations } from "../../common/import-annotations.ts";
import { honorsWaitForFirstConsumer } from "../../common/storage-class.ts";
import { withoutState, withoutTracking } from "../../common/tracking.ts";
import { requestedOperation } from "../claim-to-fill.ts";
import { sizeRecord } from "../size/size-edit.ts";
import { contentTypeOf } from "./render-claim.ts";
import { SIZE_KEYS, sizeAnnotations } from "./size-report.ts";

/**
 * How the PVC is filled: by our populator, in place, by an external populator, or not at all because a static PV holds the data.
 */
export type Filling =
  | { readonly by: "populator" }
  | { readonly by: "import" }
  | { readonly by: "others"; readonly usePopulator: boolean }
  | { readonly by: "volume"; readonly volumes: readonly string[] };

export function usesPopulator(filling: Filling): boolean {
  return filling.by === "populator" || (filling.by === "others" && filling.usePopulator);
}

/** @param more annotations that the operation adds */
export function targetClaim(
  dataVolume: DataVolume,
  spec: ClaimSpec,
  filling: Filling,
  facts: ClusterFacts,
  more: StringMap = {},
): Claim {
  const { name, namespace } = dataVolume.metadata;
  const owner = controllerReference(dataVolume);
  const operation = requestedOperation(dataVolume);
  const dataSourceRef = {
    apiGroup: GROUP,
    kind: POPULATOR_KINDS[operation],
    name: populatorSourceName(operation, owner.uid),
  };
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      name,
      ...defined({ namespace }),
      labels: labelsFor(dataVolume, spec, facts),
      annotations: {
        ...annotationsFor(dataVolume, owner.uid, filling, facts),
        ...sizeRecord(dataVolume, spec),
        ...sizeAnnotations(dataVolume.spec, spec, facts),
        ...more,
      },
      ownerReferences: [owner],
    },
    spec: filling.by === "populator" ? { ...spec, dataSourceRef } : spec,
  };
}

/** The DataVolume's labels override decant's defaults, but cannot remove any. */
function labelsFor(dataVolume: DataVolume, { volumeMode }: ClaimSpec, facts: ClusterFacts): StringMap {
  return {
    [LABELS.app]: APP,
    ...(volumeMode === "Block" ? {} : { [LABELS.fillingUp]: "disabled" }),
    [LABELS.managedBy]: MANAGED_BY,
    [LABELS.component]: COMPONENT,
    ...facts.settings.recommendedLabels,
    // Drop the sizes that CDI 1.67.0 kept in labels, which may be stale.
    // Drop applyStorageProfile: the spec is complete, and that label would make the webhook add the overhead again.
    // Drop a prime's mark, since a DataVolume may have a prime's name.
    ...filterKeys(
      withoutTracking(dataVolume.metadata.labels),
      (name) => !SIZE_KEYS.includes(name) && name !== LABELS.applyProfile && name !== LABELS.temporary,
    ),
  };
}

function annotationsFor(dataVolume: DataVolume, uid: string, filling: Filling, facts: ClusterFacts): StringMap {
  const { priorityClassName, serviceAccountName } = dataVolume.spec;
  // Leave out populatedFor, which would mark the new PVC as finished. It is copied once the PVC has been filled.
  const { [ANNOTATIONS.populatedFor]: _, ...copied } = withoutState(annotationsOf(dataVolume));
  return {
    ...copied,
    ...fillingAnnotations(dataVolume, filling, facts),
    [ANNOTATIONS.usePopulator]: String(usesPopulator(filling)),
    [ANNOTATIONS.podRestarts]: "0",
    [ANNOTATIONS.contentType]: contentTypeOf(dataVolume),
    [ANNOTATIONS.preallocationRequested]: String(preallocationFor(facts, dataVolume.spec.preallocation)),
    [ANNOTATIONS.createdForDataVolume]: uid,
    ...(priorityClassName ? { [ANNOTATIONS.podPriorityClass]: priorityClassName } : {}),
    ...(serviceAccountName ? { [ANNOTATIONS.podServiceAccount]: serviceAccountName } : {}),
  };
}

function fillingAnnotations(dataVolume: DataVolume, filling: Filling, facts: ClusterFacts): StringMap {
  if (filling.by === "others") return { [ANNOTATIONS.externalPopulation]: "true" };
  if (filling.by === "volume") return { [ANNOTATIONS.volumeList]: JSON.stringify(filling.volumes) };
  if (filling.by === "populator") {
    if (honorsWaitForFirstConsumer(facts)) return {};
    return { [ANNOTATIONS.immediateBind]: annotationsOf(dataVolume)[ANNOTATIONS.immediateBind] ?? "" };
  }
  const { source, checkpoints, finalCheckpoint, preallocation } = dataVolume.spec;
  if (source?.upload !== undefined) return { [ANNOTATIONS.uploadTarget]: "" };
  const request = {
    source,
    contentType: contentTypeOf(dataVolume),
    preallocation: preallocationFor(facts, preallocation),
    checkpoints,
    finalCheckpoint,
  };
  return importAnnotations(request) ?? {};
}
