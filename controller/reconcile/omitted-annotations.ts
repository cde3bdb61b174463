/**
 * Supplies the annotations that the cache omits (kube/trim.ts) to a plan that creates a PVC or pod, which may inherit
 * them.
 */
import type { Action } from "../api/action.ts";
import { kindOf } from "../api/kinds.ts";
import type { KubeObject, StringMap } from "../api/kube.ts";
import { annotationsOf, filterKeys } from "../api/metadata.ts";
import type { ApiClient } from "../kube/api-client.ts";
import type { Log } from "../kube/log.ts";
import { isNamedAnnotation } from "../kube/trim.ts";
import type { ObservedDataVolume } from "../plan/data-volume/observed.ts";
import { planDataVolume } from "../plan/data-volume/plan-data-volume.ts";

/** The omitted annotations, keyed by the UID of their object. */
export type OmittedAnnotations = ReadonlyMap<string | undefined, StringMap>;

const RETRY_MS = 2000;

/** Fetches the annotations that the cache omits. It calls the API only if some are omitted and the plan needs them. */
export async function readOmitted(
  observed: ObservedDataVolume,
  { client, log }: { readonly client: Pick<ApiClient, "find">; readonly log: Log },
): Promise<OmittedAnnotations> {
  const omitted = new Map<string | undefined, StringMap>();
  const objects = incomplete(observed);
  if (objects.length === 0 || !planDataVolume(observed).some(inherits)) return omitted;
  for (const object of objects) {
    const { name, namespace } = object.metadata;
    try {
      const whole = await client.find(kindOf(object), name, namespace);
      // Take only the annotations that decant does not know. Those that it knows hold the import's state, so they must
      // come from the cached version of the object, like its other fields.
      const others = filterKeys(annotationsOf(whole), (key) => !isNamedAnnotation(key));
      omitted.set(whole?.metadata.uid, others);
    } catch (error) {
      log.warn("cannot read an object's annotations", { kind: object.kind, namespace, name, error });
    }
  }
  return omitted;
}

/**
 * Plans with the omitted annotations restored. If some are still missing, the plan stops before it creates a PVC or pod
 * that would lack them, and requeues.
 */
export function planWithOmitted(observed: ObservedDataVolume, omitted: OmittedAnnotations): readonly Action[] {
  const complete = <T extends KubeObject>(object: T | undefined): T | undefined => {
    const others = object && omitted.get(object.metadata.uid);
    if (object === undefined || others === undefined) return object;
    const { omitsAnnotations: _, annotations, ...metadata } = object.metadata;
    return { ...object, metadata: { ...metadata, annotations: { ...others, ...annotations } } };
  };
  const { dataVolume, target, prime } = observed;
  const now = { ...observed, dataVolume: complete(dataVolume), target: complete(target), prime: complete(prime) };
  const actions = planDataVolume(now);
  const end = incomplete(now).length === 0 ? -1 : actions.findIndex(inherits);
  return end === -1 ? actions : [...actions.slice(0, end), { do: "requeue", afterMs: RETRY_MS }];
}

function incomplete({ dataVolume, target, prime }: ObservedDataVolume): readonly KubeObject[] {
  return [dataVolume, target, prime].flatMap((object) => (object?.metadata.omitsAnnotations === true ? object : []));
}

function inherits(action: Action): boolean {
  return action.do === "create" && (action.object.kind === "PersistentVolumeClaim" || action.object.kind === "Pod");
}
