/**
 * `spec.pvc` is used as it is; `spec.storage` is completed with a class, modes and size.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DataVolume, StorageSpec } from "../../../../../controller/api/cdi.ts";
import type { ClaimSpec, StorageClass, Volume } from "../../../../../controller/api/kube.ts";
import { contentTypeOf, renderClaim } from "../../../../../controller/plan/data-volume/target/render-claim.ts";
import {
  cdiConfig,
  claim,
  dataVolume,
  facts,
  NAME,
  NAMESPACE,
  storageClass,
  storageProfile,
  volumeOf,
} from "../../../../support/cluster/objects.ts";

const IS_DEFAULT = "storageclass.kubernetes.io/is-default-class";
const IS_VIRT_DEFAULT = "storageclass.kubevirt.io/is-default-virt-class";

function classOf(name: string, annotation?: string): StorageClass {
  return storageClass({
    name,
    ...(annotation === undefined ? {} : { annotations: { [annotation]: "true" } }),
  });
}

function rendered(
  storage: StorageSpec,
  overrides: Parameters<typeof facts>[0] = {},
  spec: Partial<DataVolume["spec"]> = {},
): ClaimSpec | string {
  const asked = { resources: { requests: { storage: "1Gi" } }, ...storage };
  const found = renderClaim(dataVolume({ spec: { source: { blank: {} }, storage: asked, ...spec } }), facts(overrides));
  return "refused" in found ? found.refused : found.spec;
}

function refusal(found: ClaimSpec | string): string {
  assert.ok(typeof found === "string", JSON.stringify(found));
  return found;
}

/** Every class has a profile with one set. */
function withClasses(...storageClasses: StorageClass[]): Parameters<typeof facts>[0] {
  const status = { claimPropertySets: [{ accessModes: ["ReadWriteOnce"], volumeMode: "Filesystem" }] } as const;
  const profiles = storageClasses.map(({ metadata }) => storageProfile(metadata.name, { status }));
  return { storageClasses, profiles };
}

const CLASSES: readonly [string, StorageClass[], string | undefined, "kubevirt" | "archive", string | undefined][] = [
  ["is the named class, not the default", [classOf("a"), classOf("b", IS_DEFAULT)], "a", "kubevirt", "a"],
  [
    "is the default virt class before the Kubernetes default",
    [classOf("a", IS_DEFAULT), classOf("b", IS_VIRT_DEFAULT)],
    undefined,
    "kubevirt",
    "b",
  ],
  [
    "is the Kubernetes default for an archive",
    [classOf("a", IS_DEFAULT), classOf("b", IS_VIRT_DEFAULT)],
    undefined,
    "archive",
    "a",
  ],
];

describe("the storage class of a storage spec", () => {
  for (const [name, classes, storageClassName, contentType, wanted] of CLASSES) {
    it(name, () => {
      const storage = storageClassName === undefined ? {} : { storageClassName };
      const found = rendered(storage, withClasses(...classes), { contentType });
      assert.ok(typeof found !== "string", JSON.stringify(found));
      assert.equal(found.storageClassName, wanted);
    });
  }

  it("stays unset without a default class if access modes are given", () => {
    const found = rendered({ accessModes: ["ReadWriteOnce"] }, { storageClasses: [] });
    assert.ok(typeof found !== "string");
    assert.equal("storageClassName" in found, false);
    assert.equal("volumeMode" in found, false);
  });

  it("is required when no access modes are given", () => {
    assert.match(
      refusal(rendered({}, { storageClasses: [] })),
      /PVC spec is missing accessMode and no storageClass to choose profile: there is no default/,
    );
    const storageClasses = ["slow", "fast"].map((name) => ({ metadata: { name } }));
    assert.match(refusal(rendered({}, { storageClasses })), /\. The classes are fast, slow$/);
  });
});

function available(name: string, spec: Partial<Volume["spec"]>): Volume {
  const { claimRef: _, ...rest } = volumeOf(claim()).spec;
  const usual = { ...rest, storageClassName: "by-hand", capacity: { storage: "5Gi" } };
  return { ...volumeOf(claim(), { name }), spec: { ...usual, ...spec }, status: { phase: "Available" } };
}

const BY_HAND: readonly [string, StorageSpec, Partial<Volume["spec"]>, readonly [string, string] | RegExp][] = [
  [
    "takes its modes from an available PV",
    {},
    { accessModes: ["ReadOnlyMany"], volumeMode: "Block" },
    ["ReadOnlyMany", "Block"],
  ],
  ["is refused when the available PV is too small", {}, { capacity: { storage: "1023Mi" } }, /nor an available volume/],
  [
    "is refused when the available PV is of another class",
    {},
    { storageClassName: "other" },
    /no storage class by-hand/,
  ],
  ["is refused when the available PV has another volume mode", { volumeMode: "Block" }, {}, /nor an available volume/],
  [
    "is refused when the available PV is reserved for another PVC",
    {},
    { claimRef: { namespace: NAMESPACE, name: "another" } },
    /nor an available/,
  ],
  [
    "takes its modes from a PV that is reserved for this PVC",
    {},
    { claimRef: { namespace: NAMESPACE, name: NAME } },
    ["ReadWriteOnce", "Filesystem"],
  ],
  [
    "keeps given access modes and takes the PV's volume mode",
    { accessModes: ["ReadWriteOnce"] },
    { volumeMode: "Block" },
    ["ReadWriteOnce", "Block"],
  ],
];

describe("a storage spec whose class has no StorageClass object", () => {
  for (const [name, storage, volume, wanted] of BY_HAND) {
    it(name, () => {
      const availableVolumes = [available("a", volume)];
      const found = rendered({ storageClassName: "by-hand", ...storage }, { availableVolumes });
      if (wanted instanceof RegExp) assert.match(refusal(found), wanted);
      else {
        assert.ok(typeof found !== "string", JSON.stringify(found));
        assert.equal(found.storageClassName, "by-hand");
        assert.deepEqual([found.accessModes?.join(), found.volumeMode], wanted);
      }
    });
  }

  it("is refused for an archive when the available PV is Block", () => {
    const availableVolumes = [available("a", { volumeMode: "Block" })];
    const found = rendered({ storageClassName: "by-hand" }, { availableVolumes }, { contentType: "archive" });
    assert.match(refusal(found), /nor an available volume/);
  });
});

describe("renderClaim", () => {
  it("leaves spec.pvc unchanged", () => {
    const pvc: ClaimSpec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Gi" } } };
    const found = renderClaim(dataVolume({ spec: { source: { blank: {} }, pvc } }), facts());
    assert.deepEqual(found, { spec: pvc });
  });

  it("keeps the fields of spec.storage and fills in the rest", () => {
    const storage: StorageSpec = {
      selector: { matchLabels: { a: "b" } },
      volumeName: "pv",
      storageClassName: "a",
      resources: { requests: { storage: "10Gi" }, limits: { storage: "20Gi" } },
    };
    assert.deepEqual(rendered(storage, { ...withClasses(classOf("a")), config: cdiConfig() }), {
      ...storage,
      accessModes: ["ReadWriteOnce"],
      volumeMode: "Filesystem",
      resources: { requests: { storage: "11381663335" }, limits: { storage: "20Gi" } },
    });
  });

  it("requests at least the StorageProfile's minimumSupportedPvcSize", () => {
    const profile = storageProfile("a", { status: { claimPropertySets: [] } });
    const annotations = { "cdi.kubevirt.io/minimumSupportedPvcSize": "4Gi" };
    const profiles = [{ ...profile, metadata: { ...profile.metadata, annotations } }];
    const storage: StorageSpec = { storageClassName: "a", accessModes: ["ReadWriteOnce"], volumeMode: "Block" };
    const found = rendered(storage, { storageClasses: [classOf("a")], profiles });
    assert.ok(typeof found !== "string");
    assert.equal(found.resources?.requests?.["storage"], "4294967296");
  });

  it("refuses a DataVolume without pvc and storage, or without a size", () => {
    const none = renderClaim(dataVolume({ spec: { source: { blank: {} } } }), facts());
    assert.deepEqual(none, { refused: "neither spec.pvc nor spec.storage is given" });
    assert.match(
      refusal(rendered({ accessModes: ["ReadWriteOnce"], resources: {} }, { storageClasses: [] })),
      /is missing/,
    );
  });

  it("treats any content type but archive as kubevirt", () => {
    assert.equal(contentTypeOf(dataVolume({ spec: { contentType: "archive" } })), "archive");
    assert.equal(contentTypeOf(dataVolume({ spec: { contentType: "" as "kubevirt" } })), "kubevirt");
    assert.equal(contentTypeOf(dataVolume()), "kubevirt");
  });
});
