/**
 * A disk that lacks quota or space asks the uploads in its namespace for their scratch volumes. It only annotates those
 * PVCs. Each upload's own plan answers, since only an idle worker may be replaced (upload/idle-worker.ts).
 */
import { quantityInBytes } from "../../../importer/contract/quantity.ts";
import { filesystemFor } from "../../../importer/contract/target-size.ts";
import type { Claim } from "../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { isUploadScratch } from "../../api/ownership.ts";
import { diskState, operationOf } from "../common/claim-state.ts";
import { claimBlocker } from "../common/helper-objects.ts";
import { schedulerMessage } from "../common/pod/running-state.ts";
import { claimToFill, primeRef, requestedOperation } from "./claim-to-fill.ts";
import type { DataVolumeDraft } from "./draft.ts";
import type { ObservedDataVolume } from "./observed.ts";
import { requestedBytes } from "./target/claim-size.ts";
import { yieldReason } from "./upload/no-scratch-text.ts";
import { holdersText, uploadOf } from "./upload/scratch-holders.ts";
import { ON_SPARE_ROOM, changeRecord, recordOf } from "./upload/scratch-record.ts";
import { requestedScratchSize } from "./upload/scratch-size.ts";

interface Shortage {
  readonly lack: "quota" | "space";
  /** The scratch PVCs that use the quota or space that the disk lacks. */
  readonly holders: readonly Claim[];
  /** The holders that the disk may ask for. */
  readonly available: readonly Claim[];
  /** Whether the disk fits once these are gone. */
  readonly isEndedBy: (claims: readonly Claim[]) => boolean;
}

/** The API server lists the exceeded resources three times, as `name=quantity,…`. */
const EXCEEDED_QUOTA = /exceeded quota: \S+, requested: (\S+), used: (\S+), limited: (\S+)/;
const STORAGE = "requests.storage";
const CLASS_RESOURCE = /^(.+)\.storageclass\.storage\.k8s\.io\//;

/** CSI's status code for a full pool, and the words of the scheduler and of drivers that use another code. */
const NO_SPACE = /ResourceExhausted|\bspace\b|capacity|free storage|insufficient (?:storage|free)/i;

/** Asks for as few scratch volumes as will do, and for none if the disk would still not fit. */
export function requestScratchVolumes(draft: DataVolumeDraft): void {
  const { name, dataVolume, target, rejected } = draft.observed;
  // A quota's usage drops a moment after a PVC is gone, so one rejection proves nothing.
  if (isTerminating(dataVolume ?? target) || rejected?.isFirst === true) return;
  const shortage = shortageOf(draft.observed);
  if (shortage === undefined) return;
  const { available } = shortage;
  const chosen = available.filter((claim) => isTerminating(claim) || recordOf(claim).wantedBy !== undefined);
  const others = available.filter((claim) => !chosen.includes(claim)).sort((a, b) => bytesOf([b]) - bytesOf([a]));
  if (!shortage.isEndedBy(available)) return;
  for (const claim of others) {
    if (shortage.isEndedBy(chosen)) return;
    chosen.push(claim);
    changeRecord(draft, claim, { wantedBy: name, reason: yieldReason(name, shortage.lack) });
  }
}

/** A sentence for the status of a disk that lacks quota or space. */
export function scratchHoldersText(observed: ObservedDataVolume): string | undefined {
  return holdersText(shortageOf(observed)?.holders ?? [], observed);
}

/** Whether a provisioner's lack of space may end, because another upload's scratch volume may go. */
export function mayGainSpace(observed: ObservedDataVolume): boolean {
  const others = observed.lookup.uploadScratchIn(observed.namespace).filter((claim) => claim !== observed.scratch);
  return Boolean(spaceShortage(observed, others)?.available.length);
}

function mayBeIdle(claim: Claim): boolean {
  return recordOf(claim).isInUse !== true;
}

function shortageOf(observed: ObservedDataVolume): Shortage | undefined {
  const { namespace, target, scratch, lookup } = observed;
  // Uploads take their scratch space back from a finished disk, so its expansion cannot ask for that space.
  if (target !== undefined && diskState(target, lookup) === "finished") return undefined;
  // An upload gives up its own scratch volume first.
  if (scratch !== undefined && isUploadScratch(scratch)) return undefined;
  const claims = lookup.uploadScratchIn(namespace);
  return claims.length === 0 ? undefined : (quotaShortage(observed, claims) ?? spaceShortage(observed, claims));
}

function quotaShortage(observed: ObservedDataVolume, claims: readonly Claim[]): Shortage | undefined {
  const { namespace, name, target, rejected } = observed;
  if (rejected?.kind !== "PersistentVolumeClaim") return undefined;
  if (target !== undefined && rejected.name !== name) {
    const prime = primeRef(target);
    // A clone's temporary PVCs count against the source's quota, and an upload can do without its scratch PVC.
    if (prime.namespace !== namespace || (operationOf(target) === "upload" && rejected.name !== prime.name))
      return undefined;
  }
  const [requested, used, limited] = (EXCEEDED_QUOTA.exec(rejected.message) ?? []).slice(1).map(parseResources);
  if (requested === undefined) return undefined;
  const fits = (freed: readonly Claim[], needed = (amount: number, _resource: string) => amount): boolean =>
    [...requested].every(
      ([resource, amount]) =>
        needed(amount, resource) + (used?.get(resource) ?? 0) - usage(freed, resource) <= (limited?.get(resource) ?? 0),
    );
  const holders = claims.filter((claim) => [...requested.keys()].some((resource) => usage([claim], resource) > 0));
  const idle = holders.filter(mayBeIdle);
  // A block volume cannot take a used image without scratch space. If the disk then lacked its own, neither could finish.
  const canFinish = fits(idle, (amount, resource) => neededToFinish(observed, amount, resource));
  return {
    lack: "quota",
    holders,
    available: idle.filter((claim) => canFinish || !isReservedForBlockVolume(claim, observed)),
    isEndedBy: fits,
  };
}

/** How much of a resource the disk may still need, given the amount for its rejected PVC. */
function neededToFinish(observed: ObservedDataVolume, amount: number, resource: string): number {
  const { dataVolume, target, worker } = observed;
  // The scratch PVC comes last, after its worker.
  if (worker !== undefined) return amount;
  const withPrime = target === undefined ? 2 * amount : amount;
  const operation = dataVolume === undefined ? operationOf(target) : requestedOperation(dataVolume);
  const size = operation === "upload" ? requestedScratchSize(observed) : undefined;
  if (size === 0 || operation === "clone" || dataVolume?.spec.source?.blank !== undefined) return withPrime;
  return withPrime + (resource.endsWith(STORAGE) ? (size ?? filesystemFor(amount)) : 1);
}

/** A PVC that took spare room is not reserved, since the quota may have been raised for the very disk that asks. */
function isReservedForBlockVolume(scratch: Claim, observed: ObservedDataVolume): boolean {
  const { worker, filled } = uploadOf(scratch, observed);
  return filled?.spec.volumeMode === "Block" && recordOf(worker).retried !== ON_SPARE_ROOM;
}

function parseResources(text: string): ReadonlyMap<string, number> {
  const pairs = text.split(",").map((pair) => pair.split("="));
  return new Map(pairs.map(([resource = "", quantity = ""]) => [resource, quantityInBytes(quantity) ?? 0]));
}

/** How much of a quota's resource the PVCs take. */
function usage(claims: readonly Claim[], resource: string): number {
  const className = CLASS_RESOURCE.exec(resource)?.[1];
  const counted = claims.filter(({ spec }) => className === undefined || spec.storageClassName === className);
  return resource.endsWith(STORAGE) ? bytesOf(counted) : counted.length;
}

/** Nothing tells how much space is missing, so the scratch volumes of the class go one after another. */
function spaceShortage(observed: ObservedDataVolume, claims: readonly Claim[]): Shortage | undefined {
  const { target, scratch, worker, pending, cluster } = observed;
  const required = operationOf(target) === "import" ? scratch : undefined;
  const waiting = [claimToFill(observed) ?? target, required].find((claim) => claim?.status?.phase === "Pending");
  if (waiting === undefined) return undefined;
  const causes = [
    pending?.isWarning === true ? pending.message : undefined,
    annotationsOf(target)[ANNOTATIONS.provisioningError],
    schedulerMessage(worker),
    required && claimBlocker(required, cluster)?.message,
  ];
  if (!NO_SPACE.test(causes.join())) return undefined;
  const holders = claims.filter(
    ({ spec }) => spec.volumeName && spec.storageClassName === waiting.spec.storageClassName,
  );
  return { lack: "space", holders, available: holders.filter(mayBeIdle), isEndedBy: (freed) => freed.length > 0 };
}

function bytesOf(claims: readonly Claim[]): number {
  return claims.reduce((sum, { spec }) => sum + requestedBytes(spec), 0);
}
