import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { parseList } from "../../../controller/kube/json-list.ts";
import { assertProperty } from "../../support/property.ts";

async function* chunksOf(text: string, size: number): AsyncGenerator<Uint8Array> {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

describe("parseList", () => {
  it("agrees with JSON.parse for any chunk size and string content", async () => {
    const text = fc.string({ unit: fc.constantFrom('"', "\\", "{", "}", "[", "]", ",", "é", "a") });
    const object = fc.dictionary(text, fc.oneof(text, fc.jsonValue()));
    await assertProperty(
      fc.property(fc.array(object), object, fc.integer({ min: 1, max: 50 }), async (items, metadata, size) => {
        const page = JSON.stringify({ kind: "List", items, metadata }, undefined, size % 2);
        const expected = JSON.parse(page);
        const found: unknown[] = [];
        const rest = await parseList(chunksOf(page, size), (item) => found.push(item));
        assert.deepEqual([found, rest], [expected.items, { ...expected, items: items.map(() => 0) }]);
      }),
    );
  });

  it("rejects a page that is cut short at any byte", async () => {
    const page = JSON.stringify({ metadata: {}, items: [{ a: "}]}" }, { b: [] }] });
    for (let length = 0; length < page.length; length++)
      await assert.rejects(
        parseList(chunksOf(page.slice(0, length), 5), () => undefined),
        SyntaxError,
      );
  });

  it("limits the size of each item and of the envelope, but not their sum", async () => {
    const parse = async (page: object) => await parseList(chunksOf(JSON.stringify(page), 7), () => undefined, 50);
    const [short, long] = [{ a: "x".repeat(40) }, { a: "x".repeat(50) }];
    assert.deepEqual(await parse({ items: [short, short, short] }), { items: [0, 0, 0] });
    await assert.rejects(parse({ items: [long] }), /exceeds 50 bytes/);
    await assert.rejects(parse({ items: [], metadata: long }), /exceeds 50 bytes/);
  });
});
