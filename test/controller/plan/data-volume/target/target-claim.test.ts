/**
 * Labels and annotations of the target PVC, for each way of populating it.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DataVolume } from "../../../../../controller/api/cdi.ts";
import type { ClaimSpec } from "../../../../../controller/api/kube.ts";
import { targetClaim, type Filling } from "../../../../../controller/plan/data-volume/target/target-claim.ts";
import { cdiConfig, dataVolume, facts, settings } from "../../../../support/cluster/objects.ts";

const PREFIX = "cdi.kubevirt.io/";
const honoring = facts({ config: cdiConfig({ featureGates: ["HonorWaitForFirstConsumer"] }) });
const spec: ClaimSpec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };

/** On every claim. */
const USUAL = {
  [`${PREFIX}storage.pod.restarts`]: "0",
  [`${PREFIX}storage.contentType`]: "kubevirt",
  [`${PREFIX}storage.preallocation.requested`]: "false",
  [`${PREFIX}createdForDataVolume`]: "dv-uid",
  [`${PREFIX}originalRequestedSizeBytes`]: "1073741824",
};

function annotationsOf(made: DataVolume, filling: Filling, cluster = honoring): Record<string, string> | undefined {
  return targetClaim(made, spec, filling, cluster).metadata.annotations;
}

const POPULATOR: Filling = { by: "populator" };
const IMPORT: Filling = { by: "import" };

describe("the target PVC's annotations", () => {
  it("have usePopulator=true on the populator path", () => {
    assert.deepEqual(annotationsOf(dataVolume(), POPULATOR), { ...USUAL, [`${PREFIX}storage.usePopulator`]: "true" });
  });

  it("name the source and endpoint for an in-place import", () => {
    assert.deepEqual(annotationsOf(dataVolume(), IMPORT), {
      ...USUAL,
      [`${PREFIX}storage.usePopulator`]: "false",
      [`${PREFIX}storage.import.source`]: "http",
      [`${PREFIX}storage.import.endpoint`]: "http://images.example.org/fedora.qcow2",
    });
  });

  it("have externalPopulation for an external populator", () => {
    assert.deepEqual(annotationsOf(dataVolume(), { by: "others", usePopulator: true }), {
      ...USUAL,
      [`${PREFIX}storage.usePopulator`]: "true",
      [`${PREFIX}externalPopulation`]: "true",
    });
  });

  it("list the candidate static PVs", () => {
    assert.deepEqual(annotationsOf(dataVolume(), { by: "volume", volumes: ["a", "b"] }), {
      ...USUAL,
      [`${PREFIX}storage.usePopulator`]: "false",
      [`${PREFIX}storage.persistentVolumeList`]: '["a","b"]',
    });
  });

  it("carry the spec's content type, preallocation, priority class and service account", () => {
    const made = dataVolume({
      spec: {
        source: { blank: {} },
        pvc: dataVolume().spec.pvc,
        priorityClassName: "high",
        serviceAccountName: "robot",
        contentType: "archive",
        preallocation: true,
      },
    });
    assert.deepEqual(annotationsOf(made, POPULATOR), {
      ...USUAL,
      [`${PREFIX}storage.usePopulator`]: "true",
      [`${PREFIX}storage.contentType`]: "archive",
      [`${PREFIX}storage.preallocation.requested`]: "true",
      [`${PREFIX}storage.pod.priorityclassname`]: "high",
      [`${PREFIX}storage.pod.serviceAccountName`]: "robot",
    });
  });

  for (const [name, filling, cluster, own, wanted] of [
    ["is absent with HonorWaitForFirstConsumer", POPULATOR, honoring, undefined, undefined],
    ["is copied from the DataVolume with HonorWaitForFirstConsumer", POPULATOR, honoring, "true", "true"],
    ["is added without HonorWaitForFirstConsumer", POPULATOR, facts({ config: cdiConfig() }), undefined, ""],
    [
      "keeps the DataVolume's value without HonorWaitForFirstConsumer",
      POPULATOR,
      facts({ config: cdiConfig() }),
      "false",
      "false",
    ],
    [
      "is not added to an in-place import without HonorWaitForFirstConsumer",
      IMPORT,
      facts({ config: cdiConfig() }),
      undefined,
      undefined,
    ],
  ] as const) {
    it(`bind.immediate.requested ${name}`, () => {
      const immediate = `${PREFIX}storage.bind.immediate.requested`;
      const made = dataVolume({ annotations: own === undefined ? {} : { [immediate]: own } });
      assert.equal(annotationsOf(made, filling, cluster)?.[immediate], wanted);
    });
  }

  it("include the DataVolume's annotations", () => {
    const own = { mine: "1", [`${PREFIX}storage.pod.retainAfterCompletion`]: "true", "decant.dev/node-selector": "{}" };
    const found = annotationsOf(dataVolume({ annotations: own }), POPULATOR);
    assert.deepEqual(found, { ...own, ...USUAL, [`${PREFIX}storage.usePopulator`]: "true" });
  });

  it("exclude DataVolume annotations that only a controller may write", () => {
    const annotations = {
      [`${PREFIX}storage.pod.phase`]: "Succeeded",
      [`${PREFIX}storage.populatedFor`]: "fedora",
      [`${PREFIX}storage.populator.pvcPrime`]: "prime-x",
      [`${PREFIX}storage.import.fatalError`]: "true",
      [`${PREFIX}externalPopulation`]: "true",
      "decant.dev/terminal": "{}",
      "kubectl.kubernetes.io/last-applied-configuration": "{}",
      [`${PREFIX}storage.pod.restarts`]: "7",
    };
    const found = annotationsOf(dataVolume({ annotations }), POPULATOR);
    assert.deepEqual(found, { ...USUAL, [`${PREFIX}storage.usePopulator`]: "true" });
  });
});

describe("the target PVC's labels", () => {
  const usual = {
    app: "containerized-data-importer",
    "alerts.k8s.io/KubePersistentVolumeFillingUp": "disabled",
    "app.kubernetes.io/managed-by": "cdi-controller",
    "app.kubernetes.io/component": "storage",
  };
  const labelsFor = (labels: Record<string, string>, more: ClaimSpec = {}, cluster = honoring) => {
    return targetClaim(dataVolume({ labels }), { ...spec, ...more }, POPULATOR, cluster).metadata.labels;
  };

  it("disable the KubePersistentVolumeFillingUp alert on a filesystem", () => {
    assert.deepEqual(labelsFor({}), usual);
  });

  it("omit the alert label on a Block volume", () => {
    const { "alerts.k8s.io/KubePersistentVolumeFillingUp": _, ...rest } = usual;
    assert.deepEqual(labelsFor({}, { volumeMode: "Block" }), rest);
  });

  it("are overridden by the DataVolume's labels", () => {
    const own = { app: "mine", "app.kubernetes.io/component": "mine", vm: "a" };
    assert.deepEqual(labelsFor(own), { ...usual, ...own });
  });

  it("include the installer's labels", () => {
    const recommendedLabels = { "app.kubernetes.io/part-of": "virt", "app.kubernetes.io/version": "1" };
    const cluster = { ...honoring, settings: settings({ recommendedLabels }) };
    assert.deepEqual(labelsFor({}, {}, cluster), { ...usual, ...recommendedLabels });
  });
});

describe("the target PVC", () => {
  it("has a dataSourceRef and an owner reference on the populator path", () => {
    const made = targetClaim(dataVolume(), spec, POPULATOR, honoring);
    const dataSourceRef = {
      apiGroup: "cdi.kubevirt.io",
      kind: "VolumeImportSource",
      name: "volume-import-source-dv-uid",
    };
    assert.deepEqual(made.spec, { ...spec, dataSourceRef });
    assert.equal(made.metadata.namespace, "images");
    assert.equal(made.metadata.ownerReferences?.[0]?.uid, "dv-uid");
  });

  it("has the rendered spec unchanged for an in-place import", () => {
    assert.deepEqual(targetClaim(dataVolume(), spec, IMPORT, honoring).spec, spec);
  });
});
