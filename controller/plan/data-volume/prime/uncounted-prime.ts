/**
 * What happens to a prime whose volume the target may not get (handover/counted-volume.ts).
 */
import { recordedSource, storageSource } from "../../../api/clone-source.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { ageMs, isOlder } from "../../../api/time.ts";
import { operationOf } from "../../common/claim-state.ts";
import { sourceClaimOf } from "../../common/snapshot-source.ts";
import { classOf, findClass } from "../../common/storage-class.ts";
import { warnOnce } from "../claim-events.ts";
import { claimToFill, fillPath } from "../claim-to-fill.ts";
import { checkTemporaryObject } from "../clone/permission.ts";
import { originOf } from "../clone/remedies.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { allowRequest, isCounted } from "../handover/counted-volume.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { discard } from "../stalled-objects.ts";
import { countedBytes } from "../target/claim-size.ts";
import { dropVolume } from "../temporary-volume.ts";
import { endingOf } from "../worker/ending.ts";
import { wantsPrime } from "./prime.ts";

const REASON = "ErrVolumeNotCounted";

/** A webhook that changes every prime would otherwise cause a busy loop. */
const MIN_AGE_MS = 10_000;

/**
 * Deletes such a prime, unless that could lose data. A later pass creates a right one.
 * @returns whether the pass has to wait
 */
export function replaceUncountedPrime(draft: DataVolumeDraft): boolean {
  const { observed } = draft;
  const [{ target, now }, prime] = [observed, claimToFill(observed)];
  if (target === undefined || prime === undefined || isTerminating(target) || isTerminating(prime)) return false;
  if (fillPath(target) !== "populator" || !wantsPrime(target, observed) || isCounted(target, prime)) return false;
  if (checkTemporaryObject(prime, observed) !== undefined || allowRounding(draft, target, prime)) return false;
  if (mayHoldOnlyCopy(prime, observed)) return false;
  const remedy = "It holds no finished disk, and is replaced. If a webhook changes it, exempt it from that";
  warnOnce(draft, target, REASON, `${causeOf(target, prime)}. ${remedy}`);
  const restMs = MIN_AGE_MS - ageMs(prime, now);
  if (restMs > 0) draft.requeue(restMs);
  else if (discard(draft, prime)) dropVolume(draft, prime);
  return true;
}

export function reportUncountedPrime(draft: DataVolumeDraft, target: Claim, prime: Claim): void {
  const remedy = `To keep its disk, clone it into another DataVolume. Delete it to fill this one again, which destroys that disk`;
  warnOnce(draft, target, REASON, `${causeOf(target, prime)}. ${remedy}`);
}

/** A clone that 0.16.0 began requests its source's rounded size, and has no record of that. Its snapshot may be gone. */
function allowRounding(draft: DataVolumeDraft, target: Claim, prime: Claim): boolean {
  const { grant, lookup, cluster } = draft.observed;
  const source = grant?.source ?? recordedSource(target);
  if (source === undefined || source.namespace !== prime.metadata.namespace) return false;
  const kind = source.kind === "pvc" ? "PersistentVolumeClaim" : "VolumeSnapshot";
  const origin = lookup.get(kind, source.namespace, source.name);
  const original = origin?.kind === "VolumeSnapshot" ? sourceClaimOf(origin, lookup) : origin;
  const driverOf = (claim: Claim): string | undefined => findClass(cluster, classOf(claim))?.provisioner;
  if (original === undefined || driverOf(original) !== driverOf(target)) return false;
  return classOf(prime) === classOf(target) && allowRequest(draft, target, countedBytes(prime), original);
}

function causeOf(target: Claim, prime: Claim): string {
  const [own, wanted] = [prime, target].map((one) => `${countedBytes(one)} bytes of class "${classOf(one) ?? ""}"`);
  const { namespace, name } = prime.metadata;
  return `The temporary PVC ${namespace}/${name} has ${own}, but a quota would count only this disk's ${wanted}`;
}

function mayHoldOnlyCopy(prime: Claim, observed: ObservedDataVolume): boolean {
  const { target, worker } = observed;
  if (!prime.spec.volumeName && storageSource(prime) === undefined) return false;
  if (annotationsOf(prime)[ANNOTATIONS.podPhase] === "Succeeded" || (worker && endingOf(worker)?.how) === "complete")
    return true;
  // An upload may have finished before its pod reports that.
  if (storageSource(prime) === undefined) return operationOf(target) === "upload";
  const origin = originOf(prime, observed);
  return origin === undefined || isTerminating(origin) || isOlder(prime, origin);
}
