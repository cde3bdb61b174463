/**
 * The layer selector, which CDI and decant record under different names.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { importAnnotations } from "../../../../controller/plan/common/import-annotations.ts";
import { isSameDisk, requestFrom } from "../../../../controller/plan/common/pod/worker-request.ts";

const [OWN, OF_CDI] = ["decant.dev/layer", "cdi.kubevirt.io/storage.import.registryImageLayerMatchAnnotations"];
const source = { registry: { url: "docker://example.org/vm", layer: { matchAnnotations: { name: "a&b" } } } };

describe("a layer selector", () => {
  const written = importAnnotations({ source, contentType: undefined, preallocation: false });
  const { [OWN]: own, [OF_CDI]: ofCdi, ...rest } = written;

  it("is written under both names", () => {
    assert.deepEqual([own, ofCdi], ['{"name":"a&b"}', '{"name":"a&b"}']);
  });

  it("names the same disk under either name, also as Go escapes it", () => {
    assert.ok(isSameDisk(written, { ...rest, [OWN]: own }));
    assert.ok(isSameDisk(written, { ...rest, [OF_CDI]: String.raw`{"name":"a\u0026b"}` }));
    assert.ok(!isSameDisk(written, rest));
  });

  it("is none if CDI's is empty, and reaches the worker if it is malformed", () => {
    const layers = ["", "{}", "null", "{"].map((text) => requestFrom({ ...rest, [OF_CDI]: text }).layer);
    assert.deepEqual(layers, [undefined, undefined, undefined, "{"]);
  });
});
