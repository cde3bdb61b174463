import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RECIPES } from "../../bench/recipes.ts";
import { chooseRows, LONG_ROWS, SHORT_ROWS } from "../../bench/rows.ts";

const ROWS = [...SHORT_ROWS, ...LONG_ROWS];
const idsFor = (...names: string[]): string[] => chooseRows(names).map(({ id }) => id);

describe("the benchmark's rows", () => {
  it("have unique ids, and titles that are unique in their table", () => {
    assert.equal(new Set(ROWS.map(({ id }) => id)).size, ROWS.length);
    for (const rows of [SHORT_ROWS, LONG_ROWS]) assert.equal(new Set(rows.map(({ title }) => title)).size, rows.length);
  });

  it("use only images that the corpus can build", () => {
    assert.deepEqual(
      ROWS.filter(({ source }) => source !== undefined && !(source.image in RECIPES)),
      [],
    );
  });

  it("are chosen by a whole id, or else by a part", () => {
    assert.deepEqual(idsFor("clone"), ["clone"]);
    assert.deepEqual(idsFor("https", "https-zlib", "nbd"), ["https-plain", "https-zlib", "nbd"]);
    assert.deepEqual(chooseRows([""]), SHORT_ROWS);
    assert.deepEqual(
      chooseRows(["nbd"], LONG_ROWS).map(({ id }) => id),
      ["long-nbd"],
    );
    assert.throws(() => idsFor("nbd", "nothing"), /no row matches nothing/);
  });
});
