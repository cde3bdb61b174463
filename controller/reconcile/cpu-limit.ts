/**
 * Lets a worker that moves data use its node's idle cores. Plans give every pod the default CPU limit, which passes a
 * quota on limits. A dry run shows whether the namespace needs it, so that no quota, LimitRange or policy has to be read.
 */
import { defined } from "../api/defined.ts";
import type { Lookup } from "../api/kinds.ts";
import type { Container, KubeObject, Pod, Resources } from "../api/kube.ts";
import { filterKeys } from "../api/metadata.ts";
import { CONFIG_NAME, LABELS } from "../api/names.ts";
import { POD_ROLES } from "../api/pods.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { ApiError } from "../kube/api-error.ts";
import { QUOTA_TEXT } from "../plan/common/rejection.ts";

const DATA_MOVERS: readonly string[] = [POD_ROLES.importer, POD_ROLES.receiver, POD_ROLES.sender];

/** Creates the pod without its CPU limit if the cluster admits it so, and else as it is. @throws ApiError */
export async function createPod(
  pod: Pod,
  client: Pick<ApiClient, "create" | "dryRun">,
  lookup: Lookup,
): Promise<KubeObject> {
  const configured = lookup.get("CDIConfig", undefined, CONFIG_NAME)?.spec.podResourceRequirements?.limits?.["cpu"];
  const movesData = DATA_MOVERS.includes(pod.metadata.labels?.[LABELS.workerRole] ?? "");
  if (configured !== undefined || !movesData) return await client.create(pod);
  const unlimited = withoutCpuLimit(pod);
  // Whatever fails the dry run, such as a webhook that supports none, must not delay the worker.
  const admitted = (await client.dryRun(unlimited).catch(() => undefined)) as Pod | undefined;
  if (admitted === undefined) return await client.create(pod);
  const [preferred, other] = gainsCpuLimit(unlimited, admitted) ? [pod, unlimited] : [unlimited, pod];
  try {
    return await client.create(preferred);
  } catch (error) {
    // A webhook may skip dry runs, and a LimitRange's maximum may be below the default. A full quota is waited for.
    if (error instanceof ApiError && error.isRefusal && !error.message.includes(QUOTA_TEXT))
      return await client.create(other);
    throw error;
  }
}

function withoutCpuLimit(pod: Pod): Pod {
  const lift = (container: Container): Container => {
    const limits = filterKeys(container.resources?.limits, (name) => name !== "cpu");
    return { ...container, resources: { ...container.resources, limits } };
  };
  const { containers, initContainers } = pod.spec;
  const lifted = { containers: containers.map(lift), ...defined({ initContainers: initContainers?.map(lift) }) };
  return { ...pod, spec: { ...pod.spec, ...lifted } };
}

/** The limit of an injected sidecar does not slow the worker. */
function gainsCpuLimit(sent: Pod, { spec }: Pod): boolean {
  const own = spec.containers.filter(({ name }) => sent.spec.containers.some((one) => one.name === name));
  const limited: readonly { readonly resources?: Resources }[] = [spec, ...own];
  return limited.some(({ resources }) => resources?.limits?.["cpu"] !== undefined);
}
