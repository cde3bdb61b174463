import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../../../controller/api/names.ts";
import { isBlankDevice, isStage, readRequest } from "../../../../../controller/plan/common/pod/worker-request.ts";
import { claim } from "../../../../support/cluster/objects.ts";

describe("the worker request read from a PVC", () => {
  it("defaults to an http import of a disk when annotations are missing or unknown", () => {
    for (const annotations of [{}, { [ANNOTATIONS.importSource]: "ftp", [ANNOTATIONS.contentType]: "zip" }]) {
      const { source, contentType, preallocation, nodePull } = readRequest(claim({ annotations }));
      assert.deepEqual(
        { source, contentType, preallocation, nodePull },
        {
          source: "http",
          contentType: "kubevirt",
          preallocation: false,
          nodePull: false,
        },
      );
    }
  });

  it("sorts extra headers by their numeric suffix", () => {
    const annotations = Object.fromEntries(
      [10, 2, 0, 1].map((number) => [`${ANNOTATIONS.importExtraHeaders}${number}`, `X-${number}: v`]),
    );
    const { extraHeaders } = readRequest(
      claim({ annotations: { ...annotations, [`${ANNOTATIONS.importExtraHeaders}x`]: "last" } }),
    );
    assert.deepEqual(extraHeaders, ["X-0: v", "X-1: v", "X-2: v", "X-10: v", "last"]);
  });

  it("ignores the endpoint, credentials and headers for a blank disk", () => {
    const request = readRequest(
      claim({
        annotations: {
          [ANNOTATIONS.importSource]: "none",
          [ANNOTATIONS.importEndpoint]: "http://left.over",
          [ANNOTATIONS.importSecret]: "keys",
          [ANNOTATIONS.importCertConfigMap]: "ca",
          [`${ANNOTATIONS.importExtraHeaders}0`]: "A: b",
          [ANNOTATIONS.preallocationRequested]: "true",
        },
      }),
    );
    assert.equal(request.endpoint, "");
    assert.equal(request.secret, undefined);
    assert.equal(request.certConfigMap, undefined);
    assert.deepEqual(request.extraHeaders, []);
    assert.equal(request.preallocation, true);
  });

  it("is a node pull for a registry source with pullMethod node or an image stream", () => {
    const by = (annotations: Record<string, string>): boolean =>
      readRequest(claim({ annotations: { [ANNOTATIONS.importSource]: "registry", ...annotations } })).nodePull;
    assert.equal(by({}), false);
    assert.equal(by({ [ANNOTATIONS.importRegistryMethod]: "pod" }), false);
    assert.equal(by({ [ANNOTATIONS.importRegistryMethod]: "node" }), true);
    assert.equal(by({ [ANNOTATIONS.importRegistryImageStream]: "true" }), true);
    assert.equal(by({ [ANNOTATIONS.importSource]: "http", [ANNOTATIONS.importRegistryMethod]: "node" }), false);
  });

  it("is a blank device only for a blank Block volume without preallocation", () => {
    const blank = { [ANNOTATIONS.importSource]: "none" };
    const block = { volumeMode: "Block" } as const;
    assert.equal(isBlankDevice(claim({ spec: block, annotations: blank })), true);
    assert.equal(isBlankDevice(claim({ annotations: blank })), false);
    const preallocated = { ...blank, [ANNOTATIONS.preallocationRequested]: "true" };
    assert.equal(isBlankDevice(claim({ spec: block, annotations: preallocated })), false);
    assert.equal(isBlankDevice(claim({ spec: block, annotations: { [ANNOTATIONS.importSource]: "http" } })), false);
  });

  it("is a stage of a multi-stage import unless its only checkpoint is final", () => {
    const { checkpointCurrent: current, checkpointPrevious: previous, checkpointFinal: final } = ANNOTATIONS;
    const of = (annotations: Record<string, string>): boolean => isStage(readRequest(claim({ annotations })));
    assert.equal(of({}), false);
    assert.equal(of({ [current]: "one", [final]: "true" }), false);
    assert.equal(of({ [current]: "one", [final]: "false" }), true);
    assert.equal(of({ [current]: "two", [previous]: "one", [final]: "true" }), true);
  });
});
