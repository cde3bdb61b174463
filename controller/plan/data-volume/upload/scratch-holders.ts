/** Finds and names the uploads that hold scratch PVCs. */
import type { Claim, Pod } from "../../../api/kube.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { controllerOf } from "../../../api/ownership.ts";
import { mountedClaims } from "../../../api/pods.ts";
import type { ObservedDataVolume } from "../observed.ts";

const MAX_NAMED_UPLOADS = 5;

/** Sentences for a disk or an upload that lacks the room of these scratch PVCs. */
export function holdersText(holders: readonly Claim[], observed: ObservedDataVolume): string | undefined {
  const names = holders.flatMap((claim) => uploadName(claim, observed) ?? []).filter((name) => name !== observed.name);
  if (names.length === 0) return undefined;
  const list =
    names.sort().slice(0, MAX_NAMED_UPLOADS).join(", ") + (names.length > MAX_NAMED_UPLOADS ? " and more" : "");
  return `These uploads hold scratch space: ${list}. If the wait lasts, finish them. Or annotate an upload's DataVolume with ${ANNOTATIONS.scratchSize}=0 and delete its pod, which discards what it has received`;
}

/** The worker that owns a scratch PVC, and the PVC that it fills. */
export function uploadOf(
  scratch: Claim,
  { namespace, lookup }: ObservedDataVolume,
): { readonly worker: Pod | undefined; readonly filled: Claim | undefined } {
  const worker = lookup.get("Pod", namespace, controllerOf(scratch)?.name ?? "");
  const [name = ""] = worker === undefined ? [] : mountedClaims(worker);
  return { worker, filled: lookup.get(scratch.kind, namespace, name) };
}

/** The name of the upload's DataVolume or target PVC; undefined once its worker is gone. */
function uploadName(scratch: Claim, observed: ObservedDataVolume): string | undefined {
  const { filled } = uploadOf(scratch, observed);
  const owner = filled && controllerOf(filled);
  return owner?.kind === scratch.kind ? owner.name : filled?.metadata.name;
}
