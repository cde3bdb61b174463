/**
 * The CDIConfig values that apply to an import. Until CDIConfig has a status its defaults are used, so that no import waits for
 * it.
 */
import type { ClaimSpec, Resources, StringMap } from "../../api/kube.ts";
import { DEFAULT_OVERHEAD } from "../../api/names.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { findClass } from "./storage-class.ts";

/** The default resources of each worker container. reconcile/cpu-limit.ts lifts the CPU limit where it can. */
export const DEFAULT_RESOURCES = {
  limits: { cpu: "750m", memory: "600M" },
  requests: { cpu: "100m", memory: "60M" },
} as const satisfies Resources;

/** A filesystem overhead as the CRD validates it: a fraction from 0 to 1 with at most three decimals. */
export const OVERHEAD_PATTERN = /^(?:0(?:\.\d{1,3})?|1)$/;

/**
 * The filesystem overhead of a PVC, as text: `0.06`. Block volumes and the empty class name have none. An unknown class counts as
 * the default one.
 */
export function overheadOf(facts: ClusterFacts, spec: Pick<ClaimSpec, "storageClassName" | "volumeMode">): string {
  if (spec.volumeMode === "Block" || spec.storageClassName === "") return "0";
  const { status, spec: requested } = facts.config ?? {};
  const found = findClass(facts, spec.storageClassName) ?? findClass(facts, undefined);
  const byClass: StringMap =
    status?.filesystemOverhead?.storageClass ?? requested?.filesystemOverhead?.storageClass ?? {};
  const name = found?.metadata.name;
  const ofClass = name !== undefined && Object.hasOwn(byClass, name) ? byClass[name] : undefined;
  const global = status?.filesystemOverhead?.global ?? requested?.filesystemOverhead?.global;
  return [ofClass, global].find((text) => text !== undefined && OVERHEAD_PATTERN.test(text)) ?? DEFAULT_OVERHEAD;
}

/** @param requested the setting of the DataVolume or the VolumeImportSource */
export function preallocationFor({ config }: ClusterFacts, requested: boolean | undefined): boolean {
  return requested ?? config?.status?.preallocation ?? config?.spec.preallocation ?? false;
}
