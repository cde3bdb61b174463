/**
 * Says why a new PVC requests more than the user gave, in the annotations and the event that CDI has for it.
 */
import { quantityInBytes } from "../../../../importer/contract/quantity.ts";
import type { DataVolume } from "../../../api/cdi.ts";
import type { ClaimSpec, StringMap } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { profileOf } from "../../common/storage-class.ts";
import { requestedBytes, storageRequest, withOverhead } from "./claim-size.ts";

type Given = Pick<DataVolume["spec"], "pvc" | "storage">;

export const SIZE_KEYS: readonly string[] = [ANNOTATIONS.originalRequestedSize, ANNOTATIONS.addedOverhead];

/** @param spec the new PVC's */
export function sizeAnnotations(given: Given, spec: ClaimSpec, facts: ClusterFacts): StringMap {
  const asked = requestedBytes(given.pvc ?? given.storage ?? {});
  if (asked === 0 || !Number.isSafeInteger(asked)) return {};
  const needed = neededBytes(given, spec, facts);
  return {
    [ANNOTATIONS.originalRequestedSize]: String(asked),
    ...(needed !== undefined && { [ANNOTATIONS.addedOverhead]: String(needed - asked) }),
  };
}

/** Undefined unless the StorageProfile's minimum has raised the given size. */
export function minimumSizeText(given: Given, spec: ClaimSpec, facts: ClusterFacts): string | undefined {
  if ((neededBytes(given, spec, facts) ?? Infinity) >= requestedBytes(spec)) return undefined;
  const cause = `The requested storage size ${storageRequest(given.storage?.resources)} is smaller than the minimum supported PVC size`;
  return `${cause} for storage class "${spec.storageClassName}"; PVC will be created with ${minimumOf(spec, facts)}`;
}

/** The given size with its overhead; undefined unless that, or the profile's minimum, is the PVC's request. */
function neededBytes({ pvc, storage }: Given, spec: ClaimSpec, facts: ClusterFacts): number | undefined {
  const asked = pvc === undefined ? requestedBytes(storage ?? {}) : 0;
  if (asked === 0) return undefined;
  const needed = withOverhead(facts, spec, asked);
  return requestedBytes(spec) === Math.max(needed, quantityInBytes(minimumOf(spec, facts)) ?? 0) ? needed : undefined;
}

function minimumOf({ storageClassName }: ClaimSpec, facts: ClusterFacts): string {
  return annotationsOf(profileOf(storageClassName, facts))[ANNOTATIONS.minimumSupportedSize] ?? "0";
}
