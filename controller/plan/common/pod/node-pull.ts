/**
 * The pull method `node`: the kubelet pulls the user's container image with its own credentials and cache, and a server that is
 * copied into that container serves the disk to the worker.
 */
import type { Placement } from "../../../api/cdi.ts";
import type { Container, PodVolume } from "../../../api/kube.ts";
import type { ControllerSettings } from "../cluster-facts.ts";
import { DONE_FILE, NODE_PULL_PORT, READY_FILE, SHARED_DIR } from "./environment.ts";
import type { WorkerRequest } from "./worker-request.ts";

/**
 * The path, in the worker image, of the server that runs in the user's container and serves its disk. The server is
 * linked statically, because the user's image may have no libc.
 */
const SERVER = "/usr/bin/cdi-containerimage-server";
const SHARED_SERVER = `${SHARED_DIR}/server`;

export const SERVER_CONTAINER = "server";

export const sharedVolume: PodVolume = { name: "shared-volume", emptyDir: {} };

const SERVING_FLAGS = `-p ${NODE_PULL_PORT} -image-dir /disk -ready-file ${READY_FILE} -done-file ${DONE_FILE}`;

export function serveDisk(
  { endpoint }: WorkerRequest,
  { workerImage }: ControllerSettings,
  flags = SERVING_FLAGS,
): { readonly init: Container; readonly server: Container } {
  const volumeMounts = [{ name: sharedVolume.name, mountPath: SHARED_DIR }];
  return {
    init: { name: "init", image: workerImage, command: ["sh", "-c", `cp ${SERVER} ${SHARED_SERVER}`], volumeMounts },
    server: {
      name: SERVER_CONTAINER,
      image: withoutScheme(endpoint),
      command: [SHARED_SERVER, ...flags.split(" ")],
      volumeMounts,
    },
  };
}

function withoutScheme(endpoint: string): string {
  return endpoint.replace(/^[a-z][a-z-]*:\/\//, "");
}

const ARCHITECTURE_LABEL = "kubernetes.io/arch";

export function withArchitecture(placement: Placement, { nodePull, architecture }: WorkerRequest): Placement {
  if (!nodePull || architecture === "") return placement;
  return { ...placement, nodeSelector: { ...placement.nodeSelector, [ARCHITECTURE_LABEL]: architecture } };
}
