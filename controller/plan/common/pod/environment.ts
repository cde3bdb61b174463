/**
 * A worker's environment, which importer/contract/config.ts reads. Every variable is set, if only to "", except those that name a
 * mounted file.
 * Kubernetes expands `$(NAME)` from other variables, including secrets, so each `$` in a user's value is escaped as `$$`.
 */
import { readTruth } from "../../../../importer/contract/shared-options.ts";
import type { Claim, EnvironmentVariable, Pod } from "../../../api/kube.ts";
import { WORKER_ANNOTATIONS, type Overrides } from "../../../api/worker-annotations.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { overheadOf } from "../config-values.ts";
import { unwrittenIsZero } from "../unwritten-is-zero.ts";
import { PROXY_CERT_DIR, proxyCertificatesFor } from "./proxy-certificates.ts";
import { isStage, type WorkerRequest } from "./worker-request.ts";
import { holdsStage } from "../checkpoints.ts";

export const CERT_DIR = "/certs";
const GOOGLE_DIR = "/google";
const SECRET_DIR = "/secret";
export const SHARED_DIR = "/shared";
export const READY_FILE = `${SHARED_DIR}/ready`;
export const DONE_FILE = `${SHARED_DIR}/done`;
export const STATE_DIR = "/state";
export const NODE_PULL_PORT = 8100;

const DOCKER_SCHEME = "docker://";

export function workerEnvironment(
  claim: Claim,
  request: WorkerRequest,
  facts: ClusterFacts,
): readonly EnvironmentVariable[] {
  return [
    ...sourceEnvironment(request, facts),
    ...targetEnvironment(claim, request, facts),
    envVar("OWNER_UID", ownerUid(claim)),
    ...(claim.spec.volumeMode === "Block" ? [envVar("DECANT_STATE_DIR", STATE_DIR)] : []),
  ];
}

/** The environment variables of every worker that writes a volume. */
export function targetEnvironment(
  claim: Claim,
  request: WorkerRequest,
  facts: ClusterFacts,
): readonly EnvironmentVariable[] {
  // Forklift notices a failed stage only by its restarts.
  const restarts = facts.settings.restartsTerminalErrors === true || isStage(request) || holdsStage(claim);
  return [
    envVar("IMPORTER_CONTENTTYPE", request.contentType),
    envVar("IMPORTER_IMAGE_SIZE", claim.spec.resources?.requests?.["storage"]),
    envVar("FILESYSTEM_OVERHEAD", overheadOf(facts, claim.spec)),
    envVar("PREALLOCATION", String(request.preallocation)),
    envVar("CACHE_MODE", request.directIo ? "TRYNONE" : ""),
    envVar("DECANT_CONTROLLER", "1"),
    ...(unwrittenIsZero(claim, facts) ? [envVar("DECANT_UNWRITTEN_IS_ZERO", "true")] : []),
    ...(restarts ? [envVar("DECANT_RESTART_ERRORS", "1")] : []),
    ...overrideEnvironment(request, facts),
  ];
}

/** The user's settings, and the installation's bound on them. */
export function overrideEnvironment(
  request: WorkerRequest,
  { settings }: ClusterFacts,
): readonly EnvironmentVariable[] {
  return [
    ...WORKER_ANNOTATIONS.flatMap(({ key, variable }) =>
      request[key] === undefined ? [] : envVar(variable, request[key]),
    ),
    ...(settings.limitRate === undefined ? [] : [envVar("DECANT_MAX_RATE", String(settings.limitRate))]),
  ];
}

/** Whether the pod's environment has these values for the annotations in `rows`. */
export function hasOverrides(pod: Pod, overrides: Overrides, rows = WORKER_ANNOTATIONS): boolean {
  const own = overridesOfPod(pod);
  return rows.every(({ key }) => own[key] === overrides[key]);
}

export function overridesOfPod({ spec }: Pod): Overrides {
  const variables = spec.containers.flatMap(({ env = [] }) => env);
  const read = (variable: string): string | undefined =>
    variables.find(({ name }) => name === variable)?.value?.replaceAll("$$", "$");
  return Object.fromEntries(WORKER_ANNOTATIONS.map(({ key, variable }) => [key, read(variable)]));
}

/** A malformed value counts too, so that no worker ignores it. */
export function isStrict({ strict }: Overrides): boolean {
  return strict !== undefined && readTruth(strict) !== false;
}

export function sourceEnvironment(request: WorkerRequest, facts: ClusterFacts): readonly EnvironmentVariable[] {
  const { nodePull, checkpoint, layer } = request;
  const proxy = facts.config?.status?.importProxy ?? {};
  return [
    envVar("IMPORTER_SOURCE", nodePull ? "http" : request.source),
    ...(layer === undefined ? [] : [envVar("DECANT_LAYER", layer)]),
    envVar("IMPORTER_ENDPOINT", nodePull ? `http://localhost:${NODE_PULL_PORT}/disk.img` : request.endpoint),
    envVar("INSECURE_TLS", String(isInsecure(request, facts))),
    envVar("IMPORTER_DISK_ID", request.diskId),
    envVar("IMPORTER_UUID", request.uuid),
    envVar("IMPORTER_BACKING_FILE", request.backingFile),
    envVar("IMPORTER_THUMBPRINT", request.thumbprint),
    envVar("IMPORTER_PULL_METHOD", nodePull ? "node" : ""),
    envVar("IMPORTER_READY_FILE", nodePull ? READY_FILE : ""),
    envVar("IMPORTER_DONE_FILE", nodePull ? DONE_FILE : ""),
    envVar("IMPORTER_CURRENT_CHECKPOINT", checkpoint.current),
    envVar("IMPORTER_PREVIOUS_CHECKPOINT", checkpoint.previous),
    envVar("IMPORTER_FINAL_CHECKPOINT", checkpoint.final),
    envVar("http_proxy", proxy.HTTPProxy),
    envVar("https_proxy", proxy.HTTPSProxy),
    envVar("no_proxy", proxy.noProxy),
    envVar("IMPORTER_REGISTRY_IMAGE_ARCHITECTURE", request.architecture),
    envVar("IMPORTER_CHECKSUM", request.checksum),
    ...credentials(request),
    ...(facts.settings.allowsNodeIdentity === true ? [envVar("DECANT_ALLOW_NODE_IDENTITY", "1")] : []),
    ...(request.certConfigMap === undefined ? [] : [envVar("IMPORTER_CERT_DIR", CERT_DIR)]),
    ...(proxyCertificatesFor(request, facts) === undefined ? [] : [envVar("IMPORTER_PROXY_CERT_DIR", PROXY_CERT_DIR)]),
    ...request.extraHeaders.map((header, index) => envVar(`IMPORTER_EXTRA_HEADER_${index}`, header)),
  ];
}

/** The UID that labels the worker's progress metric: that of the PVC's owner if it has exactly one, else the PVC's. */
function ownerUid({ metadata: { ownerReferences = [], uid = "" } }: Claim): string {
  const [owner, another] = ownerReferences;
  return owner === undefined || another !== undefined ? uid : owner.uid;
}

function isInsecure({ source, endpoint, skipsVerification }: WorkerRequest, { config }: ClusterFacts): boolean {
  if (source === "http" || source === "imageio") return skipsVerification;
  if (source !== "registry" || !endpoint.startsWith(DOCKER_SCHEME)) return false;
  const [host = ""] = endpoint.slice(DOCKER_SCHEME.length).split("/", 1);
  return config?.spec.insecureRegistries?.includes(host) === true;
}

/** Where the Secret of `secretRef` is mounted. */
export function secretDir({ source }: WorkerRequest): string {
  return source === "gcs" ? GOOGLE_DIR : SECRET_DIR;
}

function credentials({ source, secret, nodePull }: WorkerRequest): EnvironmentVariable[] {
  if (secret === undefined || nodePull) return [];
  if (source === "gcs") return [envVar("GOOGLE_APPLICATION_CREDENTIALS", `${GOOGLE_DIR}/credentials.json`)];
  return [envVar("DECANT_SECRET_DIR", SECRET_DIR)];
}

export function envVar(name: string, value = ""): EnvironmentVariable {
  return { name, value: value.replaceAll("$", () => "$$") };
}
