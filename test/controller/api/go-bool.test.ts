/**
 * The values of Go's strconv.ParseBool.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseGoBool } from "../../../controller/api/go-bool.ts";

describe("parseGoBool", () => {
  for (const [wanted, words] of [
    [true, ["1", "t", "T", "TRUE", "true", "True"]],
    [false, ["0", "f", "F", "FALSE", "false", "False"]],
    [undefined, [undefined, "", "yes", "tRUE", " true", "constructor"]],
  ] as const) {
    it(`returns ${wanted} for ${JSON.stringify(words)}`, () => {
      for (const word of words) assert.equal(parseGoBool(word), wanted, word);
    });
  }
});
