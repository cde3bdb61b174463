/**
 * Which storage class a claim has, and when its volume is bound.
 */
import type { ContentType, StorageProfile } from "../../api/cdi.ts";
import type { Claim, SnapshotClass, StorageClass } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS, GATE_HONOR_WAIT_FOR_FIRST_CONSUMER } from "../../api/names.ts";
import type { ClusterFacts } from "./cluster-facts.ts";

/** @param name undefined selects Kubernetes' default class; "" selects no class */
export function findClass({ storageClasses }: ClusterFacts, name: string | undefined): StorageClass | undefined {
  if (name === undefined) return newestWith(storageClasses, ANNOTATIONS.defaultClass);
  return storageClasses.find(({ metadata }) => metadata.name === name);
}

/** The class that provisioners and quotas take, for which an old annotation outranks the spec. */
export function classOf(claim: Claim): string | undefined {
  return annotationsOf(claim)[ANNOTATIONS.legacyStorageClass] ?? claim.spec.storageClassName;
}

/** The class for a `storage` spec that names none: KubeVirt's default class for a VM disk, else Kubernetes' default. */
export function defaultClass(facts: ClusterFacts, contentType: ContentType): StorageClass | undefined {
  const forMachines =
    contentType === "kubevirt" ? newestWith(facts.storageClasses, ANNOTATIONS.defaultVirtClass) : undefined;
  return forMachines ?? findClass(facts, undefined);
}

export function waitsForFirstConsumer(storageClass: StorageClass | undefined): boolean {
  return storageClass?.volumeBindingMode === "WaitForFirstConsumer";
}

/**
 * Whether the feature gate HonorWaitForFirstConsumer is on. It counts as on while CDIConfig is missing, because a new
 * CDIConfig enables it.
 */
export function honorsWaitForFirstConsumer({ config }: ClusterFacts): boolean {
  return config === undefined || config.spec.featureGates?.includes(GATE_HONOR_WAIT_FOR_FIRST_CONSUMER) === true;
}

/** Whether the PVC requests immediate binding. As in CDI, any value of the annotation does, even "" or "false". */
export function bindsImmediately(claim: Claim): boolean {
  return annotationsOf(claim)[ANNOTATIONS.immediateBind] !== undefined;
}

/** The newest class on which `annotation` is "true"; ties go to the first by name. */
function newestWith(classes: readonly StorageClass[], annotation: string): StorageClass | undefined {
  const marked = classes.filter((one) => annotationsOf(one)[annotation] === "true");
  return marked.sort((a, b) => {
    const [first, second] = [a.metadata.creationTimestamp ?? "", b.metadata.creationTimestamp ?? ""];
    if (first !== second) return first < second ? 1 : -1;
    return a.metadata.name < b.metadata.name ? -1 : 1;
  })[0];
}

export function profileOf(className: string | undefined, { profiles }: ClusterFacts): StorageProfile | undefined {
  return profiles.find(({ metadata }) => metadata.name === className);
}

/** Chooses one of the driver's snapshot classes: `preferred`, else the default class, else the first by name. */
export function chooseSnapshotClass(
  classes: readonly SnapshotClass[],
  driver: string | undefined,
  preferred: string | undefined,
): string | undefined {
  const ofDriver = classes
    .filter((one) => one.driver === driver)
    .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
  const found =
    ofDriver.find(({ metadata }) => metadata.name === preferred) ??
    ofDriver.find((one) => annotationsOf(one)[ANNOTATIONS.defaultSnapshotClass] === "true") ??
    ofDriver[0];
  return found?.metadata.name;
}
