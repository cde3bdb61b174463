import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ROWS } from "../../bench/goals.ts";
import type { Place } from "../../bench/goals.ts";
import { contendersBeside } from "../../bench/limits.ts";

function namesFor(image: string, place: Place, isDiskKept = true, withLimits = true): string[] {
  const row = ROWS.find((one) => one.image === image && one.place === place);
  assert.ok(row !== undefined, `${image} ${place}`);
  return contendersBeside(row, { threads: 2, isDiskKept, withLimits }).map(({ name }) => name);
}

describe("contendersBeside", () => {
  it("adds only the disk baseline for an uncompressed local image", () => {
    assert.deepEqual(namesFor("plain.qcow2", "local"), ["disk alone: cp"]);
    assert.deepEqual(namesFor("empty-15t.qcow2", "local", false), []);
  });

  it("adds the decoder baseline and the portable decoders for a compressed image", () => {
    const portable = "decant, 2 threads, portable";
    const decant = "decoder alone: decant to null:";
    for (const image of ["zlib.qcow2", "zstd.qcow2"]) {
      assert.deepEqual(namesFor(image, "local"), [portable, decant, "disk alone: cp"]);
    }
    const decoders = {
      "raw.gz": "igzip -dc",
      "small-6.raw.xz": "xz -T0 -dc",
    };
    for (const [image, decoder] of Object.entries(decoders)) {
      const rest = ["disk alone: cp", "network alone: curl"];
      assert.deepEqual(namesFor(image, "http"), [portable, `decoder alone: ${decoder}`, ...rest]);
    }
  });

  it("adds the network baseline for a remote image", () => {
    assert.deepEqual(namesFor("plain.qcow2", "http 100 ms"), ["disk alone: cp", "network alone: curl"]);
    assert.deepEqual(namesFor("zlib.qcow2", "registry").slice(2), ["disk alone: cp", "network alone: skopeo"]);
  });

  it("adds a data-only baseline for a mostly empty disk", () => {
    assert.deepEqual(namesFor("spread-1t.qcow2", "local", false), ["decant over the data alone"]);
  });

  it("omits the baselines that no goal needs without --limits", () => {
    assert.deepEqual(namesFor("zlib.qcow2", "http 100 ms", true, false), []);
    assert.deepEqual(namesFor("plain.qcow2", "https", true, false), ["qemu-img -m 1 from the URL"]);
    assert.deepEqual(namesFor("spread-1t.qcow2", "local", false, false), ["decant over the data alone"]);
  });
});
