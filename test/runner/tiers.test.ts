import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { it } from "node:test";
import { importsBelow } from "./imports.ts";
import { testFiles } from "./test-files.ts";
import { COSTLY } from "./tiers.ts";

it("every file that is listed as costly exists", () => {
  assert.deepEqual(
    [...COSTLY].filter((file) => !existsSync(file)),
    [],
  );
});

it("no test that runs beside the cluster needs the browser", () => {
  const needsBrowser = (file) => importsBelow(file).some(([, name]) => name === "test/support/process/browser.ts");
  assert.deepEqual(testFiles(["--tier=integration"]).filter(needsBrowser), []);
});

it("an unknown tier is refused, also beside a known one", () => {
  assert.throws(() => testFiles(["--tier=fast", "--tier=sweep"]), /no tier sweep/);
});

it("a path without tests is refused, also beside one that has some", () => {
  assert.throws(() => testFiles(["test/formats", "test/fromats"]), /no test file matches test\/fromats/);
});
