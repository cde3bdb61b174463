import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { testFiles } from "./test-files.ts";

describe("--unit", () => {
  for (const [what, name, expected] of [
    ["selects a test of one module", "controller/api/join-name", true],
    ["omits a test that needs a tool", "formats/qcow2/qcow2", false],
    ["omits a test whose helper starts a server", "controller/kube/leader", false],
    ["omits a test of a module that starts a program", "cmd/bench/warm-memory", false],
    ["omits a test of a whole layer", "controller/simulation", false],
  ] as const) {
    it(what, () => {
      const file = `test/${name}.test.ts`;
      assert.deepEqual(testFiles([file]), [file]);
      assert.deepEqual(testFiles([file, "--unit"]), expected ? [file] : []);
    });
  }
});
