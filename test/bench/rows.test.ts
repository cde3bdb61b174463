import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RECIPES } from "../../bench/recipes.ts";
import { chooseRows, ROWS } from "../../bench/rows.ts";

const idsFor = (...names: string[]): string[] => chooseRows(names).map(({ id }) => id);

describe("the benchmark's rows", () => {
  it("have unique ids and titles", () => {
    assert.equal(new Set(ROWS.flatMap(({ id, title }) => [id, title])).size, 2 * ROWS.length);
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
    assert.deepEqual(chooseRows([""]), ROWS);
    assert.throws(() => idsFor("nbd", "nothing"), /no row matches nothing/);
  });
});
