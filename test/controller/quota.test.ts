/**
 * A quota counts only a target's request and class. A tenant that creates, enlarges, replaces and annotates the temporary
 * PVCs gets no volume beyond that, while a driver's own rounding passes.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { cloneObjectNames } from "../../controller/api/clone-objects.ts";
import { ANNOTATIONS, LABELS, primeName } from "../../controller/api/names.ts";
import { controllerReference } from "../../controller/api/ownership.ts";
import { quantityInBytes } from "../../importer/contract/quantity.ts";
import { classOf } from "../../controller/plan/common/storage-class.ts";
import { requestedBytes } from "../../controller/plan/data-volume/target/claim-size.ts";
import { STRATEGY_CLASSES } from "../support/cluster/clone-run.ts";
import { CSI_CLASS, WAITING_CSI_CLASS } from "../support/cluster/objects.ts";
import {
  PVC,
  TEAM,
  TENANT,
  cdiObject,
  claimIn,
  claimSpec,
  dataVolumeIn,
  fromClaim,
  fromUrl,
  sizePatch,
  stateOf,
} from "../support/cluster/simulation/objects.ts";
import { checkSequences, untilRefused } from "../support/cluster/simulation/random-sequences.ts";
import { SimulatedCluster, storage } from "../support/cluster/simulation/simulated-cluster.ts";

const GIB = 2 ** 30;
const CLASSES = [...Object.values(STRATEGY_CLASSES), WAITING_CSI_CLASS];
const SOURCES = {
  import: fromUrl("disk"),
  upload: { source: { upload: {} } },
  clone: fromClaim("base", TEAM),
  restore: { source: { snapshot: { namespace: TEAM, name: "snapshot" } } },
};

/** With the finished disk `base` of 1Gi, and its `snapshot`. */
async function clusterWith(className = CSI_CLASS, minimum = 0) {
  const cluster = new SimulatedCluster(storage({ minimum: String(minimum) }));
  await create(cluster, "base", fromUrl("base"), className);
  await cluster.settle();
  const snapshot = cdiObject("VolumeSnapshot", TEAM, "snapshot", { source: { persistentVolumeClaimName: "base" } });
  await cluster.api.create(TENANT, { ...snapshot, apiVersion: "snapshot.storage.k8s.io/v1" });
  await cluster.settle();
  return cluster;
}

const create = (cluster, name, source, className) =>
  cluster.api.create(TENANT, dataVolumeIn(TEAM, name, source, className));
const stateIn = (cluster, name = "disk") => stateOf(cluster.find("DataVolume", TEAM, name));
const strategyIn = (cluster) => cluster.find(PVC, TEAM, "disk").metadata.annotations[ANNOTATIONS.cloneType];
const temporaries = (cluster) => cluster.all(PVC, TEAM).filter(({ metadata }) => /^(?:prime|tmp)-/.test(metadata.name));
const boundPrime = (cluster) => temporaries(cluster).find(({ status }) => status.phase === "Bound");
const enlarge = (cluster, claim) => cluster.patch(claim, { spec: sizePatch("9Gi") }, TENANT);

/** As the controller would make it, but with this spec. */
async function forgePrime(cluster, target, spec, annotations = {}) {
  const { uid, name } = target.metadata;
  const isClone = target.spec.dataSourceRef?.kind === "VolumeCloneSource";
  const metadata = {
    ownerReferences: [controllerReference(target)],
    labels: isClone ? { [LABELS.ownedByUid]: uid } : {},
    annotations: {
      [ANNOTATIONS.selectedNode]: "node-1",
      ...(isClone && { [ANNOTATIONS.cloneTarget]: `${TEAM}/${name}` }),
      ...annotations,
    },
  };
  await cluster.api.create(
    TENANT,
    claimIn(TEAM, isClone ? cloneObjectNames(uid).claim : primeName(uid), spec, metadata),
  );
}

/** Each bound volume is of its PVC's class, and beyond the driver's minimum has no more than that PVC requests. */
function assertCounted(cluster, minimum = 0) {
  for (const { spec } of cluster.all("PersistentVolume")) {
    const claim = cluster.find(PVC, TEAM, spec.claimRef.name);
    if (claim?.metadata.uid !== spec.claimRef.uid) continue;
    const counted = Math.max(requestedBytes(claim.spec), minimum);
    assert.ok(quantityInBytes(spec.capacity.storage) <= counted, `${claim.metadata.name} has ${spec.capacity.storage}`);
    assert.equal(spec.storageClassName, classOf(claim));
  }
}

describe("a prime that its target does not account for", () => {
  for (const [what, spec, annotations] of [
    ["size", claimSpec(WAITING_CSI_CLASS, sizePatch("9Gi"))],
    ["class", claimSpec(CSI_CLASS)],
    ["class by annotation", claimSpec(WAITING_CSI_CLASS), { [ANNOTATIONS.betaClass]: CSI_CLASS }],
  ] as const) {
    for (const [isFilled, state] of [
      [false, "Succeeded"],
      [true, "ErrVolumeNotCounted"],
    ]) {
      it(`in its ${what} is ${isFilled ? "kept, if it says that it is filled" : "replaced"}`, async () => {
        const cluster = await clusterWith();
        await create(cluster, "disk", SOURCES.import, WAITING_CSI_CLASS);
        await cluster.settle();
        const target = cluster.find(PVC, TEAM, "disk");
        await forgePrime(cluster, target, spec, { ...annotations, [ANNOTATIONS.importSource]: "none" });
        while (cluster.model.step());
        if (isFilled) await cluster.annotate(boundPrime(cluster), { [ANNOTATIONS.podPhase]: "Succeeded" });
        await cluster.annotate(target, { [ANNOTATIONS.selectedNode]: "node-1" });
        await cluster.settle();
        assert.deepEqual([stateIn(cluster), temporaries(cluster).length], [state, Number(isFilled)]);
        assertCounted(cluster);
      });
    }
  }

  for (const [kind, source] of Object.entries(SOURCES)) {
    it(`is never handed over, whenever that of ${kind} is enlarged behind a slow watch`, async () => {
      const states = new Set<string>();
      for (let steps = 0; ; steps++) {
        const cluster = await clusterWith();
        await create(cluster, "disk", source);
        await cluster.run(200, () => boundPrime(cluster));
        for (let left = steps; left > 0; left--) await cluster.step();
        if (boundPrime(cluster) === undefined) break;
        cluster.watchDelays = { [PVC]: 12 };
        await enlarge(cluster, boundPrime(cluster));
        cluster.onStep = () => assertCounted(cluster);
        await cluster.settle();
        states.add(stateIn(cluster));
        for (const prime of temporaries(cluster)) cluster.model.remove(prime);
        await cluster.settle();
        assert.equal(stateIn(cluster), "Succeeded", `after ${steps} steps`);
      }
      // The pass that finishes a clone by the storage also hands it over.
      const isFilledFirst = kind === "import" || kind === "upload";
      assert.deepEqual([...states].sort(), [...(isFilledFirst ? ["ErrVolumeNotCounted"] : []), "Succeeded"]);
    });
  }

  it("is kept while an upload may have finished on it", async () => {
    const cluster = await clusterWith();
    const annotations = { [ANNOTATIONS.format]: "endless" };
    await cluster.api.create(TENANT, dataVolumeIn(TEAM, "disk", SOURCES.upload, CSI_CLASS, annotations));
    await cluster.settle();
    const { uid } = boundPrime(cluster).metadata;
    await enlarge(cluster, boundPrime(cluster));
    await cluster.settle();
    assert.equal(boundPrime(cluster).metadata.uid, uid);
  });

  it("is kept while it holds all that is left of a clone's source", async () => {
    const cluster = await clusterWith(STRATEGY_CLASSES["csi-clone"]);
    await create(cluster, "disk", SOURCES.clone, STRATEGY_CLASSES["csi-clone"]);
    await cluster.run(200, () => temporaries(cluster).length > 0);
    while (cluster.model.step());
    await enlarge(cluster, boundPrime(cluster));
    for (const kind of ["DataVolume", PVC]) cluster.model.remove(cluster.find(kind, TEAM, "base"));
    await cluster.settle();
    assert.match(cluster.contentOf(boundPrime(cluster)), /base/);
  });
});

describe("a clone on a driver that rounds 1Gi up to 8Gi", () => {
  for (const strategy of ["csi-clone", "snapshot"]) {
    const className = STRATEGY_CLASSES[strategy];

    it(`is a ${strategy}, also if its source is deleted before the handover`, async () => {
      const cluster = await clusterWith(className, 8 * GIB);
      await create(cluster, "disk", SOURCES.clone, className);
      await cluster.run(200, () => boundPrime(cluster)?.metadata.annotations[ANNOTATIONS.podPhase]);
      for (const kind of ["DataVolume", PVC]) cluster.model.remove(cluster.find(kind, TEAM, "base"));
      await cluster.settle();
      assert.deepEqual([stateIn(cluster), strategyIn(cluster)], ["Succeeded", strategy]);
    });

    for (const [size, isKept] of [
      ["8Gi", true],
      ["9Gi", false],
    ]) {
      it(`${isKept ? "keeps" : "replaces"} the prime of a ${strategy} that requests ${size} without a record`, async () => {
        const cluster = await clusterWith(className, 8 * GIB);
        await create(cluster, "disk", SOURCES.clone, className);
        await cluster.run(200, () => temporaries(cluster).length > 0);
        while (cluster.model.step());
        const { uid } = boundPrime(cluster).metadata;
        await cluster.patch(boundPrime(cluster), { spec: sizePatch(size) });
        await cluster.patch(cluster.find(PVC, TEAM, "disk"), { status: { conditions: null } });
        const temporary = cluster.all("VolumeSnapshot", TEAM).find(({ metadata }) => metadata.name.startsWith("tmp-"));
        if (isKept && temporary) cluster.model.remove(temporary);
        await cluster.settle();
        assert.deepEqual([stateIn(cluster), strategyIn(cluster)], ["Succeeded", strategy]);
        assert.equal(cluster.find(PVC, TEAM, "disk").spec.volumeName === `pvc-${uid}`, isKept);
      });
    }

    it(`is a copy instead of a ${strategy} if the source is a static volume`, async () => {
      const cluster = await clusterWith(className, 8 * GIB);
      await cluster.annotate(cluster.all("PersistentVolume")[0], { "pv.kubernetes.io/provisioned-by": null });
      await create(cluster, "disk", SOURCES.clone, className);
      await cluster.settle();
      assert.deepEqual([stateIn(cluster), strategyIn(cluster)], ["Succeeded", "copy"]);
    });
  }
});

describe("a csi-clone of a volume that is larger than its request", () => {
  const className = STRATEGY_CLASSES["csi-clone"];

  it("needs quota only for that request", async () => {
    const cluster = await clusterWith(className, 8 * GIB);
    cluster.api.claimQuotas.set(TEAM, 3 * GIB);
    await create(cluster, "disk", SOURCES.clone, className);
    await cluster.settle();
    assert.deepEqual([stateIn(cluster), strategyIn(cluster)], ["Succeeded", "csi-clone"]);
  });

  it("becomes a copy if the driver does not round that request", async () => {
    const cluster = await clusterWith(className, 8 * GIB);
    cluster.model.provisioningError = ({ spec }) =>
      spec.dataSourceRef && "rpc error: code = InvalidArgument desc = small";
    await create(cluster, "disk", SOURCES.clone, className);
    await cluster.settle();
    assert.deepEqual([stateIn(cluster), strategyIn(cluster)], ["Succeeded", "copy"]);
  });
});

describe("a tenant that changes temporary PVCs at random", () => {
  const pick = (list, number) => list[number % Math.max(1, list.length)];
  const pending = (cluster) =>
    cluster.all(PVC, TEAM).filter(({ spec }) => spec.dataSourceRef?.apiGroup && !spec.volumeName);
  const forge = async (cluster, number) => {
    const target = pick(pending(cluster), number);
    const spec = claimSpec(pick(CLASSES, number >> 2), sizePatch(pick(["1Gi", "9Gi"], number >> 4)));
    if (target) await forgePrime(cluster, target, spec, { [ANNOTATIONS.importSource]: "none" });
  };
  const EVENTS = {
    create: (cluster, number, name) =>
      create(cluster, name, pick(Object.values(SOURCES), number), pick(CLASSES, number >> 2)),
    forge,
    async replace(cluster, number) {
      const prime = pick(temporaries(cluster), number);
      if (prime) cluster.model.remove(prime);
      await forge(cluster, number);
    },
    async enlarge(cluster, number) {
      const prime = pick(temporaries(cluster), number);
      if (prime?.status.phase === "Bound") await enlarge(cluster, prime);
    },
    async annotate(cluster, number) {
      const claim = pick([...temporaries(cluster), ...pending(cluster)], number);
      const { podPhase, selectedNode, cloneType, permissiveClone, copyAccepted } = ANNOTATIONS;
      const values = {
        [podPhase]: "Succeeded",
        [selectedNode]: "node-1",
        [cloneType]: "csi-clone",
        [permissiveClone]: "true",
        [copyAccepted]: "true",
      };
      const chosen = Object.entries(values).filter((_, at) => (number >> (at + 2)) & 1);
      if (claim) await cluster.annotate(claim, Object.fromEntries(chosen), TENANT);
    },
  };

  it("gets no volume that its quota does not count", async (context) => {
    const event = fc.tuple(
      fc.constantFrom(...Object.keys(EVENTS)),
      fc.noBias(fc.nat(127)),
      fc.constantFrom(0, 1, 2, 4, 8, 16),
    );
    const delays = fc.record({ [PVC]: fc.constantFrom(0, 3, 12), PersistentVolume: fc.constantFrom(0, 3) });
    const simulate = async (minimum, watchDelays, events) => {
      const cluster = await clusterWith(CSI_CLASS, minimum);
      Object.assign(cluster, { watchDelays, onStep: () => assertCounted(cluster, minimum) });
      for (const [at, [name, number, steps]] of events.entries()) {
        await untilRefused(() => EVENTS[name](cluster, number, `disk-${at}`));
        for (let left = steps; left > 0; left--) await cluster.step();
      }
      await cluster.settle();
    };
    const events = fc.array(event, { maxLength: 20, size: "max" });
    await checkSequences(context, fc.property(fc.constantFrom(0, 4 * GIB), delays, events, simulate), 60);
  });
});
