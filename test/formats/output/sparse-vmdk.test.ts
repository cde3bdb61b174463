import assert from "node:assert/strict";
import { it } from "node:test";
import { TIB } from "../../../formats/helpers/bytes.ts";
import { sparseVmdkOutput } from "../../../formats/output/sparse-vmdk.ts";

it("a sparse VMDK refuses to grow beyond what its tables can address", () => {
  const structures = sparseVmdkOutput.layout.open({}).structures({ size: 2 * TIB, end: 2 * TIB });
  assert.throws(() => [...structures], { code: "FORMAT_OUT_OF_BOUNDS" });
});
