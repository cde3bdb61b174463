/**
 * The API server of a ClusterModel: preconditions, RBAC for clones, and the real admission webhook.
 */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { keyOf } from "../../../../controller/api/action.ts";
import { applyPatch } from "../../../../controller/api/merge-patch.ts";
import { isMarked } from "../../../../controller/api/metadata.ts";
import { ANNOTATIONS, LABELS } from "../../../../controller/api/names.ts";
import { hasEnded } from "../../../../controller/api/pods.ts";
import { capacityOf, requestedBytes } from "../../../../controller/plan/data-volume/target/claim-size.ts";
import { ApiError } from "../../../../controller/kube/api-error.ts";
import { review } from "../../../../controller/server/webhook.ts";
import { Conflict, type ClusterModel } from "../cluster-model.ts";
import { TAINT } from "../model-pods.ts";
import { settings } from "../objects.ts";

export const ADMIN = "admin";
export const CONTROLLER = "system:serviceaccount:decant:decant-controller";
export const KUBEVIRT = "system:serviceaccount:kubevirt:kubevirt-controller";
export const VELERO = "system:serviceaccount:velero:velero";

const POWERFUL = [ADMIN, CONTROLLER, KUBEVIRT, VELERO];

export class ModelApi {
  /** `<user> <namespace>` for each permission to clone. The POWERFUL users have them all. */
  readonly permissions = new Set<string>();
  /** By namespace, how many pods that have not ended it may have. */
  readonly podQuotas = new Map<string, number>();
  /** By namespace, how many bytes its new PVCs may request together with the others. */
  readonly claimQuotas = new Map<string, number>();
  /** The size up to which a PVC may be expanded. */
  storageQuota = Infinity;
  /** A LimitRange's minimum for new PVCs. */
  minClaimSize = 0;
  /** False before Kubernetes 1.32. */
  lowersRequests = true;
  /** An administrator's mutating webhook for new PVCs. */
  mutateClaim = (claim) => claim;
  /** Admission of pods, which may change or refuse them. */
  admitPod = (pod: any, _isDryRun: boolean): any => pod;
  readonly #model: ClusterModel;
  readonly #keyring: () => unknown;

  constructor(model: ClusterModel, keyring: () => unknown) {
    this.#model = model;
    this.#keyring = keyring;
  }

  /** As much of ApiClient as the reconciler and the webhook use. */
  client(user: string): any {
    const model = this.#model;
    return {
      list: async ({ kind }, { namespace, fieldSelector } = {} as any) => ({
        items: model
          .ofKind<any>(kind)
          .filter(({ metadata }) => (namespace ?? metadata.namespace) === metadata.namespace)
          .filter(({ involvedObject }) => !involvedObject || fieldSelector.endsWith(`=${involvedObject.uid}`)),
        resourceVersion: model.version,
      }),
      find: async ({ kind }, name, namespace) =>
        kind === "Node" && model.nodeNames.includes(name)
          ? {
              kind,
              metadata: { name, labels: { topology: name, "kubernetes.io/hostname": name } },
              spec: {
                unschedulable: model.isNodeCordoned || name === model.cordonedNode,
                taints: [
                  ...(model.isNodeOutOfService ? [{ key: "node.kubernetes.io/out-of-service" }] : []),
                  ...(model.isSecondNodeTainted && name !== model.nodeName ? [TAINT] : []),
                ],
              },
              status: { conditions: [{ type: "Ready", status: model.isNodeLost ? "Unknown" : "True" }] },
            }
          : model.find(kind, name, namespace),
      get: async ({ kind }, name, namespace) => this.#get({ kind, name, namespace }),
      create: async (object) => await this.create(user, object),
      dryRun: async (object) => (object.kind === "Pod" ? this.admitPod(object, true) : this.#checkClaimQuota(object)),
      patch: async (key, patch, preconditions, part) => await this.patch(user, key, patch, preconditions, part),
      delete: async (key, { uid }) => {
        if (this.#get(key).metadata.uid !== uid) throw new ApiError(409, "Conflict", "another object has the name");
        model.do({ do: "delete", object: key, uid });
        return model.find(key.kind, key.name, key.namespace);
      },
    };
  }

  /** @throws ApiError */
  async create(user: string, given): Promise<any> {
    if (given.kind === "SubjectAccessReview") {
      const { user: asking, resourceAttributes } = given.spec;
      const isAllowed = this.permissions.has(`${asking} ${resourceAttributes.namespace}`);
      return { status: { allowed: isAllowed || POWERFUL.includes(asking) } };
    }
    const { kind, metadata } = given;
    if (this.#model.find(kind, metadata.name, metadata.namespace))
      throw new ApiError(409, "AlreadyExists", metadata.name);
    if (kind === "Pod") this.#checkQuota(metadata);
    if (kind === "PersistentVolumeClaim") this.#checkClaimQuota(given);
    if (kind === "PersistentVolumeClaim" && requestedBytes(given.spec) < this.minClaimSize)
      throw new ApiError(403, "Forbidden", "minimum storage usage");
    const admitted =
      kind === "Pod" ? this.admitPod(given, false) : await this.#admit(user, this.#withDefaultClass(given), undefined);
    const object = kind === "PersistentVolumeClaim" ? this.mutateClaim(admitted) : admitted;
    this.#checkClaimPolicy(user, object, undefined);
    this.#model.do({ do: "create", object });
    return this.#get(keyOf(object));
  }

  /** @throws ApiError */
  async patch(user: string, key, patch, preconditions?, subresource?): Promise<any> {
    const before = this.#get(key);
    const after = applyPatch(before, patch);
    this.#checkClaimPolicy(user, after, before);
    if (key.kind === "PersistentVolumeClaim" && patch.spec?.resources) this.#checkExpansion(before, after);
    const admitted = key.kind === "DataVolume" && !subresource ? await this.#admit(user, after, before) : after;
    const { [ANNOTATIONS.cloneGrant]: grant = null, [ANNOTATIONS.cloneGrantUsed]: used = null } =
      admitted.metadata.annotations ?? {};
    const annotations = {
      ...patch.metadata?.annotations,
      [ANNOTATIONS.cloneGrant]: grant,
      [ANNOTATIONS.cloneGrantUsed]: used,
    };
    const change = admitted === after ? patch : { ...patch, metadata: { ...patch.metadata, annotations } };
    try {
      this.#model.do({ do: "patch", object: key, uid: before.metadata.uid, ...preconditions, patch: change });
    } catch (error) {
      throw error instanceof Conflict ? new ApiError(409, "Conflict", "the object has been modified") : error;
    }
    return this.#get(key);
  }

  #get({ kind, name, namespace }): any {
    const found = this.#model.find(kind, name, namespace);
    if (found === undefined) throw new ApiError(404, "NotFound", `${kind} ${name} not found`);
    return found;
  }

  /** As deploy/claim-policy.yaml, which test/cluster/claim-policy.test.ts checks. */
  #checkClaimPolicy(user: string, object, old): void {
    if (user === CONTROLLER || object.kind !== "PersistentVolumeClaim") return;
    if (!isMarked(object) && !isMarked(old ?? object)) return;
    const guarded = ({ metadata: { labels, annotations }, spec }) => [
      labels?.[LABELS.temporary],
      annotations?.[ANNOTATIONS.legacyStorageClass],
      spec.resources,
      spec.storageClassName,
      spec.volumeAttributesClassName,
    ];
    if (old === undefined || !isDeepStrictEqual(guarded(object), guarded(old)))
      throw new ApiError(403, "Forbidden", "only decant's controller creates a temporary PVC, or changes its size");
  }

  #checkExpansion(before, after): void {
    if (requestedBytes(after.spec) < requestedBytes(before.spec)) {
      assert.ok(
        requestedBytes(after.spec) > capacityOf(before),
        `PVC ${before.metadata.name} is lowered to its capacity`,
      );
      if (!this.lowersRequests) throw new ApiError(422, "Invalid", "field can not be less than previous value");
    }
    assert.equal(before.status.phase, "Bound");
    if (requestedBytes(after.spec) > this.storageQuota) throw new ApiError(403, "Forbidden", "exceeded quota: storage");
  }

  #checkQuota({ namespace, name }): void {
    const pods = this.#model.ofKind<any>("Pod").filter((pod) => pod.metadata.namespace === namespace && !hasEnded(pod));
    if (pods.length >= (this.podQuotas.get(namespace) ?? Infinity))
      throw new ApiError(403, "Forbidden", `pods "${name}" is forbidden: exceeded quota: ${namespace}`);
  }

  #checkClaimQuota({ kind, metadata: { namespace, name: claimName }, spec }): void {
    const claims = this.#model.ofKind<any>(kind).filter(({ metadata }) => metadata.namespace === namespace);
    const used = claims.reduce((sum, claim) => sum + requestedBytes(claim.spec), 0);
    const amounts = { requested: requestedBytes(spec), used, limited: this.claimQuotas.get(namespace) ?? Infinity };
    if (amounts.requested + used <= amounts.limited) return;
    const parts = Object.entries(amounts).map(([name, bytes]) => `${name}: requests.storage=${bytes}`);
    const cause = `exceeded quota: storage, ${parts.join(", ")}`;
    throw new ApiError(403, "Forbidden", `persistentvolumeclaims "${claimName}" is forbidden: ${cause}`);
  }

  #withDefaultClass(object) {
    if (object.kind !== "PersistentVolumeClaim" || object.spec.storageClassName !== undefined) return object;
    const found = this.#model
      .ofKind("StorageClass")
      .find(({ metadata }) => metadata.annotations?.[ANNOTATIONS.defaultClass] === "true");
    return applyPatch(object, { spec: { storageClassName: found?.metadata.name ?? null } });
  }

  /** The webhook gets every DataVolume; test/cluster checks the matchConditions that spare it most of them. */
  async #admit(username: string, object, oldObject) {
    if (
      object.kind !== "DataVolume" &&
      !(object.kind === "PersistentVolumeClaim" && object.metadata.labels?.[LABELS.applyProfile])
    )
      return object;
    const operation = oldObject === undefined ? "CREATE" : "UPDATE";
    const request = {
      uid: "1",
      operation,
      namespace: object.metadata.namespace,
      userInfo: { username },
      object,
      oldObject,
    };
    const context: any = {
      client: this.client(CONTROLLER),
      keyring: this.#keyring(),
      namespace: "decant",
      settings: settings(),
      now: () => this.#model.now.getTime(),
    };
    const { response }: any = await review({ request }, context);
    if (!response.allowed) throw new ApiError(response.status.code, "Forbidden", response.status.message);
    if (response.patch === undefined) return object;
    const patched = structuredClone(object);
    for (const { op, path, value } of JSON.parse(Buffer.from(response.patch, "base64").toString())) {
      const names = path
        .split("/")
        .slice(1)
        .map((name) => name.replace("~1", "/"));
      const parent = names.slice(0, -1).reduce((at, name) => at[name], patched);
      if (op === "add") parent[names.at(-1)] = value;
      else if (Object.hasOwn(parent, names.at(-1))) delete parent[names.at(-1)];
      else throw new Error(`the webhook removes ${path}, which does not exist`);
    }
    return patched;
  }
}
