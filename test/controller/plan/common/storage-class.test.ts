import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import {
  bindsImmediately,
  defaultClass,
  findClass,
  honorsWaitForFirstConsumer,
  waitsForFirstConsumer,
} from "../../../../controller/plan/common/storage-class.ts";
import { cdiConfig, claim, facts, storageClass } from "../../../support/cluster/objects.ts";

const DEFAULT = { [ANNOTATIONS.defaultClass]: "true" };
const FOR_MACHINES = { [ANNOTATIONS.defaultVirtClass]: "true" };
const old = storageClass({
  name: "a-older",
  annotations: DEFAULT,
  metadata: { creationTimestamp: "2026-01-01T00:00:00Z" },
});
const young = storageClass({ name: "young", annotations: DEFAULT });
const twin = storageClass({ name: "a-twin", annotations: DEFAULT });
const virt = storageClass({ name: "virt", annotations: FOR_MACHINES });
const disclaimed = storageClass({ name: "no", annotations: { [ANNOTATIONS.defaultClass]: "false" } });
const cluster = facts({ storageClasses: [old, young, twin, virt, disclaimed] });

describe("findClass", () => {
  it("finds a class by its name", () => assert.equal(findClass(cluster, "virt"), virt));
  it("returns undefined for an empty name", () => assert.equal(findClass(cluster, ""), undefined));
  it("returns undefined for an unknown name", () => assert.equal(findClass(cluster, "nowhere"), undefined));
  it("picks the newest default class, and breaks a tie by name", () =>
    assert.equal(findClass(cluster, undefined), twin));
  it("ignores a class whose is-default-class annotation is false", () => {
    assert.equal(findClass(facts({ storageClasses: [disclaimed, virt] }), undefined), undefined);
  });
});

describe("defaultClass", () => {
  it("is the default virt class for a disk image", () => assert.equal(defaultClass(cluster, "kubevirt"), virt));
  it("is the Kubernetes default class for an archive", () => assert.equal(defaultClass(cluster, "archive"), twin));
  it("is the Kubernetes default class when there is no default virt class", () => {
    assert.equal(defaultClass(facts({ storageClasses: [old] }), "kubevirt"), old);
  });
});

describe("volume binding", () => {
  it("waits for a consumer only in a WaitForFirstConsumer class", () => {
    assert.equal(waitsForFirstConsumer(undefined), false);
    assert.equal(waitsForFirstConsumer(storageClass()), false);
    assert.equal(waitsForFirstConsumer(storageClass({ volumeBindingMode: "WaitForFirstConsumer" })), true);
  });

  it("honours WaitForFirstConsumer with the feature gate, or without a CDIConfig", () => {
    const opened = cdiConfig({ featureGates: ["Other", "HonorWaitForFirstConsumer"] });
    assert.equal(honorsWaitForFirstConsumer(facts({ config: opened })), true);
    assert.equal(honorsWaitForFirstConsumer(facts({ config: cdiConfig() })), false);
    assert.equal(honorsWaitForFirstConsumer(facts()), true, "a recreated CDIConfig has the gate");
  });

  for (const value of ["", "true", "false"]) {
    it(`is immediate with the bind.immediate.requested annotation set to "${value}"`, () => {
      assert.equal(bindsImmediately(claim({ annotations: { [ANNOTATIONS.immediateBind]: value } })), true);
    });
  }
  it("is not immediate without the bind.immediate.requested annotation", () =>
    assert.equal(bindsImmediately(claim()), false));
});
