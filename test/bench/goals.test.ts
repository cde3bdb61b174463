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

/** The result of inspecting a row's image. */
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

describe("the benchmark workloads", () => {
  it("each name a reference peer that can read the image", () => {
    for (const row of ROWS) {
      const { contenders } = choosePeers(subjectOf(row), "file", undefined, () => true);
      const names = [...contenders, ...contendersBeside(row, BESIDE)].map(({ name }) => name);
      assert.ok(names.includes(row.line), `${nameOf(row)}: ${row.line} is none of ${names.join(", ")}`);
      assert.equal(new Set(names).size, names.length, `${nameOf(row)}: a name twice`);
    }
  });

  it("use only images that the corpus can build", () => {
    const known = Object.keys({ ...DISKS, ...RECIPES });
    assert.deepEqual(
      ROWS.map(({ image }) => image).filter((image) => !known.includes(image)),
      [],
    );
  });

  it("have unique names", () => {
    assert.equal(new Set(ROWS.map(nameOf)).size, ROWS.length);
  });

  it("cover every source that needs no root in --quick too", () => {
    const places = new Set(chooseRows(ROWS, true, [""]).map(({ place }) => place));
    assert.deepEqual(places, new Set(PLACES.filter((place) => place !== "https 750m")));
  });
});

describe("chooseRows", () => {
  it("selects one row for an exact name that is also a prefix of others", () => {
    assert.deepEqual(chooseRows(ROWS, false, ["zlib.qcow2 https"]).map(nameOf), ["zlib.qcow2 https"]);
  });

  it("selects all rows, or the quick ones with --quick", () => {
    assert.deepEqual(chooseRows(ROWS, false, [""]), ROWS);
    assert.deepEqual(
      chooseRows(ROWS, true, [""]),
      ROWS.filter(({ isQuick }) => isQuick),
    );
  });

  it("selects rows by substring, quick or not", () => {
    assert.deepEqual(chooseRows(ROWS, true, ["zlib.qcow2 registry", "lz4"]).map(nameOf), [
      "zlib.qcow2 registry",
      "qcow2.lz4 local",
    ]);
    assert.deepEqual(chooseRows(ROWS, false, ["nothing"]), []);
  });
});

describe("memoryBound", () => {
  it("adds 12 MB per thread above two, and the decoder's window", () => {
    assert.equal(memoryBound({ window: 0 }, 1), 150e6);
    assert.equal(memoryBound({ window: 0 }, 2), 150e6);
    assert.equal(memoryBound({ window: 1000 }, 4), 174_001_000);
  });

  it("adds the blocks that each thread decodes", () => {
    assert.equal(memoryBound({ window: 0, perThread: 50e6 }, 2), 250e6);
  });
});
