/**
 * Each case also checks that applying the patch yields the wanted object.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../../controller/api/merge-patch.ts";
import { replacingPatch } from "../../../../controller/plan/common/replacing-patch.ts";

const CASES: readonly [string, object | undefined, object, object | undefined][] = [
  ["adds everything when there is no current value", undefined, { a: 1 }, { a: 1 }],
  ["returns undefined for equal objects", { a: { b: [1, 2] } }, { a: { b: [1, 2] } }, undefined],
  ["removes an extra key with null", { a: 1, b: 2 }, { a: 1 }, { b: null }],
  ["adds and removes nested keys", { a: { b: 1, c: 2 } }, { a: { b: 1, d: 3 } }, { a: { c: null, d: 3 } }],
  ["treats an undefined value as absent", { a: 1 }, { a: undefined }, { a: null }],
  ["replaces a list as a whole", { a: [1, 2] }, { a: [1] }, { a: [1] }],
  ["replaces a string with a map", { a: "x" }, { a: { b: 1 } }, { a: { b: 1 } }],
  ["adds an empty map", { a: { old: {} } }, { a: { modern: {} } }, { a: { old: null, modern: {} } }],
  ["adds an empty map inside a new map", {}, { a: { modern: {} } }, { a: { modern: {} } }],
  ["returns undefined when the empty map exists", { a: {} }, { a: {} }, undefined],
  ["removes every key when the wanted object is empty", { a: 1 }, {}, { a: null }],
];

describe("replacingPatch", () => {
  for (const [name, current, wanted, patch] of CASES) {
    it(name, () => {
      const found = replacingPatch(current, wanted);
      assert.deepEqual(found, patch);
      const after = found === undefined ? current : applyPatch(current ?? {}, found);
      assert.deepEqual(after, JSON.parse(JSON.stringify(wanted)));
    });
  }
});
