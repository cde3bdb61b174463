/**
 * A quota counts only a target's request and class. A tenant that creates, enlarges, replaces and annotates the temporary
 * PVCs gets no volume beyond that, while a driver's own rounding passes.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { cloneObjectNames } from "../../controller/api/clone-objects.ts";
import { applyPatch } from "../../controller/api/merge-patch.ts";
import { isMarked } from "../../controller/api/metadata.ts";
import { ANNOTATIONS, LABELS, PRIME_MARK, primeName } from "../../controller/api/names.ts";
import { controllerReference } from "../../controller/api/ownership.ts";
import { quantityInBytes } from "../../importer/contract/quantity.ts";
import { classOf } from "../../controller/plan/common/storage-class.ts";
import { requestedBytes } from "../../controller/plan/data-volume/target/claim-size.ts";
import { STRATEGY_CLASSES } from "../support/cluster/clone-run.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../support/cluster/objects.ts";
import { CONTROLLER } from "../support/cluster/simulation/model-api.ts";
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

const volumeNameIn = (cluster) => cluster.find(PVC, TEAM, "disk").spec.volumeName;

/** Leaves the prime as an earlier release made it, and starts today's controller. */
async function unmark(cluster, prime) {
  await cluster.patch(prime, { metadata: { labels: { [LABELS.temporary]: null } } }, CONTROLLER);
  cluster.restart();
}

/** As the controller would make it, but with this spec. */
async function forgePrime(cluster, target, spec, annotations = {}, labels = {}) {
  const { uid, name } = target.metadata;
  const isClone = target.spec.dataSourceRef?.kind === "VolumeCloneSource";
  const metadata = {
    ownerReferences: [controllerReference(target)],
    labels: { ...labels, ...(isClone && { [LABELS.ownedByUid]: uid }) },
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

describe("a marked prime", () => {
  for (const [kind, source] of Object.entries(SOURCES)) {
    it(`of ${kind} cannot be enlarged, and its mark stays on it`, async () => {
      const cluster = await clusterWith();
      const dataVolume = dataVolumeIn(TEAM, "disk", source, CSI_CLASS);
      await cluster.api.create(TENANT, { ...dataVolume, metadata: { ...dataVolume.metadata, labels: PRIME_MARK } });
      const marked = new Set<string>();
      cluster.onStep = () => {
        for (const one of [...cluster.all(PVC), ...cluster.all("VolumeSnapshot")])
          if (isMarked(one)) marked.add(one.metadata.name);
      };
      await cluster.run(200, () => boundPrime(cluster));
      const prime = boundPrime(cluster);
      await assert.rejects(enlarge(cluster, prime), /only decant's controller/);
      await cluster.settle();
      assert.deepEqual([stateIn(cluster), [...marked]], ["Succeeded", [prime.metadata.name]]);
    });

    it(`of ${kind} is handed over although a webhook has enlarged it`, async () => {
      const cluster = await clusterWith();
      cluster.api.mutateClaim = (claim) => (isMarked(claim) ? applyPatch(claim, { spec: sizePatch("2Gi") }) : claim);
      await create(cluster, "disk", source);
      await cluster.run(200, () => boundPrime(cluster));
      const { volumeName } = boundPrime(cluster).spec;
      await cluster.settle();
      assert.deepEqual([stateIn(cluster), volumeNameIn(cluster)], ["Succeeded", volumeName]);
    });
  }

  it("is not enlarged for a DataVolume of its name that a tenant has made its owner", async () => {
    const cluster = await clusterWith();
    await create(cluster, "disk", SOURCES.clone, STRATEGY_CLASSES.copy);
    await cluster.run(200, () => boundPrime(cluster));
    const { name } = boundPrime(cluster).metadata;
    for (const one of cluster.all("StorageClass")) await cluster.patch(one, { allowVolumeExpansion: true });
    await cluster.annotate(cluster.find("DataVolume", TEAM, "disk"), { [ANNOTATIONS.placementNodeSelector]: "?" });
    const other = await create(cluster, name, SOURCES.import, STRATEGY_CLASSES.copy);
    const annotations = { [ANNOTATIONS.populatedFor]: name, [ANNOTATIONS.sizedFor]: String(GIB) };
    const metadata = { annotations, ownerReferences: [controllerReference(other)] };
    await cluster.patch(boundPrime(cluster), { metadata }, TENANT);
    await cluster.patch(other, { spec: { storage: sizePatch("9Gi") } }, TENANT);
    await cluster.settle();
    assert.deepEqual([stateIn(cluster, name), requestedBytes(boundPrime(cluster).spec)], ["Succeeded", GIB]);
  });
});

describe("an unmarked prime", () => {
  const { legacyStorageClass, importSource, importEndpoint } = ANNOTATIONS;
  const IMPORT_REQUEST = { [importSource]: "http", [importEndpoint]: "http://images.example.org/disk" };
  for (const [what, spec, annotations, ofTarget] of [
    ["is larger", claimSpec(WAITING_CSI_CLASS, sizePatch("9Gi"))],
    ["has another class", claimSpec(CSI_CLASS)],
    ["has a volume attributes class", claimSpec(WAITING_CSI_CLASS, { volumeAttributesClassName: "fast" })],
    ["has another class by annotation", claimSpec(WAITING_CSI_CLASS), { [legacyStorageClass]: CSI_CLASS }],
    ["hides its class as its target does", claimSpec(CSI_CLASS), {}, { [legacyStorageClass]: "" }],
  ] as const) {
    for (const isFilled of [false, true]) {
      it(`that ${what} is kept, and its DataVolume waits, if it is ${isFilled ? "filled" : "empty"}`, async () => {
        const cluster = await clusterWith();
        await create(cluster, "disk", SOURCES.import, WAITING_CSI_CLASS);
        await cluster.settle();
        const target = cluster.find(PVC, TEAM, "disk");
        await forgePrime(cluster, target, spec, { ...annotations, ...IMPORT_REQUEST });
        while (cluster.model.step());
        const prime = boundPrime(cluster);
        await cluster.annotate(prime, { ...ofTarget, ...(isFilled && { [ANNOTATIONS.podPhase]: "Succeeded" }) });
        await cluster.annotate(target, { ...ofTarget, [ANNOTATIONS.selectedNode]: "node-1" });
        const written = cluster.writes.length;
        await cluster.settle();
        assert.deepEqual([stateIn(cluster), volumeNameIn(cluster)], ["ErrVolumeNotCounted", undefined]);
        assert.equal(boundPrime(cluster).metadata.uid, prime.metadata.uid);
        assertCounted(cluster);
        assert.doesNotMatch(cluster.writes.slice(written).join(), /create Pod/);
      });
    }
  }

  for (const [kind, source] of Object.entries(SOURCES)) {
    it(`of ${kind} is marked and handed over`, async () => {
      const cluster = await clusterWith();
      await create(cluster, "disk", source);
      await cluster.run(200, () => boundPrime(cluster));
      const { volumeName } = boundPrime(cluster).spec;
      await unmark(cluster, boundPrime(cluster));
      await cluster.settle();
      assert.deepEqual([stateIn(cluster), volumeNameIn(cluster)], ["Succeeded", volumeName]);
    });

    it(`of ${kind} is neither handed over nor deleted, whenever it is enlarged behind a slow watch`, async () => {
      const states = new Set<string>();
      for (let steps = 0; ; steps++) {
        const cluster = await clusterWith();
        await create(cluster, "disk", source);
        await cluster.run(200, () => boundPrime(cluster));
        for (let left = steps; left > 0; left--) await cluster.step();
        const prime = boundPrime(cluster);
        if (
          prime === undefined ||
          cluster.model.find("PersistentVolume", prime.spec.volumeName).spec.claimRef.name === "disk"
        )
          break;
        await unmark(cluster, prime);
        cluster.watchDelays = { [PVC]: 12 };
        await enlarge(cluster, prime);
        cluster.onStep = () => assertCounted(cluster);
        await cluster.settle();
        states.add(stateIn(cluster));
        assert.equal(boundPrime(cluster).metadata.uid, prime.metadata.uid);
        cluster.model.remove(boundPrime(cluster));
        await cluster.settle();
        assert.equal(stateIn(cluster), "Succeeded", `after ${steps} steps`);
      }
      assert.deepEqual([...states], ["ErrVolumeNotCounted"]);
    });
  }

  it("lets a running import finish", async () => {
    const cluster = await clusterWith();
    await create(cluster, "disk", SOURCES.import);
    await cluster.run(200, () => cluster.all("Pod", TEAM).some(({ status }) => status.phase === "Running"));
    await unmark(cluster, boundPrime(cluster));
    await enlarge(cluster, boundPrime(cluster));
    await cluster.settle();
    const { annotations } = boundPrime(cluster).metadata;
    assert.deepEqual([stateIn(cluster), annotations[ANNOTATIONS.podPhase]], ["ErrVolumeNotCounted", "Succeeded"]);
  });

  it("keeps the running copy of a deleted source, which an administrator can accept", async () => {
    const cluster = await clusterWith();
    await create(cluster, "disk", SOURCES.clone, STRATEGY_CLASSES.copy);
    await cluster.run(200, () => cluster.all("Pod", TEAM).some(({ status }) => status.phase === "Running"));
    await unmark(cluster, boundPrime(cluster));
    await enlarge(cluster, boundPrime(cluster));
    for (const kind of ["DataVolume", PVC]) cluster.model.remove(cluster.find(kind, TEAM, "base"));
    await cluster.settle();
    assert.equal(stateIn(cluster), "ErrVolumeNotCounted");
    assert.equal(boundPrime(cluster).metadata.annotations[ANNOTATIONS.podPhase], "Succeeded");
    await cluster.patch(boundPrime(cluster), { metadata: { labels: PRIME_MARK } }, CONTROLLER);
    await cluster.settle();
    assert.equal(stateIn(cluster), "Succeeded");
    assert.match(cluster.contentOf(cluster.find(PVC, TEAM, "disk")), /base/);
  });
});

describe("a class that only the old annotation names", () => {
  const annotations = { [ANNOTATIONS.legacyStorageClass]: STRATEGY_CLASSES.copy };
  const { storageClassName: _, ...spec } = claimSpec(CSI_CLASS);

  for (const className of [STRATEGY_CLASSES.copy, LOCAL_CLASS]) {
    it(`is the class of a spec.pvc, if it is ${className}`, async () => {
      const cluster = await clusterWith();
      const metadata = {
        annotations: { [ANNOTATIONS.legacyStorageClass]: className, [ANNOTATIONS.immediateBind]: "" },
      };
      await cluster.api.create(
        TENANT,
        cdiObject("DataVolume", TEAM, "disk", { ...SOURCES.import, pvc: spec }, metadata),
      );
      await cluster.settle();
      assert.deepEqual(
        [stateIn(cluster), cluster.find(PVC, TEAM, "disk").spec.storageClassName],
        ["Succeeded", className],
      );
    });
  }

  it("is the class of a PVC that exists already", async () => {
    const cluster = await clusterWith();
    cluster.api.mutateClaim = (claim) =>
      isMarked(claim) ? claim : applyPatch(claim, { spec: { storageClassName: null } });
    await cluster.api.create(
      TENANT,
      cdiObject("DataVolume", TEAM, "disk", { ...SOURCES.import, pvc: spec }, { annotations }),
    );
    await cluster.run(200, () => boundPrime(cluster));
    assert.equal(boundPrime(cluster)?.spec.storageClassName, STRATEGY_CLASSES.copy);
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

    for (const [size, recorded, state] of [
      ["8Gi", 8 * GIB, "Succeeded"],
      ["9Gi", 8 * GIB, "ErrVolumeNotCounted"],
      ["8Gi", undefined, "ErrVolumeNotCounted"],
    ]) {
      it(`is ${state} as a ${strategy} of ${size} that 0.17.0 began ${recorded ? "with" : "without"} a record`, async () => {
        const cluster = await clusterWith(className, 8 * GIB);
        await create(cluster, "disk", SOURCES.clone, className);
        await cluster.run(200, () => temporaries(cluster).length > 0);
        while (cluster.model.step());
        const target = cluster.find(PVC, TEAM, "disk");
        assert.equal(target.status.conditions, undefined);
        await cluster.patch(boundPrime(cluster), { spec: sizePatch(size) }, CONTROLLER);
        const conditions = [{ type: "decant.dev/Rounded", status: "True", message: String(recorded) }];
        if (recorded) await cluster.patch(target, { status: { conditions } });
        await unmark(cluster, boundPrime(cluster));
        await cluster.settle();
        assert.deepEqual([stateIn(cluster), strategyIn(cluster)], [state, strategy]);
      });
    }

    for (const [what, size, expected] of [
      ["by gigabytes", 8 * GIB, "copy"],
      ["to a whole block", GIB + 2048, strategy],
    ]) {
      it(`is a ${expected} into a class for a ${strategy} if another class has rounded its source ${what}`, async () => {
        const cluster = await clusterWith(STRATEGY_CLASSES.copy, size);
        await create(cluster, "disk", SOURCES.clone, className);
        await cluster.settle();
        assert.deepEqual([stateIn(cluster), strategyIn(cluster)], ["Succeeded", expected]);
      });
    }

    it(`is a ${strategy} if the source was restored onto its old volume, which is a little larger`, async () => {
      const cluster = await clusterWith(className, GIB + 2 ** 21);
      const creationTimestamp = "2000-01-01T00:00:00Z";
      await cluster.patch(cluster.all("PersistentVolume")[0], { metadata: { creationTimestamp } });
      const spec = { ...SOURCES.clone, storage: claimSpec(className, sizePatch(String(GIB + 2 ** 20))) };
      await cluster.api.create(TENANT, cdiObject("DataVolume", TEAM, "disk", spec));
      await cluster.settle();
      assert.deepEqual([stateIn(cluster), strategyIn(cluster)], ["Succeeded", strategy]);
    });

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
    if (target)
      await forgePrime(cluster, target, spec, { [ANNOTATIONS.importSource]: "none" }, number & 64 ? PRIME_MARK : {});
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
    async label(cluster, number) {
      const prime = pick(temporaries(cluster), number);
      const labels = { [LABELS.temporary]: number & 4 ? "true" : null };
      if (prime) await cluster.patch(prime, { metadata: { labels } }, TENANT);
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
