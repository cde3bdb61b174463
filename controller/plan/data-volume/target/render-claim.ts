/**
 * Computes the spec of the target PVC. `spec.pvc` is used as it is. `spec.storage` is completed from the storage class
 * and its profile, and its size is raised to leave room for the disk.
 */
import { quantityInBytes } from "../../../../importer/contract/quantity.ts";
import { filesystemFor } from "../../../../importer/contract/target-size.ts";
import type { ContentType, DataVolume, StorageSpec } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import type { ClaimSpec, StorageClass } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { truncate } from "../../../api/truncate.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { SMALLEST_REQUEST } from "../../common/invalid-size.ts";
import { defaultClass, findClass, profileOf } from "../../common/storage-class.ts";
import { chooseProperties, forContent, type ChosenProperties, type Refusal } from "./claim-properties.ts";
import { claimSize } from "./claim-size.ts";
import { firstAvailableVolume } from "./static-volumes.ts";

/** In bytes. An event's whole message may have 1024. */
const MAX_CLASSES_LENGTH = 600;

export type RenderedClaim = { readonly spec: ClaimSpec } | Refusal;

/** The size of the source, for a DataVolume that requests none. */
export interface SourceSize {
  readonly bytes: number;
  /** True if `bytes` is a filesystem's size, and so already includes the overhead. */
  readonly isFilesystem: boolean;
  /**
   * The request of a Filesystem PVC that already holds this disk. Without one, a filesystem gets room to spare, because its
   * real overhead may exceed the configured one.
   */
  readonly filesystemRequest?: number;
}

export function renderClaim(
  dataVolume: Pick<DataVolume, "metadata" | "spec">,
  facts: ClusterFacts,
  sourceSize?: SourceSize,
): RenderedClaim {
  const { pvc, storage } = dataVolume.spec;
  // The PVC inherits this annotation, which outranks its spec.
  const annotated = dataVolume.metadata.annotations?.[ANNOTATIONS.legacyStorageClass];
  if (pvc !== undefined) return { spec: { ...pvc, ...defined({ storageClassName: annotated }) } };
  if (storage === undefined) return { refused: "neither spec.pvc nor spec.storage is given" };
  const contentType = contentTypeOf(dataVolume);
  const name = annotated ?? storage.storageClassName;
  const found = name === undefined ? defaultClass(facts, contentType) : findClass(facts, name);
  const properties =
    found === undefined
      ? propertiesWithoutClass(dataVolume, { ...storage, ...defined({ storageClassName: name }) }, facts)
      : propertiesOfClass(storage, contentType, found, facts);
  if ("refused" in properties) return properties;
  const className = found?.metadata.name ?? name;
  const spec: ClaimSpec = defined({
    ...storage,
    accessModes: properties.accessModes,
    volumeMode: properties.volumeMode,
    storageClassName: className,
  });
  const minimum = annotationsOf(profileOf(found?.metadata.name, facts))[ANNOTATIONS.minimumSupportedSize];
  const size = claimSize(facts, sourceSize === undefined ? spec : withSourceSize(spec, sourceSize), minimum);
  if ("refused" in size) return size;
  const least =
    spec.volumeMode === "Block" || sourceSize?.isFilesystem !== false
      ? 0
      : (sourceSize.filesystemRequest ?? filesystemFor(sourceSize.bytes));
  const request = least > (quantityInBytes(size.request) ?? 0) ? String(least) : size.request;
  const { resources } = storage;
  return { spec: { ...spec, resources: { ...resources, requests: { ...resources?.requests, storage: request } } } };
}

function withSourceSize(spec: ClaimSpec, { bytes, isFilesystem }: SourceSize): ClaimSpec {
  const resources = { requests: { storage: String(Math.max(bytes, SMALLEST_REQUEST)) } };
  // This size already includes the overhead. Passing it as Block keeps claimSize from adding the overhead again.
  return { ...spec, resources, ...(isFilesystem ? { volumeMode: "Block" } : {}) };
}

export function contentTypeOf({ spec }: Pick<DataVolume, "spec">): ContentType {
  return spec.contentType === "archive" ? "archive" : "kubevirt";
}

function propertiesOfClass(
  { accessModes, volumeMode }: StorageSpec,
  contentType: ContentType,
  found: StorageClass,
  facts: ClusterFacts,
): ChosenProperties {
  const status = profileOf(found.metadata.name, facts)?.status;
  const sets = status === undefined ? undefined : (status.claimPropertySets ?? []);
  return chooseProperties({ accessModes, volumeMode, contentType }, found.metadata.name, sets);
}

/** A class name without a StorageClass refers to static PVs, so missing properties are taken from an available PV. */
function propertiesWithoutClass(
  dataVolume: Pick<DataVolume, "metadata" | "spec">,
  storage: StorageSpec,
  facts: ClusterFacts,
): ChosenProperties {
  const { accessModes, volumeMode, storageClassName } = storage;
  const { namespace = "", name } = dataVolume.metadata;
  const requested = forContent({ accessModes, volumeMode, contentType: contentTypeOf(dataVolume) });
  if ("refused" in requested) return requested;
  const volume =
    storageClassName === undefined
      ? undefined
      : firstAvailableVolume(facts, namespace, name, defined({ ...storage, ...requested }));
  const modes = requested.accessModes.length > 0 ? requested.accessModes : (volume?.spec.accessModes ?? []);
  if (modes.length > 0) return { accessModes: modes, volumeMode: requested.volumeMode ?? volume?.spec.volumeMode };
  const cause =
    storageClassName === undefined
      ? "there is no default storage class"
      : `there is no storage class ${storageClassName}, nor an available volume of it that fits`;
  return {
    refused: `PVC spec is missing accessMode and no storageClass to choose profile: ${cause}${classesIn(facts)}`,
  };
}

function classesIn({ storageClasses }: ClusterFacts): string {
  const names = storageClasses.map(({ metadata }) => metadata.name).sort();
  return names.length === 0 ? "" : `. The classes are ${truncate(names.join(", "), MAX_CLASSES_LENGTH)}`;
}
