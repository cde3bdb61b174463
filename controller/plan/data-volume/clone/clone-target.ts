/**
 * The target PVC of a clone: its size, and whether the source fits it.
 */
import { filesystemFor, usableSpace, MIB } from "../../../../importer/contract/target-size.ts";
import type { ContentType, DataVolume } from "../../../api/cdi.ts";
import {
  describeSource,
  referencedDataSource,
  sourceKey,
  type Blocker,
  type CloneSource,
} from "../../../api/clone-source.ts";
import type { Lookup } from "../../../api/kinds.ts";
import type { ClaimSpec, StringMap } from "../../../api/kube.ts";
import { filterKeys } from "../../../api/metadata.ts";
import { ANNOTATIONS, INSTANCETYPE_LABELS } from "../../../api/names.ts";
import { operationOf } from "../../common/claim-state.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { overheadOf } from "../../common/config-values.ts";
import { firmwareHint } from "../../common/firmware-hint.ts";
import { sourceSizeOf } from "../../common/snapshot-source.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { recordedSize } from "../size/size-edit.ts";
import { requestedBytes, volumeSizeOf, withOverhead } from "../target/claim-size.ts";
import { contentTypeOf, renderClaim, type RenderedClaim, type SourceSize } from "../target/render-claim.ts";
import { roundedUp, sizeWithin } from "./restore-size.ts";
import { detectSize } from "./size-detection.ts";
import {
  waitForDisk,
  contentOf,
  findSource,
  requestedSource,
  volumeModeOf,
  type ClaimSource,
  type FoundSource,
  type SnapshotSource,
} from "./source.ts";

export interface CloneTarget {
  readonly source: FoundSource;
  readonly rendered: RenderedClaim;
  /** A sentence on why the PVC requests more than the DataVolume, if its source is the cause. */
  readonly whyRaised: string | undefined;
  readonly annotations: StringMap;
  /** Labels that the DataVolume inherits: the disk's default instance type and preference. */
  readonly labels: StringMap;
}

export function prepareCloneTarget(draft: DataVolumeDraft, dataVolume: DataVolume): CloneTarget | Blocker {
  const requested = requestedSource(dataVolume, draft.observed);
  const source = "reason" in requested ? requested : findSource(requested, draft.observed);
  if ("reason" in source) return source;

  const { storage } = dataVolume.spec;
  const size = takesSourceSize(dataVolume) ? measureSource(draft, source) : undefined;
  if (size !== undefined && "reason" in size) return size;
  const unrounded = renderClaim(dataVolume, draft.observed.cluster, size);
  // A filesystem source's storage request includes overhead, so it is larger than the disk. If the target is a block
  // volume, skip the size check and let the worker find out whether the disk fits.
  const dropsFilesystem =
    storage !== undefined &&
    "spec" in unrounded &&
    unrounded.spec.volumeMode === "Block" &&
    volumeModeOf(source) === "Filesystem";
  const isPermissive = size !== undefined || dropsFilesystem;
  const raise = (spec: ClaimSpec): ClaimSpec => {
    if (source.kind === "snapshot") return raiseToSnapshot(source, spec, dropsFilesystem, draft.observed.cluster);
    return storage === undefined ? spec : raiseToClaim(source, spec, requestedBytes(storage), draft.observed.cluster);
  };
  const rendered = "spec" in unrounded ? { spec: raise(unrounded.spec) } : unrounded;
  const blocker =
    "spec" in rendered ? checkFit(source, rendered.spec, contentTypeOf(dataVolume), isPermissive) : undefined;
  if (blocker !== undefined) return blocker;

  const annotations = {
    [ANNOTATIONS.cloneSource]: sourceKey(source),
    ...firmwareHint(source.object),
    ...(isPermissive ? { [ANNOTATIONS.permissiveClone]: "true" } : {}),
  };
  const [asked = 0, bytes = 0] = [unrounded, rendered].map((one) => ("spec" in one ? requestedBytes(one.spec) : 0));
  const whyRaised =
    bytes > asked
      ? `The request was raised to ${Math.ceil(bytes / MIB)}Mi to hold the source, ${describeSource(source)}`
      : undefined;
  const labels = inheritedLabels(dataVolume, source, draft.observed.lookup);
  return { source, rendered, whyRaised, annotations, labels };
}

export function takesSourceSize(dataVolume: DataVolume | undefined): boolean {
  const storage = dataVolume?.spec.storage;
  return storage !== undefined && requestedBytes(storage) === 0;
}

export function inPlaceAnnotations({ kind, namespace, name }: CloneSource): StringMap {
  return kind === "pvc" ? { [ANNOTATIONS.cloneRequest]: `${namespace}/${name}` } : {};
}

/**
 * Checks that the target has the source's content type and is large enough.
 * @param isPermissive skips the comparison of sizes
 */
export function checkFit(
  source: FoundSource,
  target: ClaimSpec,
  content: ContentType,
  isPermissive: boolean,
): Blocker | undefined {
  const reason = "CloneValidationFailed";
  if (source.kind === "pvc" && contentOf(source.object) !== content) {
    return {
      reason,
      message: `source contentType (${contentOf(source.object)}) and target contentType (${content}) do not match`,
    };
  }
  const needed = source.kind === "pvc" ? requestedBytes(source.object.spec) : sizeWithin(source.object, target);
  const available = requestedBytes(target);
  if (isPermissive || needed <= available) return undefined;
  const sizes = `target resources requests storage size is smaller than the source: ${available} < ${needed} bytes`;
  return {
    reason,
    message: `${sizes}. Request ${Math.ceil(needed / MIB)}Mi; a PVC without a DataVolume must be created again for that`,
  };
}

function raisedTo(spec: ClaimSpec, bytes: number): ClaimSpec {
  const resources = { ...spec.resources, requests: { storage: String(bytes) } };
  return bytes > requestedBytes(spec) ? { ...spec, resources } : spec;
}

/**
 * Raises the target's request to the snapshot's size, so that a quota counts the whole restored volume.
 * @param dropsFilesystem only the disk is copied, so the request is at most rounded up, as a driver may have done
 */
function raiseToSnapshot(
  source: SnapshotSource,
  spec: ClaimSpec,
  dropsFilesystem: boolean,
  facts: ClusterFacts,
): ClaimSpec {
  const [bytes, request] = [sourceSizeOf(source.object), requestedBytes(spec)];
  if (dropsFilesystem && bytes > roundedUp(request)) return spec;
  return raisedTo(spec, volumeModeOf(source) === "Block" ? withOverhead(facts, spec, bytes) : bytes);
}

/**
 * Raises the target's request to the source's size if the source is only slightly larger. That happens even when the
 * user asks for the source disk's exact size: drivers round volumes up, and decant adds spare room to the PVC of an
 * import that requests no size.
 */
function raiseToClaim(source: ClaimSource, spec: ClaimSpec, diskSize: number, facts: ClusterFacts): ClaimSpec {
  const roomOn = (claim: ClaimSpec): number =>
    diskSize > 0 && volumeModeOf(source) !== "Block" && claim.volumeMode !== "Block"
      ? withOverhead(facts, claim, filesystemFor(diskSize))
      : 0;
  const { object } = source;
  const bytes = requestedBytes(object.spec);
  const isSizeless = recordedSize(object) === 0;
  if (!(isSizeless || operationOf(object) === "upload") || bytes > roomOn(object.spec)) return spec;
  if (spec.volumeMode !== "Block") return raisedTo(spec, bytes);
  // The target is a block volume. If the source's size was measured, raise the request to the source's usable space.
  // Otherwise the source is an upload, whose PVC a user may have made much larger than the disk: keep the request, and
  // let the worker find out whether the disk fits.
  return isSizeless ? raisedTo(spec, usableSpace(Number(overheadOf(facts, object.spec)), bytes)) : spec;
}

/** May start a pod that binds or measures the source. */
export function measureSource(draft: DataVolumeDraft, source: FoundSource): SourceSize | Blocker {
  const isFilesystem = volumeModeOf(source) !== "Block";
  if (source.kind === "snapshot") {
    const bytes = sourceSizeOf(source.object);
    if (bytes > 0) return { bytes, isFilesystem };
    return { reason: "CloneValidationFailed", message: `${describeSource(source)} has no restoreSize: request a size` };
  }
  const unfinished = waitForDisk(draft, source, true);
  if (unfinished !== undefined) return unfinished;
  const diskSize = isFilesystem && contentOf(source.object) === "kubevirt" ? detectSize(draft, source) : 0;
  if (typeof diskSize !== "number") return diskSize;
  if (diskSize === 0) return { bytes: volumeSizeOf(source.object), isFilesystem };
  return { bytes: diskSize, isFilesystem: false, filesystemRequest: requestedBytes(source.object.spec) };
}

/**
 * The labels for the default instance type and preference, from the first object that has any: the DataVolume, its
 * DataSource, or the source.
 */
function inheritedLabels(dataVolume: DataVolume, source: FoundSource, lookup: Lookup): StringMap {
  const reference = referencedDataSource(dataVolume);
  // Read the DataSource only if it is in the source's namespace, since the clone's permission covers no other.
  const dataSource =
    reference?.namespace === source.namespace
      ? lookup.get("DataSource", reference.namespace, reference.name)
      : undefined;
  const found = [dataVolume, dataSource, source.object].map((object) =>
    filterKeys(object?.metadata.labels, (name) => INSTANCETYPE_LABELS.includes(name)),
  );
  return found.find((labels) => Object.keys(labels).length > 0) ?? {};
}
