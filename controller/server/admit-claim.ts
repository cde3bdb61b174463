/**
 * Fills in the missing fields of a PVC that is labelled applyStorageProfile. They come from the StorageProfile, as for
 * a DataVolume's spec.storage.
 */
import { storageSource } from "../api/clone-source.ts";
import { defined } from "../api/defined.ts";
import { CACHED_KINDS, type CachedKind, type CachedKinds } from "../api/kinds.ts";
import type { Claim } from "../api/kube.ts";
import { filterKeys, isRestored } from "../api/metadata.ts";
import { POPULATOR_KINDS } from "../api/names.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { ClusterCache } from "../kube/cache.ts";
import { sourceSizeOf } from "../plan/common/snapshot-source.ts";
import { contentOf, volumeModeOf } from "../plan/data-volume/clone/source.ts";
import { capacityOf, requestedBytes } from "../plan/data-volume/target/claim-size.ts";
import { renderClaim, type SourceSize } from "../plan/data-volume/target/render-claim.ts";
import { SIZE_KEYS, sizeAnnotations } from "../plan/data-volume/target/size-report.ts";
import { clusterFacts } from "../reconcile/observe.ts";
import { Denied, type PatchOperation, type ServerContext } from "./server-context.ts";

/**
 * The volumeMode that asks for the StorageProfile's mode. Omitting the field cannot do that, because the API server
 * fills in a default before admission.
 */
const FROM_PROFILE = "FromStorageProfile";

/** @throws Denied */
export async function admitClaim(
  claim: Claim,
  { client, settings }: ServerContext,
): Promise<readonly PatchOperation[]> {
  // A PVC that already names its PV, as one from a backup does, was completed before and must keep matching that PV.
  if (claim.spec.volumeName) return [];
  const cache = new ClusterCache();
  for (const kind of ["CDIConfig", "StorageClass", "StorageProfile"] as const) {
    for (const object of (await client.list(CACHED_KINDS[kind])).items) cache.apply(object);
  }
  const facts = clusterFacts(cache, settings);
  if (facts.config?.spec.webhookPvcRendering === "Disabled") return [];

  const { volumeMode, ...rest } = claim.spec;
  const storage = (volumeMode as string) === FROM_PROFILE ? rest : claim.spec;
  const size = requestedBytes(storage) === 0 ? await sourceSize(claim, client) : undefined;
  const rendered = renderClaim(
    { metadata: claim.metadata, spec: { storage, contentType: contentOf(claim) } },
    facts,
    size,
  );
  if ("refused" in rendered) throw new Denied(422, `The StorageProfile cannot be applied: ${rendered.refused}`);
  // A PVC that is restored from a snapshot or backup inherits the applyStorageProfile label, but its size already
  // includes the filesystem overhead. Do not add the overhead again, because drivers refuse to restore into a larger
  // PVC.
  const isSized = size === undefined && (storageSource(claim)?.kind === "snapshot" || isRestored(claim));
  const spec = isSized ? { ...rendered.spec, ...defined({ resources: storage.resources }) } : rendered.spec;
  const annotations = {
    ...filterKeys(claim.metadata.annotations, (name) => !SIZE_KEYS.includes(name)),
    ...sizeAnnotations(isSized ? { pvc: storage } : { storage }, spec, facts),
  };
  return [
    { op: "add", path: "/spec", value: spec },
    { op: "add", path: "/metadata/annotations", value: annotations },
  ];
}

/** The size of the PVC or snapshot that the claim copies. */
async function sourceSize(
  { metadata: { namespace = "" }, spec }: Claim,
  client: ApiClient,
): Promise<SourceSize | undefined> {
  const find = async <Name extends CachedKind>(kind: Name, name = ""): Promise<CachedKinds[Name] | undefined> => {
    const scope = CACHED_KINDS[kind].namespaced ? namespace : undefined;
    return name ? ((await client.find(CACHED_KINDS[kind], name, scope)) as CachedKinds[Name] | undefined) : undefined;
  };
  const direct = spec.dataSourceRef ?? spec.dataSource;
  const isOurs = direct?.kind === POPULATOR_KINDS.clone;
  const reference = isOurs ? (await find("VolumeCloneSource", direct.name))?.spec.source : direct;
  const source =
    reference?.kind === "PersistentVolumeClaim" || reference?.kind === "VolumeSnapshot"
      ? await find(reference.kind, reference.name)
      : undefined;
  const bytes = source && (source.kind === "VolumeSnapshot" ? sourceSizeOf(source) : capacityOf(source));
  if (!bytes) return undefined;
  // `isFilesystem` means that the size already includes the filesystem overhead, so none is added. It is set whenever a
  // CSI driver makes the copy, because the driver copies the volume as it is. Only decant's own clone can turn a Block
  // volume into a file, and then needs the overhead added.
  if (!isOurs) return { bytes, isFilesystem: true };
  if (source.kind !== "VolumeSnapshot") return { bytes, isFilesystem: source.spec.volumeMode !== "Block" };
  const content = await find("VolumeSnapshotContent", source.status?.boundVolumeSnapshotContentName);
  const { name } = source.metadata;
  const mode = content && volumeModeOf({ kind: "snapshot", namespace, name, object: source, content });
  return { bytes, isFilesystem: mode !== "Block" };
}
