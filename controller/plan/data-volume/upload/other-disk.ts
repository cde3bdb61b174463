/** What has become of the disk that an upload's worker has yielded its scratch PVC to. */
import type { Lookup } from "../../../api/kinds.ts";
import type { Claim } from "../../../api/kube.ts";
import { diskState } from "../../common/claim-state.ts";
import { primeRef } from "../claim-to-fill.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { recordOf } from "./scratch-record.ts";

/** Undefined while that disk is unfinished, or if there is none. */
export function endOfOtherDisk({ namespace, worker, lookup }: ObservedDataVolume): "finished" | "deleted" | undefined {
  const name = recordOf(worker).wantedBy;
  if (name === undefined) return undefined;
  const claim = lookup.get("PersistentVolumeClaim", namespace, name);
  if (claim === undefined) return lookup.get("DataVolume", namespace, name) === undefined ? "deleted" : undefined;
  return diskState(claim, lookup) === "finished" && !hasPrime(claim, lookup) ? "finished" : undefined;
}

function hasPrime(claim: Claim, lookup: Lookup): boolean {
  return lookup.get(claim.kind, claim.metadata.namespace, primeRef(claim).name) !== undefined;
}
