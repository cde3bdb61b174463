/** Creates a clone's temporary objects, and reports their problems. */
import type { Placement } from "../../../api/cdi.ts";
import type { cloneObjectNames } from "../../../api/clone-objects.ts";
import type { Blocker, CloneSource } from "../../../api/clone-source.ts";
import { truncate } from "../../../api/truncate.ts";
import { defined } from "../../../api/defined.ts";
import type { Claim, DataReference, ObjectMeta, Pod } from "../../../api/kube.ts";
import { annotationsOf, filterKeys } from "../../../api/metadata.ts";
import { ANNOTATIONS, LABELS, POPULATOR_KINDS, PRIME_MARK } from "../../../api/names.ts";
import { controllerReference } from "../../../api/ownership.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { createHelper } from "../../common/helper-objects.ts";
import { temporaryLabels } from "../../common/own-labels.ts";
import { beyondNodeSelection, placementAnnotation } from "../../common/pod/placement.ts";
import { podAnnotations } from "../../common/pod/pod-annotations.ts";
import { isUnschedulable } from "../../common/pod/running-state.ts";
import { classOf } from "../../common/storage-class.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { foreignMetadata, portableMetadata, unportableNames } from "../prime/foreign-metadata.ts";
import { userAnnotations } from "../user-annotations.ts";
import type { StartWorker } from "../worker/plan-worker.ts";
import { nodeOfVolume, toleratingAll } from "../worker/worker-placement.ts";
import { removeWorker } from "../worker/worker-removal.ts";
import type { ClaimSource, FoundSource } from "./source.ts";

/**
 * The limit, in bytes, for the list of ignored settings in a warning event, whose whole message may have 1024 bytes.
 */
const MAX_NAMES_LENGTH = 800;

/** One clone, once its source is found and permitted. */
export interface Clone<Source extends CloneSource = FoundSource> {
  readonly draft: DataVolumeDraft;
  readonly target: Claim;
  readonly source: Source;
  readonly names: ReturnType<typeof cloneObjectNames>;
  /** The node on which the target's consumer will run. */
  readonly selectedNode: string | undefined;
}

/** The values of the clonePhase annotation while a clone is under way. */
export type ClonePhase = "Pending" | "Snapshot" | "SnapshotClone" | "CSIClone" | "PrepClaim" | "HostClone" | "Rebind";

/** How far a clone got in this pass. */
export interface CloneProgress {
  readonly phase: ClonePhase;
  readonly blocker?: Blocker | undefined;
  /** Creates the receiver pod. Set once the copy strategy is ready for it. */
  readonly startPod?: StartWorker | undefined;
}

export function temporaryMetadata({ draft, target, source }: Clone<CloneSource>, name: string): ObjectMeta {
  const { namespace, uid = "" } = target.metadata;
  const ownerReferences = namespace === source.namespace ? [controllerReference(target)] : undefined;
  return {
    name,
    namespace: source.namespace,
    labels: { ...temporaryLabels(draft.observed.cluster.settings), [LABELS.ownedByUid]: uid },
    annotations: {
      // In another namespace, the tenant must not choose the service account, network or priority.
      ...(namespace === source.namespace ? podAnnotations(target) : {}),
      [ANNOTATIONS.cloneTarget]: `${namespace}/${target.metadata.name}`,
    },
    ...defined({ ownerReferences }),
  };
}

/** The metadata of a temporary PVC, with the labels and annotations that its provisioner may read. */
export function temporaryClaimMetadata(clone: Clone<CloneSource>, name: string): ObjectMeta {
  const own = temporaryMetadata(clone, name);
  const { labels, annotations } = (crossesNamespaces(clone) ? portableMetadata : foreignMetadata)(clone.target);
  return { ...own, labels: { ...labels, ...own.labels }, annotations: { ...annotations, ...own.annotations } };
}

function crossesNamespaces({ target, source }: Clone<CloneSource>): boolean {
  return target.metadata.namespace !== source.namespace;
}

/**
 * Creates the clone's prime.
 * @param from its data source and size, if the storage fills it. Otherwise it has the target's size.
 */
export function createTemporaryClaim(
  clone: Clone<CloneSource>,
  from?: { readonly reference: DataReference; readonly bytes: number },
): Blocker | undefined {
  const { draft, target, names, selectedNode } = clone;
  const { accessModes, volumeMode, volumeAttributesClassName } = target.spec;
  const resources = from?.bytes ? { requests: { storage: String(from.bytes) } } : target.spec.resources;
  const metadata = temporaryClaimMetadata(clone, names.claim);
  const copied = [ANNOTATIONS.contentType, ANNOTATIONS.preallocationRequested, ANNOTATIONS.podRetain];
  const annotations = {
    ...metadata.annotations,
    ...filterKeys(annotationsOf(target), (name) => copied.includes(name)),
    ...defined({ [ANNOTATIONS.selectedNode]: selectedNode, [ANNOTATIONS.requestedSize]: from?.bytes.toString() }),
    [ANNOTATIONS.immediateBind]: "",
    [ANNOTATIONS.populatorKind]: POPULATOR_KINDS.clone,
  };
  const claim: Claim = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { ...metadata, labels: { ...metadata.labels, ...PRIME_MARK }, annotations },
    spec: defined({
      accessModes,
      resources,
      storageClassName: classOf(target),
      volumeMode,
      volumeAttributesClassName,
      dataSourceRef: from?.reference,
    }),
  };
  const blocker = createHelper(draft, claim, draft.observed);
  if (blocker === undefined && crossesNamespaces(clone)) warnOfIgnoredSettings(clone);
  return blocker;
}

function warnOfIgnoredSettings({ draft, target, source }: Clone<CloneSource>): void {
  const owner = draft.observed.dataVolume ?? target;
  const names = [
    ...(annotationsOf(target)[ANNOTATIONS.podPriorityClass] ? ["priorityClassName"] : []),
    ...beyondNodeSelection(userAnnotations(draft.observed)),
    ...unportableNames(target),
  ];
  if (names.length === 0) return;
  const list = truncate(names.join(", "), MAX_NAMES_LENGTH);
  const message = `The volume is provisioned and filled in namespace ${source.namespace}, where these do not apply: ${list}`;
  draft.event(owner, "Warning", "CloneSettingsIgnored", message);
}

/**
 * The placement of a pod that mounts a clone's source. The placement that the user requested for the target is ignored,
 * since the source's volume may be on other nodes.
 */
export function readerPlacement({ volume }: ClaimSource, facts: ClusterFacts): Placement {
  const placement = facts.cdi?.spec.workload ?? {};
  return nodeOfVolume(volume, facts) === undefined ? placement : toleratingAll(placement);
}

/**
 * Deletes a helper pod that cannot be scheduled, if it would now get another placement. A volume's
 * node, and so the need for tolerations, may become known only after the pod was created.
 */
export function replaceMisplacedPod(draft: DataVolumeDraft, pod: Pod, placement: Placement): void {
  const { placementHash } = ANNOTATIONS;
  if (isUnschedulable(pod) && annotationsOf(pod)[placementHash] !== placementAnnotation(placement)[placementHash])
    removeWorker(draft, pod);
}
