import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { targetEnvironment } from "../../../../controller/plan/common/pod/environment.ts";
import { settingsAnnotation } from "../../../../controller/plan/common/pod/pod-settings.ts";
import { readRequest } from "../../../../controller/plan/common/pod/worker-request.ts";
import { readConfig } from "../../../../importer/contract/config.ts";
import { CSI_CLASS, claim, facts, storageClass } from "../../../support/cluster/objects.ts";

const declared = (value, more) => ({ annotations: { "decant.dev/unwritten-is-zero": value, ...more } });
const [YES, NO] = [declared("true"), declared("false")];
const LONGHORN = { provisioner: "driver.longhorn.io" };
const clusterOf = (ofClass, ofProfile) =>
  facts({
    storageClasses: [storageClass(ofClass)],
    profiles: [{ metadata: { name: CSI_CLASS, ...ofProfile }, spec: {} }],
  });

describe("a worker's unwrittenIsZero", () => {
  for (const [expected, what, ofClass, ofProfile, ofClaim] of [
    [false, "by default"],
    [true, "if the class declares it", YES],
    [true, "if the profile declares it", {}, YES],
    [false, "if the profile overrides the class", YES, NO],
    [false, "for a malformed value", { ...LONGHORN, ...declared("yes") }],
    [true, "on Longhorn v1", LONGHORN],
    [false, "on Longhorn v2", { ...LONGHORN, parameters: { dataEngine: "v2" } }],
    [false, "on TopoLVM", { provisioner: "topolvm.io" }],
    [false, "if a tenant declares it", {}, {}, YES],
    [
      false,
      "if an annotation selects another class",
      YES,
      {},
      { annotations: { [ANNOTATIONS.legacyStorageClass]: "b" } },
    ],
    [
      false,
      "without a class",
      declared("true", { [ANNOTATIONS.defaultClass]: "true" }),
      {},
      { spec: { storageClassName: undefined } },
    ],
  ] as const) {
    it(`is ${expected} ${what}`, () => {
      const block = claim({ ...ofClaim, spec: { volumeMode: "Block", ...ofClaim?.spec } });
      const variables = targetEnvironment(block, readRequest(block), clusterOf(ofClass, ofProfile));
      const config = readConfig(Object.fromEntries(variables.map(({ name, value }) => [name, value])));
      assert.equal(config.unwrittenIsZero, expected);
    });
  }

  it("is a setting, so that declaring it replaces a failing worker", () => {
    assert.notDeepEqual(settingsAnnotation(clusterOf(YES)), settingsAnnotation(clusterOf()));
  });
});
