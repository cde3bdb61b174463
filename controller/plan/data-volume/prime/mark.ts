/**
 * Once the prime is gone, a quota counts only the target. So only a marked prime's volume is handed over: the admission
 * policy in deploy/claim-policy.yaml lets nobody but the controller mark a PVC, or change a marked one's size or class.
 */
import type { Claim } from "../../../api/kube.ts";
import { isMarked, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS, PRIME_MARK } from "../../../api/names.ts";
import { operationOf } from "../../common/claim-state.ts";
import { classOf } from "../../common/storage-class.ts";
import { warnOnce } from "../claim-events.ts";
import { claimToFill } from "../claim-to-fill.ts";
import { checkTemporaryObject } from "../clone/permission.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { countedBytes, requestedBytes } from "../target/claim-size.ts";
import { wantsPrime } from "./prime.ts";

/** 0.17.0 recorded in this condition of the target, which no tenant can write, the size that its driver rounds to. */
const ROUNDED = "decant.dev/Rounded";

/**
 * Marks a prime that CDI, an earlier release or a user has created, if its target accounts for it. Any other is kept,
 * since it may hold the last copy of a disk, and a worker that it has may finish.
 * @returns whether the pass has to wait
 */
export function markPrime(draft: DataVolumeDraft): boolean {
  const { observed } = draft;
  const [{ target, worker }, prime] = [observed, claimToFill(observed)];
  if (target === undefined || prime === undefined || prime === target || isMarked(prime)) return false;
  if (isTerminating(target) || !wantsPrime(target, observed) || checkTemporaryObject(prime, observed)) return false;
  if (accountsFor(target, prime)) {
    // The precondition fails if the prime has been changed since.
    draft.patch(prime, { metadata: { labels: PRIME_MARK } }, { checked: true });
    return false;
  }
  if (isTerminating(prime)) return false;
  // The prime is kept, so its class's quota must go on counting it.
  if (classOf(prime) === "") draft.annotate(prime, { [ANNOTATIONS.legacyStorageClass]: undefined });
  const [own, wanted] = [prime, target].map((one) => `${countedBytes(one)} bytes of class "${classOf(one) ?? ""}"`);
  const { namespace, name } = prime.metadata;
  const cause = `The temporary PVC ${namespace}/${name} has ${own}, but a quota would count only this disk's ${wanted}`;
  const remedy = "Delete it to start again, which destroys what it holds. To keep it, see docs/operating/security.md";
  warnOnce(draft, target, "ErrVolumeNotCounted", `${cause}. ${remedy}`);
  // A clone goes on, since its source may be about to vanish.
  return worker === undefined && operationOf(target) !== "clone";
}

/** Requests are compared, since a driver may round a capacity by any factor. */
function accountsFor(target: Claim, prime: Claim): boolean {
  const rounded = Number(target.status?.conditions?.find(({ type }) => type === ROUNDED)?.message) || 0;
  // An empty class annotation can be added and removed at any time, and hides the class that the volume has.
  const hasSameClass = Boolean(classOf(target)) && classOf(prime) === classOf(target);
  // A quota can count volume attributes classes too.
  const hasSameAttributes = [undefined, target.spec.volumeAttributesClassName].includes(
    prime.spec.volumeAttributesClassName,
  );
  return hasSameClass && hasSameAttributes && countedBytes(prime) <= Math.max(requestedBytes(target.spec), rounded);
}
