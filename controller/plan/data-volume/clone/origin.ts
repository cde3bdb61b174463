/**
 * Checks that the storage has copied the right source. A CSI driver looks the source up by name, at an unknown time, so
 * it may have copied another object that was created under that name. A copy is therefore accepted only if the original
 * source is seen to exist after the copy was made. Otherwise the user must decide, since the copy may hold either the
 * wrong disk or all that is left of the right one.
 */
import { isOlder } from "../../../api/time.ts";
import { describeSource, isSameSource, storageSource, type CloneSource } from "../../../api/clone-source.ts";
import type { Claim, KubeObject, Snapshot } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { discardAll } from "./clean-up.ts";
import { withoutSource } from "./source.ts";
import type { CloneProgress } from "./temporary-objects.ts";

/** @param objects the clone's temporary objects @returns undefined if the clone may use them */
export function acceptCopies(
  draft: DataVolumeDraft,
  source: CloneSource,
  objects: readonly KubeObject[],
): CloneProgress | undefined {
  const kind = source.kind === "pvc" ? "PersistentVolumeClaim" : "VolumeSnapshot";
  const found = draft.observed.lookup.get(kind, source.namespace, source.name);
  for (const copy of storageCopies(source, objects)) {
    if (annotationsOf(copy)[ANNOTATIONS.copyAccepted] === "true") continue;
    const isOriginal = found !== undefined && !isOlder(copy, found);
    if (!hasData(copy)) {
      if (found !== undefined && !isOriginal && discardAll(draft, objects)) return { phase: "Pending" };
    } else if (isOriginal) draft.annotate(copy, { [ANNOTATIONS.copyAccepted]: "true" });
    else {
      // The message below may lead the user to delete the copy, which cannot finish while a pod mounts it. So delete
      // the clone's pods now.
      discardAll(
        draft,
        objects.filter((object) => object.kind === "Pod"),
      );
      const name = `${copy.kind} ${source.namespace}/${copy.metadata.name}`;
      const cause = `The source ${describeSource(source)} was deleted before its copy was seen, so ${name} may hold another disk of that name`;
      const remedy = `Annotate it with ${ANNOTATIONS.copyAccepted}=true to use it, or delete it to start again, which may destroy the last copy of the original`;
      return { phase: "Pending", blocker: withoutSource(`${cause}. ${remedy}`) };
    }
  }
  return undefined;
}

/** Whether the source was recreated: `found` has its name, but is newer than a PVC or snapshot made from it. */
export function isReplaced(source: CloneSource, found: KubeObject, objects: readonly KubeObject[]): boolean {
  return storageCopies(source, objects).some((copy) => isOlder(copy, found));
}

function storageCopies(source: CloneSource, objects: readonly KubeObject[]): readonly (Claim | Snapshot)[] {
  const stored = objects.filter((object): object is Claim | Snapshot => object.kind !== "Pod");
  return stored.filter((object) => isSameSource(storageSource(object), source));
}

/**
 * Whether it is settled which volume this PVC or snapshot is a copy of. For a snapshot that is so once it is bound to a
 * VolumeSnapshotContent, which names the source volume; it may become ready much later.
 */
function hasData(copy: Claim | Snapshot): boolean {
  return Boolean(copy.kind === "VolumeSnapshot" ? copy.status?.boundVolumeSnapshotContentName : copy.spec.volumeName);
}
