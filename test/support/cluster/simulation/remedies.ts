/**
 * A user who does what each waiting DataVolume's message says, and nothing else.
 */
import assert from "node:assert/strict";
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { findCondition } from "../../../../controller/plan/common/condition-times.ts";
import { PASSING_ERROR } from "../drivers.ts";
import { CSI_CLASS } from "../objects.ts";
import type { World } from "./events.ts";
import { ADMIN } from "./model-api.ts";
import {
  GOLDEN,
  PVC,
  TENANT,
  cdiObject,
  configure,
  dataVolumeIn,
  fromClaim,
  fromUrl,
  resize,
  userPod,
} from "./objects.ts";
import { endPod, regainNode } from "./other-programs.ts";
import { assertShowsReason } from "./shown-reason.ts";

type Remedy = readonly [RegExp, (world: World, dataVolume, ...named: string[]) => unknown];

/** Enough for the longest chain of remedies, and for all copies to pass a quota one by one. */
const ROUNDS = 12;

const claimOf = ({ cluster }: World, { metadata }) => cluster.find(PVC, metadata.namespace, metadata.name);

async function renew({ cluster, invariants }: World, dataVolume): Promise<void> {
  cluster.api.permissions.add(`${TENANT} ${GOLDEN}`);
  invariants.tickets.set(dataVolume.metadata.name, "");
  await cluster.annotate(dataVolume, { [ANNOTATIONS.cloneGrant]: "renew" }, TENANT);
}

/** Matches the advice to delete a DataVolume's PVC or its source, however the message names that PVC. */
export const ADVISES_DELETION = /\b(?:delete|replace) (?:it|(?:the |this |its )?(?:PVC|claim))\b/i;

/** Checks every message, since `applyRemedies` follows only one piece of advice in each. */
function assertHarmlessAdvice(world: World, dataVolume): void {
  const claim = claimOf(world, dataVolume);
  if (claim === undefined) return;
  const isRestored = claim.metadata.annotations?.[ANNOTATIONS.populatedFor] !== undefined;
  if (!isRestored && !world.invariants.isFinished(claim)) return;
  for (const { message = "" } of dataVolume.status?.conditions ?? []) assert.doesNotMatch(message, ADVISES_DELETION);
}

/** Only for a PVC that can never be filled. */
function deleteClaim(world: World, dataVolume): void {
  const claim = claimOf(world, dataVolume);
  if (claim === undefined) return;
  assert.ok(!world.invariants.isFinished(claim), `the remedy deletes the finished ${claim.metadata.name}`);
  world.invariants.excuse(claim);
  world.cluster.model.remove(claim);
}

/** For what an administrator has done to the cluster. A quota with room for a copy's two pods needs none. */
export const CLUSTER_REMEDIES: readonly Remedy[] = [
  [
    /^Error: unreachable/,
    async ({ cluster }, dataVolume) => {
      await configure(cluster, { importProxy: null });
      if (dataVolume.metadata.annotations?.[ANNOTATIONS.overlays] === "typo")
        await cluster.annotate(dataVolume, { [ANNOTATIONS.overlays]: "monday" });
    },
  ],
  [
    /^NodeNotReady: .* is on node (\S+), .*delete its Node/,
    ({ cluster: { model } }, _, node) => model.nodeNames.includes(node) && model.deleteNode(),
  ],
  [
    /^NodeNotReady: .* PVC (\S+) may hold an upload.* delete it to upload again/,
    ({ cluster }, { metadata }, name) => cluster.model.remove(cluster.find(PVC, metadata.namespace, name)),
  ],
  [/^NodeNotReady: .* is tied to node (\S+), .*Bring the node back/, ({ cluster }) => regainNode(cluster)],
  [/^ErrExceededQuota: .*exceeded quota: storage/, ({ cluster }) => cluster.api.claimQuotas.clear()],
  [
    /^ErrExceededQuota: .*exceeded quota: (\w+)/,
    ({ cluster: { api } }, _, namespace) => api.podQuotas.get(namespace) < 2 && api.podQuotas.set(namespace, 2),
  ],
  [
    /^WaitingForDeletion: .* until node (\S+) has stopped it/,
    ({ cluster: { model } }, _, node) => model.nodeNames.includes(node) && model.deleteNode(),
  ],
  [
    /: kubectl annotate --overwrite -n (\S+) pvc (\S+) (\S+)=copy$/,
    async ({ cluster }, _, namespace, name, key) =>
      await cluster.annotate(cluster.find(PVC, namespace, name), { [key]: "copy" }),
  ],
  [
    /^ContainerCreating: .*the copy failed.*: kubectl delete -n (\S+) pvc (\S+)$/,
    ({ cluster }, _, namespace, name) => cluster.model.remove(cluster.find(PVC, namespace, name)),
  ],
];

export const REMEDIES: readonly Remedy[] = [
  ...CLUSTER_REMEDIES,
  [
    /^: Waiting for a first consumer.* set the annotation (\S+) on the DataVolume/,
    async ({ cluster }, dataVolume, name) => await cluster.annotate(dataVolume, { [name]: "true" }),
  ],
  [
    /^: Waiting for a first consumer.* start a VM or pod that uses the PVC/,
    async ({ cluster }, { metadata: { namespace, name } }) => {
      if (!cluster.find("Pod", namespace, `vm-${name}`))
        await cluster.api.create(ADMIN, userPod(namespace, `vm-${name}`, name));
    },
  ],
  [
    /^(?:CloneSourceInUse|\w+TargetInUse): pod (\w+)\/(\S+) using/,
    async ({ cluster }, _, namespace, name) => await endPod(cluster, cluster.find("Pod", namespace, name)),
  ],
  [
    /^Error: damaged/,
    async ({ cluster }, dataVolume) => {
      const { imageFor } = cluster.model;
      cluster.model.imageFor = (pod) => imageFor(pod).replace("broken", `${pod.metadata.namespace} repaired`);
      await cluster.annotate(dataVolume, { [ANNOTATIONS.retry]: cluster.model.version });
    },
  ],
  [
    /^CloneWithoutSource: .* so (\w+) (\w+)\/(\S+) may hold another disk.* delete it to start again/,
    ({ cluster }, _, kind, namespace, name) => cluster.model.remove(cluster.find(kind, namespace, name)),
  ],
  [/^ProvisioningFailed: .* requests less than the snapshot's .* Delete it to have it created/, deleteClaim],
  [/^Error: .*not replaced: create another DataVolume/, deleteClaim],
  [/^Error: \[TARGET_TOO_SMALL]$/, async ({ cluster }, dataVolume) => await resize(cluster, dataVolume, "100Gi")],
  [
    /^CloneValidationFailed: .* Request (\d+Mi)/,
    async ({ cluster }, dataVolume, size) => await resize(cluster, dataVolume, size),
  ],
  [/^(?:CloneUnauthorized|CloneWithoutSource): .* to "renew"/, renew],
  [
    /^CloneWithoutSource: The source pvc (\S+) doesn't exist in namespace (\w+): the clone starts when it does/,
    async ({ cluster }, _, name, namespace) => {
      if (cluster.find("DataVolume", namespace, name)) return;
      await cluster.api.create(ADMIN, dataVolumeIn(namespace, name, fromUrl("again"), CSI_CLASS));
    },
  ],
  [
    /^CloneWithoutSource: DataSource (\w+)\/(\S+) does not exist/,
    async ({ cluster }, _, namespace, name) => {
      if (cluster.find("DataSource", namespace, name)) return;
      await cluster.api.create(ADMIN, cdiObject("DataSource", namespace, name, fromClaim("base", namespace)));
    },
  ],
  // Its source has a remedy of its own.
  [/^ImportPVCNotReady: .*Its DataVolume says what it waits for/, () => undefined],
  [
    /^ImportPVCNotReady: The source PVC (\w+)\/(\S+) is not \w+ yet\. See its events.*start a pod that uses it/,
    async ({ cluster }, _, namespace, name) => {
      if (!cluster.find("Pod", namespace, `vm-${name}`))
        await cluster.api.create(ADMIN, userPod(namespace, `vm-${name}`, name));
    },
  ],
  [
    /^ImportPVCNotReady: The source PVC (\w+)\/(\S+) .*Repair or replace it/,
    (world, _, namespace, name) => deleteClaim(world, { metadata: { namespace, name } }),
  ],
  [
    /^ErrResourceExists: .*annotate the DataVolume with (\S+)=true/,
    async ({ cluster }, dataVolume, name) => await cluster.annotate(dataVolume, { [name]: "true" }),
  ],
  [
    /^NotFound: .* annotation (\S+) says .* remove the annotation/,
    async (world, dataVolume, name) => {
      world.cluster.api.permissions.add(`${TENANT} ${GOLDEN}`);
      world.invariants.tickets.set(dataVolume.metadata.name, "");
      await world.cluster.annotate(dataVolume, { [name]: null });
    },
  ],
  [/^ErrClaimNotFilled: .*(?:delete it|create another DataVolume) to start again/, deleteClaim],
];

/** `<reason>: <message>` of each condition that says what a DataVolume waits for. */
function explanations({ status }): string[] {
  return ["Bound", "Running", "Ready"]
    .map((type) => findCondition(status?.conditions, type))
    .filter((one) => one?.status === "False" && one.message && !["Pending", "Completed"].includes(one.reason))
    .map(({ reason = "", message }) => `${reason}: ${message}`);
}

/** @returns the DataVolumes that still wait. Those that a tenant has forged need not finish. */
export async function applyRemedies(world: World, remedies: readonly Remedy[]): Promise<any[]> {
  const { cluster } = world;
  const waiting = () =>
    cluster
      .all("DataVolume")
      .filter(({ metadata, status }) => status?.phase !== "Succeeded" && !metadata.annotations?.["forged"]);
  for (let round = 0; round < ROUNDS; round++) {
    await cluster.settle(4);
    for (const dataVolume of cluster.all("DataVolume")) assertHarmlessAdvice(world, dataVolume);
    let isApplied = false;
    for (const dataVolume of waiting()) {
      for (const text of explanations(dataVolume)) {
        assert.ok(!text.includes(PASSING_ERROR), `${dataVolume.metadata.name} still waits after a passing error`);
        const [pattern, apply] = remedies.find(([one]) => one.test(text)) ?? [];
        if (apply !== undefined) assertShowsReason(dataVolume, text);
        await apply?.(world, dataVolume, ...pattern.exec(text).slice(1));
        isApplied ||= apply !== undefined;
      }
    }
    if (!isApplied) break;
  }
  return waiting();
}

export function assertNoneWaits(waiting: readonly any[]): void {
  const describe = (one) =>
    `${one.metadata.name} stays ${one.status?.phase}: ${explanations(one).join("; ") || "without a reason"}`;
  assert.ok(waiting.length === 0, waiting.map(describe).join(" | "));
}

/** Whether it waits for something other than the cluster. */
export function waitsForUser(dataVolume): boolean {
  const texts = explanations(dataVolume);
  return texts.length > 0 && !texts.every((text) => CLUSTER_REMEDIES.some(([pattern]) => pattern.test(text)));
}
