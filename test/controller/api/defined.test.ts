import assert from "node:assert/strict";
import { it } from "node:test";
import { defined } from "../../../controller/api/defined.ts";

it("defined drops only undefined fields", () => {
  const fields = { none: undefined, empty: "", zero: 0, no: false, text: "text", list: [undefined] };
  const { none: _, ...kept } = fields;
  assert.deepEqual(defined(fields), kept);
});
