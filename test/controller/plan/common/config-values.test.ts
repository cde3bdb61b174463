/**
 * Filesystem overhead and preallocation: the precedence of the PVC, CDIConfig and the defaults.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { CdiConfig } from "../../../../controller/api/cdi.ts";
import { overheadOf, preallocationFor } from "../../../../controller/plan/common/config-values.ts";
import { cdiConfig, CSI_CLASS, facts, LOCAL_CLASS, storageClass } from "../../../support/cluster/objects.ts";

const computed = cdiConfig({}, { filesystemOverhead: { global: "0.05", storageClass: { [CSI_CLASS]: "0.1" } } });
const storageClasses = [
  storageClass({ name: CSI_CLASS, annotations: { "storageclass.kubernetes.io/is-default-class": "true" } }),
  storageClass({ name: LOCAL_CLASS }),
];

const OVERHEADS: readonly [string, CdiConfig | undefined, Parameters<typeof overheadOf>[1], string][] = [
  ["returns the storage class's own overhead", computed, { storageClassName: CSI_CLASS }, "0.1"],
  ["returns the global overhead for a class without its own", computed, { storageClassName: LOCAL_CLASS }, "0.05"],
  ["uses the default class when the PVC names none", computed, {}, "0.1"],
  ["uses the default class when the PVC's class does not exist", computed, { storageClassName: "gone" }, "0.1"],
  ["returns 0 for an empty storageClassName", computed, { storageClassName: "" }, "0"],
  ["returns 0 for a Block volume", computed, { storageClassName: CSI_CLASS, volumeMode: "Block" }, "0"],
  ["returns 0.06 without a CDIConfig", undefined, { storageClassName: CSI_CLASS }, "0.06"],
  [
    "uses CDIConfig's spec while it has no status",
    cdiConfig({ filesystemOverhead: { global: "0.2" } }),
    { storageClassName: CSI_CLASS },
    "0.2",
  ],
  [
    "returns 0.06 for a value that is not a number",
    cdiConfig({}, { filesystemOverhead: { global: "much" } }),
    { storageClassName: CSI_CLASS },
    "0.06",
  ],
  ['treats a class named "constructor" as unknown', computed, { storageClassName: "constructor" }, "0.1"],
];

describe("overheadOf", () => {
  for (const [name, config, spec, wanted] of OVERHEADS) {
    it(name, () => {
      assert.equal(overheadOf(facts({ config, storageClasses }), spec), wanted);
    });
  }
});

describe("preallocationFor", () => {
  for (const [name, config, asked, wanted] of [
    ["prefers the requested value to CDIConfig's", cdiConfig({}, { preallocation: true }), false, false],
    ["falls back to CDIConfig's status", cdiConfig({}, { preallocation: true }), undefined, true],
    ["falls back to CDIConfig's spec while it has no status", cdiConfig({ preallocation: true }), undefined, true],
    ["is false without a request or a CDIConfig", undefined, undefined, false],
  ] as const) {
    it(name, () => {
      assert.equal(preallocationFor(facts({ config }), asked), wanted);
    });
  }
});
