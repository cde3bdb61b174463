/**
 * The target PVC of a clone: its size, and whether the source fits it.
 */
import type { ContentType, DataVolume } from "../../../api/cdi.ts";
import { describeSource, referencedDataSource, sourceKey } from "../../../api/clone-source.ts";
import type { Blocker, CloneSource } from "../../../api/clone-source.ts";
import type { Lookup } from "../../../api/kinds.ts";
import type { ClaimSpec, StringMap } from "../../../api/kube.ts";
import { filterKeys } from "../../../api/metadata.ts";
import { ANNOTATIONS, INSTANCETYPE_LABELS } from "../../../api/names.ts";
import { firmwareHint } from "../../common/firmware-hint.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { requestedBytes, SMALLEST_REQUEST, volumeSizeOf } from "../target/claim-size.ts";
import { contentTypeOf, renderClaim } from "../target/render-claim.ts";
import type { RenderedClaim, SourceSize } from "../target/render-claim.ts";
import { detectSize } from "./size-detection.ts";
import { checkPopulated, contentOf, findSource, requestedSource, volumeModeOf } from "./source.ts";
import type { FoundSource } from "./source.ts";

const GIB = 1024 ** 3;

export interface CloneTarget {
  readonly source: FoundSource;
  readonly rendered: RenderedClaim;
  readonly annotations: StringMap;
  /** Labels for the DataVolume. */
  readonly labels: StringMap;
}

export function renderCloneTarget(draft: DataVolumeDraft, dataVolume: DataVolume): CloneTarget | Blocker {
  const requested = requestedSource(dataVolume, draft.observed);
  const source = "reason" in requested ? requested : findSource(requested, draft.observed);
  if ("reason" in source) return source;

  const { storage } = dataVolume.spec;
  const size = takesSourceSize(dataVolume) ? sourceSize(draft, source) : undefined;
  if (size !== undefined && "reason" in size) return size;
  const unrounded = renderClaim(dataVolume, draft.observed.cluster, size);
  const rendered =
    storage !== undefined && "spec" in unrounded ? { spec: roundUpToSnapshot(source, unrounded.spec) } : unrounded;
  // A filesystem's request includes overhead, so only the worker can tell whether the disk fits.
  const dropsFilesystem =
    "spec" in rendered && rendered.spec.volumeMode === "Block" && volumeModeOf(source) === "Filesystem";
  const isPermissive = size !== undefined || (storage !== undefined && dropsFilesystem);
  const blocker =
    "spec" in rendered ? checkFit(source, rendered.spec, contentTypeOf(dataVolume), isPermissive) : undefined;
  if (blocker !== undefined) return blocker;

  const annotations = {
    [ANNOTATIONS.cloneSource]: sourceKey(source),
    ...firmwareHint(source.object),
    ...(isPermissive ? { [ANNOTATIONS.permissiveClone]: "true" } : {}),
  };
  return { source, rendered, annotations, labels: inheritedLabels(dataVolume, source, draft.observed.lookup) };
}

export function takesSourceSize(dataVolume: DataVolume | undefined): boolean {
  const storage = dataVolume?.spec.storage;
  return storage !== undefined && requestedBytes(storage) === 0;
}

export function inPlaceAnnotations({ kind, namespace, name }: CloneSource): StringMap {
  return kind === "pvc" ? { [ANNOTATIONS.cloneRequest]: `${namespace}/${name}` } : {};
}

/** @param isPermissive skips the comparison of sizes */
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
  const needed = source.kind === "pvc" ? requestedBytes(source.object.spec) : source.restoreSize;
  const available = requestedBytes(target);
  if (isPermissive || needed <= available) return undefined;
  const sizes = `target resources requests storage size is smaller than the source: ${available} < ${needed} bytes`;
  return { reason, message: `${sizes}. Request more, or leave the size out of spec.storage` };
}

/** Drivers round volumes up, so a snapshot is often slightly larger than the very request that its source had. */
function roundUpToSnapshot(source: FoundSource, spec: ClaimSpec): ClaimSpec {
  const request = requestedBytes(spec);
  const unit = request > GIB ? GIB : SMALLEST_REQUEST;
  if (
    source.kind !== "snapshot" ||
    source.restoreSize <= request ||
    source.restoreSize > Math.ceil(request / unit) * unit
  )
    return spec;
  return { ...spec, resources: { ...spec.resources, requests: { storage: String(source.restoreSize) } } };
}

export function sourceSize(draft: DataVolumeDraft, source: FoundSource): SourceSize | Blocker {
  const isFilesystem = volumeModeOf(source) !== "Block";
  if (source.kind === "snapshot") {
    if (source.restoreSize > 0) return { bytes: source.restoreSize, isFilesystem };
    return { reason: "CloneValidationFailed", message: `${describeSource(source)} has no restoreSize: request a size` };
  }
  const unfinished = checkPopulated(draft, source, true);
  if (unfinished !== undefined) return unfinished;
  const diskSize = isFilesystem && contentOf(source.object) === "kubevirt" ? detectSize(draft, source) : 0;
  if (typeof diskSize !== "number") return diskSize;
  if (diskSize === 0) return { bytes: volumeSizeOf(source.object), isFilesystem };
  return { bytes: diskSize, isFilesystem: false, filesystemRequest: requestedBytes(source.object.spec) };
}

/** The default instance type and preference, unless the DataVolume has any of its own. */
function inheritedLabels(dataVolume: DataVolume, source: FoundSource, lookup: Lookup): StringMap {
  const reference = referencedDataSource(dataVolume);
  // The permission covers the source's namespace only.
  const dataSource =
    reference?.namespace === source.namespace
      ? lookup.get("DataSource", reference.namespace, reference.name)
      : undefined;
  const found = [dataVolume, dataSource, source.object].map((object) =>
    filterKeys(object?.metadata.labels, (name) => INSTANCETYPE_LABELS.includes(name)),
  );
  return found.find((labels) => Object.keys(labels).length > 0) ?? {};
}
