/**
 * The PVC request that leaves room for a disk of the wanted size. The worker inverts this calculation
 * (importer/contract/target-size.ts), and both must agree to the byte.
 */
import { quantityInBytes } from "../../../../importer/contract/quantity.ts";
import { requiredSpace } from "../../../../importer/contract/target-size.ts";
import type { Claim, ClaimSpec, Resources, PodCondition } from "../../../api/kube.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { overheadOf } from "../../common/config-values.ts";
import { SMALLEST_REQUEST } from "../../common/invalid-size.ts";

export type ClaimSize = { readonly request: string } | { readonly refused: string };

/** In bytes; 0 if there is no valid request. */
export function requestedBytes({ resources }: ClaimSpec): number {
  return quantityInBytes(storageRequest(resources) ?? "0") ?? 0;
}

/** In bytes; 0 until the PVC is bound. */
export function capacityOf({ status }: Claim): number {
  return quantityInBytes(status?.capacity?.["storage"] ?? "0") ?? 0;
}

/** In bytes. An expanded volume has its new size before the PVC's status says so, which waits for the next mount. */
export function volumeSizeOf(claim: Claim): number {
  // The request may have been lowered while the driver was meeting it.
  const allocated = awaitsNodeExpansion(claim) ? claim.status?.allocatedResources?.["storage"] : undefined;
  return Math.max(requestedBytes(claim.spec), capacityOf(claim), quantityInBytes(allocated ?? "0") ?? 0);
}

/** The volume has grown, and a node has yet to finish the expansion. */
export function awaitsNodeExpansion({ status }: Claim): boolean {
  return status?.conditions?.some(({ type }) => type === "FileSystemResizePending") === true;
}

/** The condition in which a driver reports that it cannot expand the volume. */
export function resizeFailure(claim: Claim | undefined): PodCondition | undefined {
  // The resizer and some kubelets leave their errors behind when a retry succeeds.
  if (claim === undefined || capacityOf(claim) >= requestedBytes(claim.spec)) return undefined;
  const find = (type: string): PodCondition | undefined => claim.status?.conditions?.find((one) => one.type === type);
  return find("NodeResizeError") ?? (awaitsNodeExpansion(claim) ? undefined : find("ControllerResizeError"));
}

export function withOverhead(facts: ClusterFacts, spec: ClaimSpec, diskSize: number): number {
  return spec.volumeMode === "Block" ? diskSize : requiredSpace(Number(overheadOf(facts, spec)), diskSize);
}

/** The storage request as text; a custom resource may hold a plain number. */
export function storageRequest(resources: Resources | undefined): string | undefined {
  const requested: unknown = resources?.requests?.["storage"];
  return typeof requested === "string" || typeof requested === "number" ? String(requested) : undefined;
}

/**
 * @param spec    class and mode as they will be
 * @param minimum the class's smallest volume, a quantity; one that cannot be read counts as none
 */
export function claimSize(facts: ClusterFacts, spec: ClaimSpec, minimum: string | undefined): ClaimSize {
  const text = storageRequest(spec.resources);
  if (text === undefined || text === "") return { refused: "the storage request is missing" };
  const requested = quantityInBytes(text);
  if (requested === undefined) return { refused: `the storage request ${text.slice(0, 100)} is not a quantity` };
  if (requested < SMALLEST_REQUEST) return { refused: `the storage request ${text} is less than 1Mi` };
  const needed = withOverhead(facts, spec, requested);
  const smallest = (minimum === undefined ? undefined : quantityInBytes(minimum)) ?? 0;
  const bytes = Math.max(needed, smallest);
  if (!Number.isSafeInteger(bytes)) {
    const what =
      smallest > needed ? "the smallest volume that its StorageProfile allows" : `the storage request ${text}`;
    return { refused: `${what} is larger than any volume` };
  }
  return { request: bytes === requested ? text : String(bytes) };
}
