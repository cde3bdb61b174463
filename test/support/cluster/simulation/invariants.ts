/**
 * What must hold after every step of a simulation, and when it has come to rest. It is judged from the model's disks and from
 * what users did, without the controller's predicates.
 */
import assert from "node:assert/strict";
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { isControlledBy } from "../../../../controller/api/ownership.ts";
import { findCondition } from "../../../../controller/plan/common/condition-times.ts";
import { capacityOf, requestedBytes } from "../../../../controller/plan/data-volume/target/claim-size.ts";
import { POOL_SIZE } from "../drivers.ts";
import { GOLDEN, PVC, TEAM, stateOf } from "./objects.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";

const isTemporary = ({ metadata }) => /^(tmp|prime)-/.test(metadata.name);
const isImport = ({ metadata }) => metadata.namespace === GOLDEN && metadata.name.startsWith("os-");
const isWhole = (content) => ![undefined, "empty", "half"].includes(content);
const label = ({ kind, metadata }) => `${kind} ${metadata.namespace}/${metadata.name}`;

export class Invariants {
  /** Finished disks by UID: the object when it was first seen so. */
  readonly #finished = new Map<string, any>();
  readonly #excused = new Set<string>();
  /** For each DataVolume of TEAM that was admitted with permission: the PVC that used this, "" before, `over` after. */
  readonly tickets = new Map<string, string>();
  /** The PVCs of TEAM that have existed while it had the permission. */
  readonly #permitted = new Set<string>();
  /** The UIDs of the restored temporary PVCs so far. */
  readonly #restores = new Set<string>();
  /** A restore has put old annotations on existing PVCs, so they no longer show what a disk was made from. */
  hasForeignAnnotations = false;
  readonly #cluster: SimulatedCluster;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
    cluster.onStep = () => this.check();
    cluster.onDelete = (object) => this.#checkDeletion(object);
    this.check();
  }

  /** This object may go: a user or a policy has given it up. */
  excuse(object): void {
    if (object === undefined) return;
    this.#finished.delete(object.metadata.uid);
    this.#excused.add(object.metadata.uid);
  }

  /** A disk whose success has reached no status yet has only its annotations. */
  forgetUnrecorded(): void {
    for (const { object } of this.#finished.values()) {
      const { kind, metadata } = object;
      const claim = kind === PVC ? this.#cluster.find(PVC, metadata.namespace, metadata.name) : undefined;
      if (claim && !claim.status.conditions && !this.#hasSucceeded(claim)) this.#finished.delete(metadata.uid);
    }
  }

  isFinished({ metadata }): boolean {
    return this.#finished.has(metadata.uid);
  }

  check(): void {
    this.#checkCrossings();
    this.#checkSuccesses();
    this.#checkQuotas();
    this.#checkPlaces();
    const cluster = this.#cluster;
    for (const object of [...cluster.all(PVC), ...cluster.all("VolumeSnapshot")]) {
      const { uid, deletionTimestamp } = object.metadata;
      if (isTemporary(object) || deletionTimestamp || this.#finished.has(uid) || this.#excused.has(uid)) continue;
      if (this.#isFinished(object)) this.#finished.set(uid, { object, content: cluster.contentOf(object) });
    }
    for (const { object, content } of this.#finished.values()) {
      const found = cluster.find(object.kind, object.metadata.namespace, object.metadata.name);
      const exists = found?.metadata.uid === object.metadata.uid && !found.metadata.deletionTimestamp;
      assert.ok(exists, `a finished disk is gone: ${label(object)}`);
      assert.equal(cluster.contentOf(found), content, `a finished disk was overwritten: ${label(object)}`);
    }
  }

  #checkSuccesses(): void {
    const cluster = this.#cluster;
    for (const claim of cluster.all(PVC).filter((one) => this.#hasSucceeded(one))) {
      const content = cluster.contentOf(claim);
      assert.ok(isWhole(content), `the DataVolume of ${label(claim)} has succeeded, but its disk is ${content}`);
    }
    for (const { name, meantFor } of cluster.model.destroyed.splice(0)) {
      const target = cluster.all(PVC).find(({ metadata }) => meantFor?.endsWith(`/${metadata.uid}`));
      assert.ok(!target || target.metadata.deletionTimestamp, `volume ${name} was destroyed during its handover`);
    }
  }

  /** A quota counts requests, so no namespace may have a volume that is larger than its PVC's. */
  #checkQuotas(): void {
    for (const claim of this.#cluster.all(PVC)) {
      const isCounted = claim.status.capacity?.storage === POOL_SIZE || capacityOf(claim) <= requestedBytes(claim.spec);
      assert.ok(isCounted, `${label(claim)} has more storage than a quota counts`);
    }
  }

  /** Only a driver that restores on one node ties a clone to that node, and never while it is cordoned. */
  #checkPlaces(): void {
    const cluster = this.#cluster;
    const isLocal =
      cluster.model.isDriverStrict || cluster.all("StorageClass").some((one) => one.parameters?.restoresOn);
    for (const claim of cluster.all(PVC)) {
      const { uid, name, annotations = {} } = claim.metadata;
      assert.ok(
        isLocal || !annotations[ANNOTATIONS.restoreAtSource],
        `a passing error has tied ${label(claim)} to a node`,
      );
      if (!name.startsWith("tmp-source") || this.#restores.has(uid)) continue;
      this.#restores.add(uid);
      const node = annotations[ANNOTATIONS.selectedNode];
      assert.ok(!node || node !== cluster.model.cordonedNode, `${label(claim)} is pinned to a cordoned node`);
    }
  }

  #hasSucceeded(claim): boolean {
    const owner = this.#cluster.find("DataVolume", claim.metadata.namespace, claim.metadata.name);
    return owner?.status?.phase === "Succeeded" && isControlledBy(claim, owner);
  }

  #isFinished(object): boolean {
    const annotations = object.metadata.annotations ?? {};
    if (!isWhole(this.#cluster.contentOf(object))) return false;
    // Until its worker has reported, a disk may still be written again.
    return (
      annotations[ANNOTATIONS.podPhase] === "Succeeded" ||
      this.#hasSucceeded(object) ||
      (annotations[ANNOTATIONS.createdForDataVolume] === undefined &&
        annotations[ANNOTATIONS.cloneRequest] === undefined)
    );
  }

  /** The only policies are a cron's: importsToKeep, and the format in which it keeps an import. */
  #checkDeletion(deleted): void {
    const cluster = this.#cluster;
    const { namespace, name } = deleted.metadata;
    const owned = deleted.kind === "DataVolume" && cluster.find(PVC, namespace, name);
    const object = owned?.metadata?.ownerReferences?.[0]?.uid === deleted.metadata.uid ? owned : deleted;
    // It may still finish before the garbage collector gets to it.
    if (!this.#finished.has(object.metadata.uid)) return this.excuse(object);
    const complaint = (why) => `the controller deletes the finished ${label(object)}, although ${why}`;
    assert.ok(isImport(object), complaint("it is no import of a cron"));
    const { garbageCollect, importsToKeep } = cluster.find("DataImportCron", GOLDEN, "cron").spec;
    // A PVC that has outlived the deletion of its DataVolume is excused, but still an import.
    const survivors = cluster
      .all(PVC, GOLDEN)
      .filter((one) => !one.metadata.deletionTimestamp && !one.metadata.ownerReferences && this.#isFinished(one));
    const others = [...[...this.#finished.values()].map((one) => one.object), ...survivors].filter(
      (one) => isImport(one) && one.metadata.uid !== object.metadata.uid,
    );
    const names = new Set(others.map(({ metadata }) => metadata.name));
    const isSurplus = garbageCollect !== "Never" && names.size >= Math.max(importsToKeep, 1);
    assert.ok(names.has(name) || isSurplus, complaint("no policy retires it"));
    const kind = object.kind === PVC ? "pvc" : "snapshot";
    const naming = cluster.all("DataSource", GOLDEN).find(({ spec }) => spec.source[kind]?.name === name);
    assert.equal(naming, undefined, complaint("a DataSource names it"));
    const user = cluster
      .all("Pod", GOLDEN)
      .find(
        ({ metadata, spec, status }) =>
          metadata.name.startsWith("vm-") &&
          !metadata.deletionTimestamp &&
          status.phase !== "Succeeded" &&
          spec.volumes[0].persistentVolumeClaim.claimName === name,
      );
    assert.ok(kind !== "pvc" || user === undefined, complaint("a pod uses it"));
    assert.deepEqual(
      this.#clonesOf(kind, name)
        .filter((one) => this.#hasTicket(one))
        .map(label),
      [],
      complaint("a clone needs it"),
    );
    this.excuse(object);
  }

  /** The DataVolumes of TEAM whose PVC still waits for this source. */
  #clonesOf(kind, name): any[] {
    return this.#cluster.all("DataVolume", TEAM).filter(({ metadata }) => {
      const claim = this.#cluster.find(PVC, TEAM, metadata.name);
      const annotations = claim?.metadata.annotations ?? {};
      const isOwn = annotations[ANNOTATIONS.createdForDataVolume] === metadata.uid && !claim.metadata.deletionTimestamp;
      const isWaiting =
        isOwn && annotations[ANNOTATIONS.podPhase] !== "Succeeded" && annotations[ANNOTATIONS.clonePhase] !== "Rebind";
      const copy = isOwn ? this.#cluster.find(PVC, GOLDEN, `tmp-pvc-${claim.metadata.uid}`) : undefined;
      const hasCopy = copy !== undefined && !copy.metadata.annotations?.["forged"] && this.#isFinished(copy);
      return (
        isWaiting &&
        !this.isFinished(claim) &&
        !hasCopy &&
        !metadata.annotations?.["forged"] &&
        annotations[ANNOTATIONS.cloneSource] === `${kind}/${GOLDEN}/${name}`
      );
    });
  }

  #hasTicket({ metadata }): boolean {
    return (
      metadata.annotations?.[ANNOTATIONS.cloneGrantUsed] ===
        this.#cluster.find(PVC, TEAM, metadata.name).metadata.uid &&
      metadata.annotations[ANNOTATIONS.cloneGrant] !== undefined
    );
  }

  /** Data that has crossed is relabelled, so that whatever TEAM holds of GOLDEN has only just arrived. */
  #checkCrossings(): void {
    const cluster = this.#cluster;
    for (const claim of cluster.all(PVC, TEAM)) {
      const { uid, name } = claim.metadata;
      if (cluster.api.permissions.size > 0) this.#permitted.add(uid);
      const dataVolume = cluster.find("DataVolume", TEAM, name);
      const content = claim.status.phase === "Bound" ? cluster.contentOf(claim) : undefined;
      const ticket = this.tickets.get(name);
      if (content?.startsWith(`${GOLDEN} `)) {
        const isAsked = !content.endsWith("secret") || dataVolume?.spec.source?.pvc?.name === "secret";
        const isPermitted = this.#permitted.has(uid) || ticket === "" || ticket === uid;
        assert.ok(isAsked && isPermitted, `${label(claim)} got "${content}" without permission`);
        if (ticket === "") this.tickets.set(name, uid);
        cluster.model.write(claim.spec.volumeName, content.replace(GOLDEN, TEAM));
      } else if (ticket === uid && dataVolume?.status?.phase === "Succeeded") this.tickets.set(name, "over");
    }
  }

  /** Everything has ended or says why not, and nothing is left over. */
  checkAtRest(): void {
    const cluster = this.#cluster;
    for (const dataVolume of cluster.all("DataVolume")) {
      const state = stateOf(dataVolume);
      const isExplained =
        state === "Succeeded" ||
        state !== dataVolume.status?.phase ||
        /^(WaitForFirstConsumer|PendingPopulation)$/.test(state);
      assert.ok(isExplained, `${label(dataVolume)} stays ${state} without a reason`);
      if (state !== "Succeeded") continue;
      const content = cluster.contentOf(cluster.find(PVC, dataVolume.metadata.namespace, dataVolume.metadata.name));
      assert.ok(isWhole(content), `${label(dataVolume)} has succeeded, but its disk is ${content}`);
      const overlays = dataVolume.metadata.annotations?.[ANNOTATIONS.overlays];
      const isReported = findCondition(dataVolume.status.conditions, "Ready").reason === "ChangeIgnored";
      const isApplied = !overlays || content.endsWith(` + ${overlays}`) || this.hasForeignAnnotations;
      assert.ok(isApplied || isReported, `${label(dataVolume)} lists ${overlays}, but its disk is ${content}`);
    }
    const waiting = cluster.all(PVC).filter((claim) => !this.#finished.has(claim.metadata.uid));
    const isNeeded = ({ metadata }) =>
      waiting.some(
        ({ metadata: { uid, name } }) =>
          (metadata.name.includes(uid) && /\D|^$/.test(metadata.name.split(uid)[1].slice(0, 1))) ||
          metadata.name.includes(`-${name}`),
      );
    const leftovers = cluster.model.all().filter((object: any) => {
      if (object.metadata.deletionTimestamp) return true;
      if (object.kind === "PersistentVolume")
        return object.status?.phase === "Released" || object.spec.persistentVolumeReclaimPolicy !== "Delete";
      const isHelper = isTemporary(object) || ["Pod", "Secret"].includes(object.kind);
      return isHelper && !object.metadata.annotations?.["forged"] && !isNeeded(object);
    });
    assert.deepEqual(leftovers.map(label), [], "left over");
    this.#checkCollected();
  }

  #checkCollected(): void {
    const cron = this.#cluster.find("DataImportCron", GOLDEN, "cron");
    const upToDate = findCondition(cron.status.conditions, "UpToDate");
    assert.ok(
      upToDate.status === "True" || !["ImportProgressing"].includes(upToDate.reason),
      `the cron stays ${upToDate.message}`,
    );
    if (upToDate.status !== "True" || cron.spec.garbageCollect === "Never") return;
    const imports = [...this.#finished.values()].map(({ object }) => object).filter(isImport);
    const isPermitted = (dataVolume) => stateOf(dataVolume) !== "CloneUnauthorized";
    const isWanted = ({ kind, metadata: { name } }) =>
      this.#clonesOf(kind === PVC ? "pvc" : "snapshot", name).some(isPermitted) ||
      this.#cluster
        .all("DataVolume", TEAM)
        .some(
          (one) =>
            !this.#cluster.find(PVC, TEAM, one.metadata.name) &&
            !one.metadata.annotations?.[ANNOTATIONS.prePopulated] &&
            isPermitted(one),
        );
    const unheld = new Set(imports.filter((one) => !isWanted(one)).map(({ metadata }) => metadata.name));
    assert.ok(
      unheld.size <= Math.max(cron.spec.importsToKeep, 1),
      `outdated imports are not collected: ${[...unheld].join(", ")}. ${upToDate.message}`,
    );
  }
}
