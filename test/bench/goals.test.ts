import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { chooseRows, memoryBound, nameOf, PLACES, ROWS } from "../../bench/goals.ts";
import type { Row } from "../../bench/goals.ts";
import { contendersBeside } from "../../bench/limits.ts";
import { DISKS, RECIPES } from "../../bench/recipes.ts";
import { choosePeers } from "../../cmd/bench/peers.ts";
import type { Subject } from "../../cmd/bench/peers.ts";

const WRAPPERS: Readonly<Record<string, string>> = {
  gz: "gzip",
  zst: "zstd",
  xz: "xz",
  bz2: "bzip2",
  lzma: "lzma",
  lz4: "lz4",
  zip: "zip",
  "7z": "7z",
};

const BESIDE = { threads: 2, isDiskKept: true, withLimits: true };

/** What decant would find out about a row's image. */
function subjectOf({ image, place }: Row): Subject {
  const parts = image.split(".");
  const wrappers = parts.flatMap((part) => WRAPPERS[part] ?? []);
  const format = parts.find((part) => ["qcow2", "vmdk", "vhdx", "vdi"].includes(part)) ?? "raw";
  return {
    place: place === "local" ? "file" : place === "registry" ? place : "http",
    isLoopback: true,
    wrappers,
    format: image.endsWith(".vhd") ? "vpc" : format,
    virtualSize: 1,
  };
}

describe("ROWS", () => {
  it("compares each work with a line that can read it", () => {
    for (const row of ROWS) {
      const { contenders } = choosePeers(subjectOf(row), "file", undefined, () => true);
      const names = [...contenders, ...contendersBeside(row, BESIDE)].map(({ name }) => name);
      assert.ok(names.includes(row.line), `${nameOf(row)}: ${row.line} is none of ${names.join(", ")}`);
      assert.equal(new Set(names).size, names.length, `${nameOf(row)}: a name twice`);
    }
  });

  it("names files that the corpus has", () => {
    const known = Object.keys({ ...DISKS, ...RECIPES });
    assert.deepEqual(
      ROWS.map(({ image }) => image).filter((image) => !known.includes(image)),
      [],
    );
  });

  it("has no work twice", () => {
    assert.equal(new Set(ROWS.map(nameOf)).size, ROWS.length);
  });

  it("has every place that needs no root in the quick works, too", () => {
    const places = new Set(chooseRows(ROWS, true, [""]).map(({ place }) => place));
    assert.deepEqual(places, new Set(PLACES.filter((place) => place !== "https 750m")));
  });
});

describe("chooseRows", () => {
  it("takes a whole name for its row alone, though it is a part of another", () => {
    assert.deepEqual(chooseRows(ROWS, false, ["zlib.qcow2 https"]).map(nameOf), ["zlib.qcow2 https"]);
  });

  it("takes all, or those that are quick", () => {
    assert.deepEqual(chooseRows(ROWS, false, [""]), ROWS);
    assert.deepEqual(
      chooseRows(ROWS, true, [""]),
      ROWS.filter(({ isQuick }) => isQuick),
    );
  });

  it("takes what is named by a part, quick or not", () => {
    assert.deepEqual(chooseRows(ROWS, true, ["zlib.qcow2 registry", "lz4"]).map(nameOf), [
      "zlib.qcow2 registry",
      "qcow2.lz4 local",
    ]);
    assert.deepEqual(chooseRows(ROWS, false, ["nothing"]), []);
  });
});

describe("memoryBound", () => {
  it("grows with each thread above two, and by the window", () => {
    assert.equal(memoryBound({ window: 0 }, 1), 150e6);
    assert.equal(memoryBound({ window: 0 }, 2), 150e6);
    assert.equal(memoryBound({ window: 1000 }, 4), 174_001_000);
  });
});
