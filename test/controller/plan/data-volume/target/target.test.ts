/**
 * A DataVolume without a PVC: what is created, in which order, and what is reported when nothing can be.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DataVolume } from "../../../../../controller/api/cdi.ts";
import type { Rejection } from "../../../../../controller/plan/common/rejection.ts";
import { DataVolumeDraft } from "../../../../../controller/plan/data-volume/draft.ts";
import type { ObservedDataVolume } from "../../../../../controller/plan/data-volume/observed.ts";
import { planTarget } from "../../../../../controller/plan/data-volume/target/target.ts";
import {
  cdiConfig,
  claim,
  CSI_CLASS,
  dataVolume,
  importSource,
  LOCAL_CLASS,
  NAME,
  NAMESPACE,
  observed,
  outline,
  storageProfile,
  volumeOf,
} from "../../../../support/cluster/objects.ts";

const USE_POPULATOR = "cdi.kubevirt.io/storage.usePopulator";

type Overrides = Parameters<typeof observed>[0] & { readonly cluster?: Partial<ObservedDataVolume["cluster"]> };

function draftFor(made: DataVolume, overrides: Overrides = {}): DataVolumeDraft {
  const config = cdiConfig({ featureGates: ["HonorWaitForFirstConsumer"] });
  const draft = new DataVolumeDraft(
    observed({ dataVolume: made, ...overrides, cluster: { config, ...overrides.cluster } }),
  );
  planTarget(draft);
  return draft;
}

function onClass(storageClassName: string, more: Partial<DataVolume["spec"]> = {}): DataVolume["spec"] {
  const pvc = {
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "1Gi" } },
    storageClassName,
  } as const;
  return { source: { blank: {} }, pvc, ...more };
}

describe("planTarget", () => {
  it("on a CSI class, sets usePopulator, then creates the VolumeImportSource and the PVC", () => {
    const draft = draftFor(dataVolume());
    assert.deepEqual(outline(draft.actions), [
      "patch DataVolume fedora",
      "create VolumeImportSource volume-import-source-dv-uid",
      "create PersistentVolumeClaim fedora",
    ]);
    const [first] = draft.actions;
    assert.deepEqual(first?.do === "patch" && first.patch, { metadata: { annotations: { [USE_POPULATOR]: "true" } } });
    assert.equal(draft.observed.target?.spec.dataSourceRef?.name, "volume-import-source-dv-uid");
    assert.equal(draft.observed.source?.kind, "VolumeImportSource");
    assert.equal(draft.foundProblem, undefined);
  });

  it("on a non-CSI class, sets usePopulator, then creates a PVC with import annotations", () => {
    const draft = draftFor(dataVolume({ spec: onClass(LOCAL_CLASS) }));
    assert.deepEqual(outline(draft.actions), ["patch DataVolume fedora", "create PersistentVolumeClaim fedora"]);
    assert.equal(draft.observed.target?.metadata.annotations?.["cdi.kubevirt.io/storage.import.source"], "none");
  });

  it("creates only the PVC when usePopulator is set and the VolumeImportSource exists", () => {
    const draft = draftFor(dataVolume({ annotations: { [USE_POPULATOR]: "true" } }), { source: importSource() });
    assert.deepEqual(outline(draft.actions), ["create PersistentVolumeClaim fedora"]);
  });

  it("renders spec.storage with the StorageProfile and the filesystem overhead", () => {
    const profiles = [
      storageProfile(CSI_CLASS, {
        status: { claimPropertySets: [{ accessModes: ["ReadWriteMany"], volumeMode: "Filesystem" }] },
      }),
    ];
    const storage = { storageClassName: CSI_CLASS, resources: { requests: { storage: "10Gi" } } };
    const draft = draftFor(dataVolume({ spec: { source: { blank: {} }, storage } }), { cluster: { profiles } });
    assert.equal(draft.observed.target?.spec.resources?.requests?.["storage"], "11381663335");
    assert.deepEqual(draft.observed.target.spec.accessModes, ["ReadWriteMany"]);
  });

  for (const [name, made] of [
    ["without a DataVolume", undefined],
    ["for a DataVolume that is being deleted", dataVolume({ metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } })],
    [
      "for a prePopulated DataVolume, whose PVC comes from a backup",
      dataVolume({ annotations: { "cdi.kubevirt.io/storage.prePopulated": NAME } }),
    ],
  ] as const) {
    it(`creates nothing ${name}`, () => {
      const draft = new DataVolumeDraft(observed({ dataVolume: made, cluster: { config: cdiConfig() } }));
      planTarget(draft);
      assert.deepEqual(draft.actions, []);
      assert.equal(draft.foundProblem, undefined);
    });
  }

  it("requeues until there is a CDIConfig", () => {
    const draft = new DataVolumeDraft(observed({ dataVolume: dataVolume() }));
    planTarget(draft);
    assert.deepEqual(outline(draft.actions), ["requeue"]);
  });
});

const reference = { apiGroup: "populators.test", kind: "Hello", name: "world" };
const snapshot = { apiGroup: "snapshot.storage.k8s.io", kind: "VolumeSnapshot", name: "s" };

function external(storageClassName: string, dataSourceRef: typeof reference): DataVolume {
  return dataVolume({ spec: { pvc: { ...onClass(storageClassName).pvc, dataSourceRef } } });
}

const PROBLEMS: readonly [string, DataVolume, string, RegExp, string | undefined][] = [
  [
    "a missing StorageProfile",
    dataVolume({ spec: { source: { blank: {} }, storage: { storageClassName: CSI_CLASS } } }),
    "StorageProfileNotReady",
    /no StorageProfile/,
    "",
  ],
  [
    "an empty source",
    dataVolume({ spec: onClass(CSI_CLASS, { source: {} }) }),
    "ErrClaimNotValid",
    /names no source/,
    "",
  ],
  [
    "usePopulator on a class without a CSIDriver",
    dataVolume({ spec: onClass(LOCAL_CLASS), annotations: { [USE_POPULATOR]: "true" } }),
    "NoCSIDriverForPopulator",
    /empty volume/,
    "",
  ],
  [
    "a usePopulator value that is not a boolean",
    dataVolume({ annotations: { [USE_POPULATOR]: "maybe" } }),
    "ErrClaimNotValid",
    /maybe/,
    "",
  ],
  [
    "an external populator on a class without a CSIDriver",
    external(LOCAL_CLASS, reference),
    "NoCSIDriverForExternalPopulation",
    /Hello/,
    "",
  ],
];

describe("planTarget, when it cannot create the PVC", () => {
  for (const [name, made, reason, message, phase] of PROBLEMS) {
    it(`reports ${reason} for ${name}`, () => {
      const draft = draftFor(made);
      assert.deepEqual(draft.actions, []);
      assert.equal(draft.foundProblem?.reason, reason);
      assert.match(draft.foundProblem.message, message);
      assert.equal(draft.foundProblem.phase, phase);
    });
  }

  const refusal: Rejection = {
    do: "create",
    kind: "PersistentVolumeClaim",
    name: NAME,
    reason: "Forbidden",
    message: "",
  };

  for (const [name, rejected, reason] of [
    ["a PVC over quota", { ...refusal, message: "is forbidden: exceeded quota: q" }, "ErrExceededQuota"],
    [
      "an invalid PVC",
      { ...refusal, message: 'PersistentVolumeClaim "a" is invalid: spec.resources: Required value' },
      "ErrClaimNotValid",
    ],
    [
      "a quota that is not computed yet",
      { ...refusal, message: '"a" is forbidden: status unknown for quota' },
      "ErrCreatingPVC",
    ],
    [
      "a policy's refusal",
      { ...refusal, reason: "Invalid", message: '"a" is forbidden: ValidatingAdmissionPolicy' },
      "ErrCreatingPVC",
    ],
    [
      "a rejected VolumeImportSource",
      { ...refusal, kind: "VolumeImportSource", name: "x", message: "no" },
      "ErrCreatingPVC",
    ],
  ] as const) {
    it(`reports ${reason} for ${name} instead of retrying at once`, () => {
      const draft = draftFor(dataVolume(), { rejected });
      assert.deepEqual(draft.actions, []);
      assert.equal(draft.foundProblem?.reason, reason);
      assert.equal(draft.foundProblem.message, rejected.message);
    });
  }

  it("ignores the rejection of another object", () => {
    const draft = draftFor(dataVolume(), { rejected: { ...refusal, name: "prime-x" } });
    assert.equal(draft.actions.length, 3);
  });
});

describe("a DataVolume with an external populator", () => {
  const EXTERNAL = "cdi.kubevirt.io/externalPopulation";

  for (const [name, made, usePopulator] of [
    ["gets a PVC marked externalPopulation on a CSI class", external(CSI_CLASS, reference), "true"],
    [
      "gets a PVC marked externalPopulation for a VolumeSnapshot on a non-CSI class",
      external(LOCAL_CLASS, snapshot),
      "false",
    ],
  ] as const) {
    it(name, () => {
      const draft = draftFor(made);
      assert.deepEqual(outline(draft.actions), ["patch DataVolume fedora", "create PersistentVolumeClaim fedora"]);
      assert.equal(draft.observed.target?.metadata.annotations?.[EXTERNAL], "true");
      assert.equal(draft.observed.target.metadata.annotations[USE_POPULATOR], usePopulator);
      assert.deepEqual(draft.observed.target.spec, made.spec.pvc);
    });
  }

  it("reports NoAnyVolumeDataSource when the API server dropped the dataSourceRef", () => {
    const made = external(CSI_CLASS, reference);
    const target = claim({ owner: made, annotations: { [EXTERNAL]: "true" } });
    assert.equal(draftFor(made, { target }).foundProblem?.reason, "NoAnyVolumeDataSource");
    const filled = {
      ...target,
      metadata: { ...target.metadata, annotations: { "cdi.kubevirt.io/storage.populatedFor": NAME } },
    };
    assert.equal(draftFor(made, { target: filled }).foundProblem, undefined);
    const kept = claim({ owner: made, spec: { dataSourceRef: reference } });
    assert.equal(draftFor(made, { target: kept }).foundProblem, undefined);
  });
});

describe("checkStaticVolume", () => {
  const made = dataVolume({ annotations: { "cdi.kubevirt.io/storage.checkStaticVolume": "" } });
  const claimRef = { namespace: NAMESPACE, name: NAME };
  const availableVolumes = [volumeOf(claim(), { name: "pv-1", spec: { claimRef } })];

  it("creates a PVC without a data source when a static PV matches", () => {
    const draft = draftFor(made, { cluster: { availableVolumes } });
    assert.deepEqual(outline(draft.actions), ["create PersistentVolumeClaim fedora"]);
    const { target } = draft.observed;
    assert.equal(target?.metadata.annotations?.["cdi.kubevirt.io/storage.persistentVolumeList"], '["pv-1"]');
    assert.equal(target.spec.dataSourceRef, undefined);
  });

  it("takes a small static filesystem for an import without a size", () => {
    const storage = { accessModes: ["ReadWriteOnce"], volumeMode: "Filesystem", storageClassName: "static" };
    const spec = { ...storage, claimRef, capacity: { storage: "100Mi" } };
    const cluster = { availableVolumes: [volumeOf(claim(), { name: "pv-1", spec })] };
    const draft = draftFor({ ...made, spec: { source: made.spec.source, storage } }, { cluster });
    assert.deepEqual(outline(draft.actions), ["create PersistentVolumeClaim fedora"]);
  });

  it("also applies to an upload", () => {
    const upload = { ...made, spec: { ...made.spec, source: { upload: {} } } };
    assert.equal(draftFor(upload, { cluster: { availableVolumes } }).actions.length, 1);
  });

  it("is off without the annotation", () => {
    assert.equal(draftFor(dataVolume(), { cluster: { availableVolumes } }).actions.length, 3);
  });

  it("imports as usual when no static PV matches", () => {
    assert.equal(draftFor(made).actions.length, 3);
  });
});
