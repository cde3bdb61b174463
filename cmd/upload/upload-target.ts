/**
 * The DataVolume or PVC that receives an upload: creating it, waiting for it, and asking for its tokens.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { keyOf } from "../../controller/api/action.ts";
import type { DataVolume } from "../../controller/api/cdi.ts";
import { CACHED_KINDS } from "../../controller/api/kinds.ts";
import type { AccessMode, Claim, Pod, VolumeMode } from "../../controller/api/kube.ts";
import { annotationsOf, isTerminating } from "../../controller/api/metadata.ts";
import { ANNOTATIONS, API_VERSION, GROUP } from "../../controller/api/names.ts";
import { ApiClient } from "../../controller/kube/api-client.ts";
import { apiErrorOf } from "../../controller/kube/api-error.ts";
import type { Connection } from "../../controller/kube/cluster.ts";
import { sendRequest, readText } from "../../controller/kube/http-exchange.ts";
import { isStrict } from "../../controller/plan/common/pod/environment.ts";
import { requestedBytes } from "../../controller/plan/data-volume/target/claim-size.ts";
import { scratchName, workerName } from "../../controller/plan/data-volume/worker/object-name.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { acceptedCodes, type Accepted } from "../../formats/warning-codes.ts";
import type { Tolerance } from "../../importer/warnings.ts";
import { warningsInList, type ShownWarning } from "../../importer/contract/disk-warnings.ts";
import { filesystemFor } from "../../importer/contract/target-size.ts";
import { TargetError, UsageError } from "../../importer/errors.ts";
import { describeDeletion, isBeingDeleted, type Objects } from "./deletion.ts";
import { Outage, clusterError, printable } from "./remote-error.ts";
import { scratchAnnotations, type GrantedScratch } from "./scratch-space.ts";

export interface StorageFlags {
  readonly size?: number;
  readonly scratchSize?: number;
  readonly storageClass?: string;
  readonly accessMode?: AccessMode;
  readonly volumeMode?: VolumeMode;
  readonly forceBind: boolean;
  readonly archive?: true;
  readonly strict?: true;
  readonly accept?: Accepted;
  readonly link?: true;
}

export function defaultSize(virtualSize: number | undefined, { volumeMode }: StorageFlags): number | undefined {
  return virtualSize === undefined || volumeMode === "Block" ? virtualSize : filesystemFor(virtualSize);
}

export interface WaitOptions {
  readonly waitMs: number;
  /** Tells the user what the command is waiting for. */
  readonly notify: (text: string) => void;
  readonly signal: AbortSignal;
}

const POLL_MS = 500;
const TOKEN_API = `upload.${GROUP}/v1beta1`;
const TOKEN_TIMEOUT_MS = 30_000;
const MAX_TOKEN_RESPONSE = 64 * 1024;

export class UploadTarget {
  /** What its annotations ask for. Known after `exists`. */
  tolerance: Tolerance = {};
  readonly #connection: Connection;
  readonly #api: ApiClient;
  readonly #namespace: string;
  readonly #name: string;
  readonly #waiting: WaitOptions;

  constructor(connection: Connection, namespace: string, name: string, waiting: WaitOptions) {
    this.#connection = connection;
    this.#api = new ApiClient(connection);
    this.#namespace = namespace;
    this.#name = name;
    this.#waiting = waiting;
  }

  /**
   * Waits for the end of a deletion first.
   * @throws UsageError if it exists and does not wait for this kind of upload
   */
  async exists(flags: StorageFlags, warn: (text: string) => void): Promise<boolean> {
    const { archive, size, scratchSize, strict, link } = flags;
    const found = await this.#read().catch((error: unknown) =>
      Promise.reject(clusterError(`read ${this.#name}`, error)),
    );
    const objects = isBeingDeleted(found) ? await this.#until("free yet", (now) => !isBeingDeleted(now)) : found;
    const { dataVolume, claim } = objects;
    if (dataVolume === undefined && claim === undefined) return false;
    const annotations = claim?.metadata.annotations ?? {};
    const takesUpload = dataVolume
      ? dataVolume.spec.source?.upload !== undefined
      : ANNOTATIONS.uploadTarget in annotations || claim?.spec.dataSourceRef?.kind === "VolumeUploadSource";
    const refuse = (why: string): UsageError =>
      new UsageError(`${this.#namespace}/${this.#name} ${why}`, {
        remedy: "Choose another name. Deleting it frees the name, but destroys the data on its volume.",
      });
    if (!takesUpload) throw refuse("exists and is not an upload target");
    if (hasSucceeded(objects) || annotations[ANNOTATIONS.podPhase] === "Succeeded")
      throw refuse("is already populated");
    if (dataVolume !== undefined && isInTheWay(flags, objects)) {
      await this.#delete(dataVolume);
      return false;
    }
    const contentType = dataVolume ? (dataVolume.spec.contentType ?? "kubevirt") : annotations[ANNOTATIONS.contentType];
    if (contentType !== undefined && (contentType === "archive") !== (archive === true)) {
      throw refuse(archive ? "expects a disk image" : "expects an archive (--archive)");
    }
    const settings = annotationsOf(dataVolume ?? claim);
    this.tolerance = {
      strict: isStrict({ strict: settings[ANNOTATIONS.strict] }),
      accept: settings[ANNOTATIONS.accept],
    };
    if (flags.accept !== undefined && (link || this.tolerance.strict === true))
      warn(`${this.#name} exists, so --accept does not apply; set its annotation ${ANNOTATIONS.accept} instead`);
    if (strict && link && this.tolerance.strict !== true) {
      throw new UsageError(`${this.#name} exists, so --strict does not apply to its link`, {
        remedy: `Annotate it with ${ANNOTATIONS.strict}=true.`,
      });
    }
    if (size !== undefined)
      warn(`${this.#name} exists, so --size does not apply; for another size, choose another name`);
    for (const flag of unmetFlags(flags, objects))
      warn(`${this.#name} exists, so ${flag} does not apply; to change that, choose another name`);
    if (scratchSize !== undefined) {
      const remedy = `set its annotation ${ANNOTATIONS.scratchSize} instead`;
      warn(`${this.#name} exists, so --scratch-size does not apply; ${remedy}`);
    }
    return true;
  }

  async create(flags: StorageFlags & { readonly size: number }, maxSpill: number | undefined): Promise<void> {
    const { storageClass, accessMode, archive, forceBind } = flags;
    const size = `${wholeMib(flags.size)}Mi`;
    const annotations = {
      [ANNOTATIONS.madeByUpload]: "true",
      ...(forceBind && { [ANNOTATIONS.immediateBind]: "true" }),
      // The page cannot ask for it, as this command does.
      ...(flags.strict && flags.link && { [ANNOTATIONS.strict]: "true" }),
      ...(flags.accept !== undefined && flags.link && { [ANNOTATIONS.accept]: acceptedCodes(flags.accept).join() }),
      ...scratchAnnotations(flags.scratchSize, maxSpill),
    };
    const storage = {
      resources: { requests: { storage: size } },
      storageClassName: storageClass,
      accessModes: accessMode && [accessMode],
      volumeMode: flags.volumeMode ?? (archive && "Filesystem"),
    };
    const dataVolume = {
      apiVersion: API_VERSION,
      kind: "DataVolume",
      metadata: { name: this.#name, namespace: this.#namespace, annotations },
      spec: { source: { upload: {} }, contentType: archive && "archive", storage },
    };
    await this.#api
      .create(dataVolume)
      .catch((error: unknown) => Promise.reject(clusterError("create the DataVolume", error)));
    this.#waiting.notify(`Created the DataVolume ${this.#namespace}/${this.#name} of ${size}`);
  }

  /** Ends an existing target's wait for a consumer. A user who may not do that can still provide the consumer. */
  async forceBind(): Promise<void> {
    try {
      const { dataVolume, claim } = await this.#read();
      const object = dataVolume ?? claim;
      const { immediateBind, selectedNode, podReady } = ANNOTATIONS;
      const annotations = { ...annotationsOf(claim), ...annotationsOf(dataVolume) };
      const isUnderWay = [immediateBind, selectedNode, podReady].some((name) => name in annotations);
      if (object === undefined || isUnderWay || claim?.status?.phase === "Bound") return;
      const patch = { metadata: { annotations: { [immediateBind]: "true" } } };
      await this.#api.patch(keyOf(object), patch, { uid: object.metadata.uid ?? "" });
    } catch (error) {
      this.#waiting.notify(`Warning: ${clusterError("request immediate binding", error).message}`);
    }
  }

  async untilReady(): Promise<void> {
    await this.#until(
      "ready for the upload",
      ({ claim }) => claim?.metadata.annotations?.[ANNOTATIONS.podReady] === "true",
    );
  }

  /** Undefined if it cannot be read, which stops no upload. */
  async scratchSpace(): Promise<GrantedScratch | undefined> {
    try {
      const { claim } = await this.#read();
      const filled = annotationsOf(claim)[ANNOTATIONS.prime] ?? this.#name;
      const pod = workerName(filled, "upload");
      const scratch = (await this.#api.find(
        CACHED_KINDS.PersistentVolumeClaim,
        scratchName(filled),
        this.#namespace,
      )) as Claim | undefined;
      if (scratch === undefined || isTerminating(scratch))
        return { bytes: 0, pod, cause: await this.#noScratchCause(pod) };
      return { bytes: requestedBytes(scratch.spec), pod, cause: undefined };
    } catch {
      return undefined;
    }
  }

  /** @returns the warnings that the PVC records, without their texts */
  async untilSucceeded(): Promise<ShownWarning[]> {
    const { claim } = await this.#until("marked as populated", hasSucceeded);
    return warningsInList(annotationsOf(claim)[ANNOTATIONS.warnings]);
  }

  async newToken(): Promise<string> {
    const request = {
      apiVersion: TOKEN_API,
      kind: "UploadTokenRequest",
      metadata: { name: this.#name },
      spec: { pvcName: this.#name },
    };
    try {
      const { agent, headers, proxyNote } = await this.#connection.access();
      const response = await sendRequest({
        url: `${this.#connection.server}/apis/${TOKEN_API}/namespaces/${encodeURIComponent(this.#namespace)}/uploadtokenrequests`,
        method: "POST",
        agent,
        proxyNote,
        headers: { ...headers, "content-type": "application/json", accept: "application/json" },
        body: JSON.stringify(request),
        timeoutMs: TOKEN_TIMEOUT_MS,
      });
      const text = await readText(response, MAX_TOKEN_RESPONSE);
      if (response.status >= 300) throw apiErrorOf(response.status, text);
      return parseToken(text);
    } catch (error) {
      throw clusterError("get an upload token", error);
    }
  }

  async #delete(dataVolume: DataVolume): Promise<void> {
    await this.#api
      .delete(keyOf(dataVolume), { uid: dataVolume.metadata.uid ?? "" })
      .catch((error: unknown) => Promise.reject(clusterError("replace the DataVolume", error)));
    await this.#until("free yet", (now) => (now.dataVolume ?? now.claim) === undefined);
    this.#waiting.notify(`Deleted the DataVolume ${this.#namespace}/${this.#name}, which never got a volume`);
  }

  /** The cause that the worker would give in a refusal. The user may lack the permission to read pods. */
  async #noScratchCause(name: string): Promise<string | undefined> {
    const pod = (await this.#api.find(CACHED_KINDS.Pod, name, this.#namespace).catch(() => undefined)) as
      | Pod
      | undefined;
    const cause = pod?.spec.containers[0]?.env?.find((variable) => variable.name === "DECANT_NO_SCRATCH_REASON")?.value;
    return cause && printable(cause);
  }

  async #until(goal: string, isReached: (objects: Objects) => boolean): Promise<Objects> {
    const { waitMs, notify, signal } = this.#waiting;
    const deadline = performance.now() + waitMs;
    for (let told = ""; ; await sleep(POLL_MS, undefined, { signal })) {
      const objects = await this.#read().catch((error: unknown) => {
        const failure = clusterError(`read ${this.#name}`, error);
        return failure instanceof Outage ? failure : Promise.reject(failure);
      });
      if (!(objects instanceof Error) && isReached(objects)) return objects;
      const state = objects instanceof Error ? objects.message : await this.#describe(objects);
      if (performance.now() > deadline || (!(objects instanceof Error) && hasFailed(objects))) {
        const message = `${this.#namespace}/${this.#name} is not ${goal}${state && `: ${state}`}`;
        const remedy = objects instanceof Error ? undefined : remedyFor(objects);
        throw remedy === undefined ? new TargetError("TARGET_IO", message) : new UsageError(message, { remedy });
      }
      if (state !== told && state !== "") notify(`Waiting: ${state}`);
      told = state;
    }
  }

  async #describe(objects: Objects): Promise<string> {
    return isBeingDeleted(objects) ? await describeDeletion(this.#api, objects) : describe(objects);
  }

  async #read(): Promise<Objects> {
    const { DataVolume: dataVolumes, PersistentVolumeClaim: claims } = CACHED_KINDS;
    const found = [dataVolumes, claims].map((kind) => this.#api.find(kind, this.#name, this.#namespace));
    const [dataVolume, claim] = await Promise.all(found);
    return { dataVolume, claim } as Objects;
  }
}

/** The options for a new DataVolume that the existing target does not meet. */
function unmetFlags({ storageClass, accessMode, volumeMode }: StorageFlags, { dataVolume, claim }: Objects): string[] {
  const spec = { ...(dataVolume?.spec.storage ?? dataVolume?.spec.pvc), ...claim?.spec };
  const isUnmet = {
    "--storage-class": storageClass !== undefined && storageClass !== spec.storageClassName,
    "--access-mode": accessMode !== undefined && spec.accessModes?.includes(accessMode) !== true,
    "--volume-mode": volumeMode !== undefined && volumeMode !== spec.volumeMode,
  };
  return Object.entries(isUnmet).flatMap(([flag, applies]) => (applies ? [flag] : []));
}

function hasSucceeded({ dataVolume, claim }: Objects): boolean {
  if (dataVolume !== undefined) return dataVolume.status?.phase === "Succeeded";
  return claim?.metadata.annotations?.[ANNOTATIONS.podPhase] === "Succeeded" && claim.status?.phase === "Bound";
}

function hasFailed({ dataVolume, claim }: Objects): boolean {
  if (isBeingDeleted({ dataVolume, claim })) return false;
  if (dataVolume === undefined) return claim === undefined;
  return dataVolume.status?.phase === "Failed" || isClaimInvalid(dataVolume);
}

function isClaimInvalid(dataVolume: DataVolume | undefined): boolean {
  return (
    dataVolume?.status?.conditions?.some(
      ({ reason }) => reason === "ErrClaimNotValid" || reason === "ErrCreatingPVC",
    ) === true
  );
}

function remedyFor({ dataVolume, claim }: Objects): string | undefined {
  if (claim !== undefined || !isClaimInvalid(dataVolume)) return undefined;
  const change = "--size, --storage-class, --access-mode or --volume-mode";
  return isOwn(dataVolume)
    ? `Repeat the command with another ${change}.`
    : `To change ${change}, upload to another name.`;
}

function isOwn(dataVolume: DataVolume | undefined): boolean {
  return annotationsOf(dataVolume)[ANNOTATIONS.madeByUpload] === "true";
}

/** Whether an earlier run's DataVolume has neither a volume nor a worker, and was refused or has other settings than this run wants. */
function isInTheWay(flags: StorageFlags, objects: Objects): boolean {
  const { dataVolume, claim } = objects;
  const { [ANNOTATIONS.podPhase]: podPhase = "Pending" } = annotationsOf(claim);
  if (claim?.spec.volumeName || podPhase !== "Pending" || !isOwn(dataVolume)) return false;
  const hasOtherSize =
    flags.size !== undefined && requestedBytes(dataVolume?.spec.storage ?? {}) !== wholeMib(flags.size) * MIB;
  return (claim === undefined && isClaimInvalid(dataVolume)) || hasOtherSize || unmetFlags(flags, objects).length > 0;
}

function wholeMib(size: number): number {
  return Math.max(1, Math.ceil(size / MIB));
}

function describe({ dataVolume, claim }: Objects): string {
  if (dataVolume === undefined) return claim === undefined ? "it was deleted" : printable(`PVC ${claim.status?.phase}`);
  const { phase, conditions = [] } = dataVolume.status ?? {};
  // A running worker's phase and advice are for a user who has yet to upload, and name no cause of a wait.
  const causes = conditions.filter(({ status, reason }) => status !== "True" && reason !== "TransferRunning");
  const texts = [phase === "UploadReady" ? "" : phase || "Pending", ...causes.map(({ message }) => message)];
  return printable([...new Set(texts)].filter(Boolean).join("; "));
}

/** JSON.parse's own error would quote the token. */
function parseToken(text: string): string {
  try {
    const { token } = (JSON.parse(text) as { status: { token: string } }).status;
    if (/^[\w.-]+$/.exec(token)?.[0] === token) return token;
  } catch {
    // Reported below.
  }
  throw new Error("the response contains no token");
}
