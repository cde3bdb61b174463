import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import { serveSample } from "../../../cmd/bench/sample-server.ts";

it("the sample's server answers whole and partial requests", async () => {
  const text = fs.readFileSync(import.meta.filename, "utf8");
  using server = await serveSample(import.meta.filename);
  const get = async (range) => {
    const response = await fetch(server.url, { headers: range && { range: `bytes=${range}` } });
    return [response.status, await response.text()];
  };
  assert.deepEqual(await get(), [200, text]);
  assert.deepEqual(await get("0-0"), [206, text[0]]);
  for (const range of ["7-", "7-99999"]) assert.deepEqual(await get(range), [206, text.slice(7)]);
  assert.deepEqual(await get("99999-"), [416, ""]);
});
