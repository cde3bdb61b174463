/**
 * Reads the controller's image from its own pod, as the default for workers. An image set by a kustomize overlay or an
 * admission webhook thus applies to the workers too.
 */
import { ApiError } from "./api-error.ts";
import type { ApiClient } from "./api-client.ts";
import { CACHED_KINDS } from "../api/kinds.ts";
import type { KubeObject } from "../api/kube.ts";
import { Refusal } from "./refusal.ts";

/** Our container in deploy/deployment.yaml; the pod may also have sidecars. */
const CONTAINER = "controller";

/** @throws Refusal if the image cannot be read from the pod */
export async function ownImage(client: Pick<ApiClient, "get">, namespace: string, name: string): Promise<string> {
  const image = imageOf(await find(client, namespace, name));
  if (image !== undefined) return image;
  throw new Refusal(`pod ${namespace}/${name} has no container ${CONTAINER}: set --worker-image`);
}

async function find(client: Pick<ApiClient, "get">, namespace: string, name: string): Promise<KubeObject> {
  try {
    return await client.get(CACHED_KINDS.Pod, name, namespace);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    throw new Refusal(`cannot read pod ${namespace}/${name} to find the worker image: ${error.message}`, {
      cause: error,
    });
  }
}

function imageOf(pod: KubeObject & { readonly spec?: unknown }): string | undefined {
  const { containers } = (pod.spec ?? {}) as { readonly containers?: unknown };
  if (!Array.isArray(containers)) return undefined;
  const found = (containers as readonly ({ readonly name?: unknown; readonly image?: unknown } | null)[]).find(
    (one) => one?.name === CONTAINER,
  );
  return typeof found?.image === "string" && found.image !== "" ? found.image : undefined;
}
