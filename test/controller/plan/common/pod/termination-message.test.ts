import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isTruncated, parseTermination } from "../../../../../controller/plan/common/pod/termination-message.ts";
import { failureEnding, scratchEnding, successEnding } from "../../../../../importer/contract/termination.ts";
import { SourceError, TargetError } from "../../../../../importer/errors.ts";

const NOTHING = {
  scratchSpaceRequired: false,
  preallocationApplied: false,
  labels: {},
  message: undefined,
  code: undefined,
};

describe("a worker's termination message", () => {
  it("is parsed as the worker writes it, for success and for required scratch space", () => {
    const labels = { "instancetype.kubevirt.io/default-preference": "fedora", "kubevirt.io/test": "" };
    const done = parseTermination(successEnding({ preallocationApplied: true, labels }).message);
    assert.deepEqual(done, { ...NOTHING, preallocationApplied: true, labels, message: "Import Complete" });
    assert.equal(parseTermination(scratchEnding().message)?.scratchSpaceRequired, true);
  });

  it("carries the error code and the terminal flag of a failure", () => {
    const options = { exitsZeroIfTerminal: true, secrets: [] };
    const site = { stage: "Convert", source: "http", contentType: "kubevirt", endpoint: "http://a.example/b" } as const;
    const small = failureEnding(new TargetError("TARGET_TOO_SMALL", "too small"), site, options);
    assert.equal(small.exit, 0);
    const said = parseTermination(small.message);
    assert.equal(said?.terminal, true);
    assert.equal(said?.code, "TARGET_TOO_SMALL");
    const sum = failureEnding(new SourceError("SOURCE_CHECKSUM", "checksum mismatch: …"), site, options);
    assert.equal(parseTermination(sum.message)?.code, "SOURCE_CHECKSUM");
  });

  it("is recognised as truncated wherever the kubelet cuts its JSON", () => {
    const whole = JSON.stringify({ message: "é too small", code: "TARGET_TOO_SMALL", terminal: true });
    for (let end = 1; end < whole.length; end++)
      assert.equal(isTruncated(whole.slice(0, end)), true, whole.slice(0, end));
    for (const text of [whole, "{}", "", undefined, "Import Complete", "[1", `"{`])
      assert.equal(isTruncated(text), false);
    assert.equal(isTruncated(JSON.stringify({ message: "x".repeat(4096) })), true, "over the size limit");
  });

  for (const text of [
    undefined,
    "",
    "no JSON",
    "[]",
    "null",
    "1",
    `"text"`,
    "{",
    `{"message":"${"x".repeat(4096)}"}`,
  ]) {
    it(`is not parsed when it is: ${JSON.stringify(text?.slice(0, 20))}`, () => {
      assert.equal(parseTermination(text), undefined);
    });
  }

  for (const text of [
    `{}`,
    `{"message":1,"code":"NO_CODE","terminal":"yes","scratchSpaceRequired":1,"preallocationApplied":"true","labels":[]}`,
    `{"code":"constructor","labels":null,"__proto__":{"terminal":true}}`,
    `{"labels":{"kubevirt.io/a":1,"kubevirt.io/b":null,"app":"mine","example.org/a":"b"}}`,
    `{"labels":{"cdi.kubevirt.io/applyStorageProfile":"true","prometheus.cdi.kubevirt.io/a":"b","evilkubevirt.io/a":"b"}}`,
    `{"labels":{"kubevirt.io/a":"no label value!","kubevirt.io/":"x","kubevirt.io/${"n".repeat(64)}":"x","__proto__":"x"}}`,
    `{"labels":{"kubevirt.io/a":"${"v".repeat(64)}"}}`,
  ]) {
    it(`has its invalid or disallowed fields dropped: ${text.slice(0, 50)}`, () => {
      assert.deepEqual(parseTermination(text), NOTHING);
    });
  }
});
