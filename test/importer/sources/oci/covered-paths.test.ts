import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FormatError } from "../../../../formats/errors.ts";
import { concerns, CoveredPaths } from "../../../../importer/sources/oci/covered-paths.ts";

const all = (): boolean => true;

/** The paths covered by layers with these whiteouts. */
function after(...layers: (readonly string[])[]): CoveredPaths {
  const covered = new CoveredPaths();
  for (const whiteouts of layers) {
    for (const whiteout of whiteouts) assert.ok(covered.takeWhiteout(whiteout, all), whiteout);
    covered.endLayer();
  }
  return covered;
}

function hidden(covered: CoveredPaths, ...paths: string[]): boolean[] {
  return paths.map((path) => covered.hides(path, false));
}

describe("CoveredPaths", () => {
  it("hides a whited-out path and everything under it", () => {
    const covered = after(["disk/.wh.a", ".wh.etc"]);
    assert.deepEqual(hidden(covered, "disk/a", "disk/a/b", "disk/b", "etc", "etc/x/y"), [
      true,
      true,
      false,
      true,
      true,
    ]);
  });

  it("hides the content of an opaque directory, but not the directory", () => {
    const covered = after(["disk/.wh..wh..opq"]);
    assert.deepEqual(hidden(covered, "disk/a", "disk/a/b", "other"), [true, true, false]);
    assert.equal(covered.hides("disk", true), false);
    assert.deepEqual(hidden(after([".wh..wh..opq"]), "disk/a"), [true]);
  });

  it("applies a whiteout only to lower layers", () => {
    const covered = new CoveredPaths();
    covered.takeWhiteout("disk/.wh.a", all);
    assert.equal(covered.hides("disk/a", false), false);
    covered.endLayer();
    assert.equal(covered.hides("disk/a", false), true);
  });

  it("merges a directory with a lower directory, but lets a file hide everything under its path", () => {
    const covered = new CoveredPaths();
    covered.addFolder("disk");
    covered.replace("images");
    covered.endLayer();
    assert.deepEqual([covered.hides("disk", true), covered.hides("disk", false)], [false, true]);
    assert.deepEqual(hidden(covered, "disk/a", "images", "images/a"), [false, true, true]);
  });

  it("keeps a whiteout in effect when the directory is recreated", () => {
    const covered = after([".wh.disk"], []);
    covered.addFolder("disk");
    covered.endLayer();
    assert.deepEqual(hidden(covered, "disk/a"), [true]);
    const remade = new CoveredPaths();
    remade.takeWhiteout(".wh.disk", all);
    remade.addFolder("disk");
    remade.endLayer();
    assert.deepEqual([remade.hides("disk", true), remade.hides("disk/a", false)], [false, true]);
  });

  it("ignores AUFS metadata and whiteouts of irrelevant paths", () => {
    const covered = after(["disk/.wh..wh.plnk"]);
    assert.deepEqual(hidden(covered, "disk/.wh.plnk", "disk/plnk"), [false, false]);
    assert.equal(covered.takeWhiteout("disk/a", all), false);
    assert.equal(
      covered.takeWhiteout("etc/.wh.a", () => false),
      true,
    );
    covered.endLayer();
    assert.deepEqual(hidden(covered, "etc/a"), [false]);
  });

  it("fails if the recorded paths exceed the size limit", () => {
    const covered = new CoveredPaths();
    const name = "n".repeat(1024 * 1024);
    assert.throws(
      () => ["a", "b", "c", "d", "e"].forEach((letter) => covered.replace(letter + name)),
      (error) => error instanceof FormatError && error.code === "FORMAT_OUT_OF_BOUNDS",
    );
  });
});

describe("concerns", () => {
  it("is true for the wanted path, its ancestors and, for a directory, its content", () => {
    const file = ["a", "a/b", "a/b/c", "a/x", "a/b/c/d"].map((path) => concerns(path, "a/b/c", false));
    assert.deepEqual(file, [true, true, true, false, false]);
    assert.deepEqual([concerns("disk/a", "disk", true), concerns("diskette/a", "disk", true)], [true, false]);
  });
});
