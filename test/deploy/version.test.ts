import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { VERSION, versionNumber } from "../../controller/api/version.ts";
import { allCrds } from "../../controller/crds/all-crds.ts";
import { SCHEMA_ANNOTATION } from "../../controller/crds/definition.ts";
import { ensureCrds } from "../../controller/crds/ensure-crds.ts";
import { ROOT, versionedFiles } from "../../deploy/manifest-files.ts";

const read = (file: string) => fs.readFileSync(path.join(ROOT, file), "utf8");

describe("the version of package.json", () => {
  it("is in every file that repeats it; otherwise run npm run manifests", () => {
    for (const [file, text] of versionedFiles()) assert.ok(read(file) === text && text.includes(VERSION), file);
    assert.equal(JSON.parse(read("package-lock.json")).version, VERSION);
  });

  it("has a section in CHANGELOG.md", () => {
    assert.ok(read("CHANGELOG.md").includes(`\n## ${VERSION} - `));
  });

  it("gives a number that grows with each release", () => {
    const versions = ["0.2.0", "0.2.1", "0.3.0-rc.1", "0.10.0", "1.0.0"];
    assert.deepEqual(versions.map(versionNumber), [2000, 2001, 3000, 10_000, 1_000_000]);
  });

  for (const [revision, updates] of [
    [2, true],
    [versionNumber(VERSION) + 1, false],
  ] as const) {
    it(`${updates ? "updates" : "keeps"} CRDs of revision ${revision}`, () => {
      const annotations = { [SCHEMA_ANNOTATION]: `${revision}-abc` };
      const found = allCrds().map((crd) => ({ ...crd, metadata: { ...crd.metadata, annotations } }));
      assert.equal(ensureCrds(allCrds(), found).actions.length, updates ? found.length : 0);
    });
  }
});
