/**
 * The usePopulator annotation decides; without it, whether the provisioner has a CSIDriver.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { choosePopulator } from "../../../../../controller/plan/data-volume/target/populator-choice.ts";
import { CSI_CLASS, dataVolume, facts, LOCAL_CLASS, storageClass } from "../../../../support/cluster/objects.ts";

const withDefault = facts({
  storageClasses: [storageClass({ annotations: { "storageclass.kubernetes.io/is-default-class": "true" } })],
});

const ROWS: readonly [string, string | undefined, string | undefined, typeof withDefault, boolean | RegExp][] = [
  ["uses a populator for a CSI class", undefined, CSI_CLASS, facts(), true],
  ["imports in place for a class without a CSIDriver", undefined, LOCAL_CLASS, facts(), false],
  ["uses a populator for a default class that is CSI", undefined, undefined, withDefault, true],
  ["imports in place without a class or a default class", undefined, undefined, facts(), false],
  ["imports in place for an empty storageClassName", undefined, "", withDefault, false],
  ["imports in place for a class that does not exist", undefined, "gone", withDefault, false],
  ['imports in place with usePopulator "false"', "false", CSI_CLASS, facts(), false],
  ['accepts "T" as true for usePopulator', "T", CSI_CLASS, facts(), true],
  [
    "refuses usePopulator for a class without a CSIDriver",
    "true",
    LOCAL_CLASS,
    facts(),
    /local-path has no CSIDriver rancher.io.local-path/,
  ],
  ["refuses usePopulator without a class or a default class", "true", undefined, facts(), /no default storage class/],
  ["refuses usePopulator for a class that does not exist", "1", "gone", facts(), /there is no storage class gone/],
  ["refuses usePopulator for an empty storageClassName", "1", "", facts(), /the PVC has no storage class/],
  ["refuses a usePopulator value that is not a boolean", "yes", CSI_CLASS, facts(), /must be true or false, not yes/],
];

describe("choosePopulator", () => {
  for (const [name, annotation, storageClassName, cluster, wanted] of ROWS) {
    it(name, () => {
      const annotations = annotation === undefined ? {} : { "cdi.kubevirt.io/storage.usePopulator": annotation };
      const spec = storageClassName === undefined ? {} : { storageClassName };
      const found = choosePopulator(dataVolume({ annotations }), spec, cluster);
      if (wanted instanceof RegExp) {
        assert.ok("refused" in found);
        assert.match(found.refused.message, wanted);
        assert.equal(found.refused.reason, annotation === "yes" ? "ErrClaimNotValid" : "NoCSIDriverForPopulator");
      } else assert.deepEqual(found, { usePopulator: wanted });
    });
  }
});
