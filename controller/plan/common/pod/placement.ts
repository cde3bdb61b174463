/**
 * Where worker pods may run: as the CDI object's `workload` says, unless annotations of the DataVolume (`decant.dev/…`,
 * JSON as in a pod's spec) extend or override it. The worker is often the first consumer of its PVC, so this decides
 * where the disk ends up.
 *
 * If an annotation cannot be parsed, no worker starts, since an unconstrained worker might bind the volume on a node
 * where it is of no use.
 */
import { createHash } from "node:crypto";
import type { Cdi, Placement } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import type { StringMap, Toleration } from "../../../api/kube.ts";
import { isMap } from "../../../api/merge-patch.ts";
import { ANNOTATIONS } from "../../../api/names.ts";

/** `refused` is a message for the user. */
export type ParsedPlacement = { readonly placement: Placement } | { readonly refused: string };

/** The limit of one annotation, in characters. */
const MAX_LENGTH = 16 * 1024;
/** The maximum number of tolerations, and of labels in a node selector. */
const MAX_ENTRIES = 100;

const TOLERATION_TEXTS = ["key", "operator", "value", "effect"];

export function readPlacement(cdi: Cdi | undefined, annotations: StringMap): ParsedPlacement {
  const workload = cdi?.spec.workload ?? {};
  const placement: { -readonly [K in keyof Placement]: Placement[K] } = { ...workload };
  const selector = readAnnotation(annotations, ANNOTATIONS.placementNodeSelector);
  if (selector !== undefined) {
    if (!isStringMap(selector)) return refusal(ANNOTATIONS.placementNodeSelector, "a JSON object of strings");
    placement.nodeSelector = { ...workload.nodeSelector, ...selector };
  }
  const tolerations = readAnnotation(annotations, ANNOTATIONS.placementTolerations);
  if (tolerations !== undefined) {
    if (!areTolerations(tolerations)) return refusal(ANNOTATIONS.placementTolerations, "a JSON list of tolerations");
    placement.tolerations = [...(workload.tolerations ?? []), ...tolerations];
  }
  const affinity = readAnnotation(annotations, ANNOTATIONS.placementAffinity);
  if (affinity !== undefined) {
    if (!isMap(affinity)) return refusal(ANNOTATIONS.placementAffinity, "a JSON object");
    placement.affinity = affinity;
  }
  return { placement };
}

/**
 * Like readPlacement, for a pod in another tenant's namespace. The user's node selector and node affinity apply.
 * Tolerations and pod affinities do not, since they would let the pod onto reserved nodes or keep other pods away.
 */
export function readNodeSelection(cdi: Cdi | undefined, annotations: StringMap): ParsedPlacement {
  const parsed = readPlacement(cdi, annotations);
  if ("refused" in parsed) return parsed;
  const workload = cdi?.spec.workload ?? {};
  const { nodeSelector, affinity: requested } = parsed.placement;
  const nodeAffinity = requested?.["nodeAffinity"];
  const affinity = nodeAffinity === undefined ? undefined : { ...workload.affinity, nodeAffinity };
  return { placement: { ...workload, ...defined({ nodeSelector, affinity }) } };
}

/**
 * Lists the requested placement settings that do not apply in another tenant's namespace: tolerations and pod
 * affinities.
 */
export function beyondNodeSelection(annotations: StringMap): readonly string[] {
  const affinity = readAnnotation(annotations, ANNOTATIONS.placementAffinity);
  const hasPodRules = isMap(affinity) && Object.keys(affinity).some((part) => part !== "nodeAffinity");
  return [
    ...(annotations[ANNOTATIONS.placementTolerations] ? [ANNOTATIONS.placementTolerations] : []),
    ...(hasPodRules ? [`the pod rules of ${ANNOTATIONS.placementAffinity}`] : []),
  ];
}

/**
 * Parses a JSON annotation. Returns undefined if it is absent, and null, which no caller accepts, if it is too long or
 * not JSON.
 */
function readAnnotation(annotations: StringMap, name: string): unknown {
  const text = annotations[name];
  if (text === undefined || text === "") return undefined;
  if (text.length > MAX_LENGTH) return null;
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function refusal(name: string, expected: string): ParsedPlacement {
  return { refused: `annotation ${name} is not ${expected} of at most ${MAX_LENGTH} characters` };
}

function isStringMap(value: unknown): value is StringMap {
  if (!isMap(value)) return false;
  const texts = Object.values(value);
  return texts.length <= MAX_ENTRIES && texts.every((text) => typeof text === "string");
}

function areTolerations(value: unknown): value is readonly Toleration[] {
  return Array.isArray(value) && value.length <= MAX_ENTRIES && value.every(isToleration);
}

function isToleration(value: unknown): value is Toleration {
  if (!isMap(value)) return false;
  return Object.entries(value).every(([key, part]) => {
    return TOLERATION_TEXTS.includes(key)
      ? typeof part === "string"
      : key === "tolerationSeconds" && Number.isSafeInteger(part);
  });
}

/** An annotation with a hash of the placement, from which a later plan can tell whether the placement has changed. */
export function placementAnnotation(placement: Placement): StringMap {
  if (Object.keys(placement).length === 0) return {};
  return {
    [ANNOTATIONS.placementHash]: createHash("sha256").update(JSON.stringify(placement)).digest("hex").slice(0, 16),
  };
}
