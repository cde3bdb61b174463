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

/** The PVC's storage request in bytes; 0 if there is no valid request. */
export function requestedBytes({ resources }: ClaimSpec): number {
  return quantityInBytes(storageRequest(resources) ?? "0") ?? 0;
}

/** The PVC's capacity in bytes; 0 until it is bound. */
export function capacityOf({ status }: Claim): number {
  return quantityInBytes(status?.capacity?.["storage"] ?? "0") ?? 0;
}

/**
 * The volume's size in bytes. After an expansion this can exceed the PVC's capacity, which is updated only at the next
 * mount.
 */
export function volumeSizeOf(claim: Claim): number {
  // Count the allocated size too: the request may have been lowered while the driver was expanding the volume.
  const allocated = awaitsNodeExpansion(claim) ? claim.status?.allocatedResources?.["storage"] : undefined;
  return Math.max(requestedBytes(claim.spec), capacityOf(claim), quantityInBytes(allocated ?? "0") ?? 0);
}

/** What a storage quota counts for the PVC, in bytes. */
export function countedBytes({ spec, status }: Claim): number {
  return Math.max(requestedBytes(spec), quantityInBytes(status?.allocatedResources?.["storage"] ?? "0") ?? 0);
}

/** The volume has grown, and a node has yet to finish the expansion. */
export function awaitsNodeExpansion({ status }: Claim): boolean {
  return status?.conditions?.some(({ type }) => type === "FileSystemResizePending") === true;
}

/** The condition in which a driver reports that it cannot expand the volume. */
export function resizeFailure(claim: Claim | undefined): PodCondition | undefined {
  // Ignore errors once the PVC has its size: the resizer and some kubelets leave them behind when a retry succeeds.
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
 * @param spec the PVC's spec, with its final storage class and volume mode
 * @param minimum the class's smallest volume size, as a Kubernetes quantity; ignored if it is not valid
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
