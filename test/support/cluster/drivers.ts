/**
 * The ways in which real storage drivers differ, as the StorageClass parameters that the cluster model obeys.
 */
import { NO_PROVISIONER } from "../../../controller/api/names.ts";
import { classOf } from "../../../controller/plan/common/storage-class.ts";
import { requestedBytes } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { CSI_PROVISIONER } from "./objects.ts";

export const DRIVERS = {
  /** Volumes are tied to a node, which the driver names by a label of its own. */
  local: { topology: "node" },
  /** A snapshot or volume can be copied only on its own node. */
  restoresLocally: { topology: "node", restoresOn: "source-node" },
  /** Every volume has the capacity of its pool. */
  pooled: { capacity: "pool" },
  reportsUsedBytes: { restoreSize: "used" },
  reportsNoSize: { restoreSize: "none" },
  /** A restore that is smaller than the snapshot's volume is refused. */
  checksSize: { checksSize: "true" },
  /** In an Immediate class, the provisioner writes the selected-node annotation itself. */
  selectsNode: { selectsNode: "true" },
  /** A clone is bound while it is empty, and only attaching it waits for the data. */
  copiesLate: { copies: "late" },
};

/** The controller knows by this name that a driver copies late. */
export const LONGHORN = "driver.longhorn.io";

export const NODE_LABEL = "topology";
export const POOL_SIZE = "1Ti";
export const USED_BYTES = "584Ki";

/** The parameter `minimum` is the size in bytes to which the driver rounds smaller volumes up. */
function capacityFor({ spec }, { capacity, minimum }: Record<string, string>) {
  if (capacity) return { storage: POOL_SIZE };
  return requestedBytes(spec) < Number(minimum) ? { storage: minimum } : spec.resources?.requests;
}

/** The PV that the class's driver makes for the PVC, on the node `place` and in the directory `path`. */
export function provisionedVolume(name: string, claim, storageClass, place?: string, path?: string) {
  const { provisioner, parameters = {}, reclaimPolicy = "Delete" } = storageClass;
  const { namespace = "", uid = "" } = claim.metadata;
  const matchExpressions = [{ key: NODE_LABEL, operator: "In", values: [place] }];
  const csi = { driver: provisioner, ...(path && { volumeAttributes: { subDir: path } }) };
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name, annotations: { "pv.kubernetes.io/provisioned-by": provisioner ?? "" } },
    spec: {
      claimRef: { apiVersion: "v1", kind: claim.kind, namespace, name: claim.metadata.name, uid },
      ...(provisioner !== NO_PROVISIONER && { storageClassName: classOf(claim) }),
      persistentVolumeReclaimPolicy: reclaimPolicy,
      capacity: capacityFor(claim, parameters),
      ...(path && provisioner !== CSI_PROVISIONER ? { hostPath: { path } } : { csi }),
      ...(place && { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } }),
    },
  };
}

/** The directory of a volume, for drivers whose volumes may share one. */
export function directoryOf({ spec }): string | undefined {
  return spec.hostPath?.path ?? spec.csi?.volumeAttributes?.["subDir"];
}

export const PASSING_ERROR = "rpc error: code = Internal desc = the backend is restarting";

/** The provisioner's events for the PVCs that the driver refuses. It retries, so each event lasts as long as its cause. */
export class Refusals {
  readonly #model;
  /** By the PVC's UID: its newest event, and how the driver would answer now. */
  readonly #last = new Map<string, { readonly event: any; readonly answer: () => string | undefined }>();

  constructor(model) {
    this.#model = model;
  }

  /** @returns false if the PVC has this event already */
  report({ metadata }, answer: () => string | undefined): boolean {
    const message = answer();
    const isNew = this.#last.get(metadata.uid)?.event.message !== message;
    if (!isNew) return false;
    const { namespace, uid } = metadata;
    const now = this.#model.now.toISOString();
    const event = {
      apiVersion: "v1",
      kind: "Event",
      metadata: { namespace, name: `refusal-${uid}-${this.#model.version}` },
      involvedObject: metadata,
      type: "Warning",
      reason: "ProvisioningFailed",
      message,
      firstTimestamp: now,
      lastTimestamp: now,
    };
    this.#last.set(uid, { event, answer });
    this.#model.do({ do: "create", object: event });
    return true;
  }

  /** Nothing watches events, so this changes them in place, and counts as no step. */
  repeat(): void {
    for (const [uid, { event, answer }] of this.#last) {
      const { namespace, name } = event.involvedObject;
      const claim = this.#model.find("PersistentVolumeClaim", name, namespace);
      const stored = this.#model.find("Event", event.metadata.name, namespace);
      if (stored === undefined || claim?.metadata.uid !== uid || claim.status.phase !== "Pending")
        this.#last.delete(uid);
      else if (answer() === event.message) stored.lastTimestamp = this.#model.now.toISOString();
    }
  }
}

/** The model's volumes that are bound, and still wait for their data. */
export class LateCopies {
  readonly #model;
  readonly #awaited = new Map<string, { readonly uid: string; readonly content: string }>();

  constructor(model) {
    this.#model = model;
  }

  start(volumeName: string, { metadata: { uid } }, content: string): void {
    this.#awaited.set(volumeName, { uid, content });
    this.#model.write(volumeName, "half");
  }

  /** @returns false if the copy has failed, because the PVC or snapshot that it reads is gone */
  finish(volumeName: string): boolean {
    const copy = this.#awaited.get(volumeName);
    if (copy === undefined) return true;
    if (!this.#model.all().some(({ metadata }) => metadata.uid === copy.uid)) return false;
    this.#model.write(volumeName, copy.content);
    return this.#awaited.delete(volumeName);
  }
}
