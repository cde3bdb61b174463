import assert from "node:assert/strict";
import { it } from "node:test";
import { deflateRawSync } from "node:zlib";
import { sampleDisk } from "../../../cmd/bench/sample-disk.ts";
import { isZero, MIB } from "../../../formats/helpers/bytes.ts";

it("the sample disk is the same each time, half empty, and compresses like a system's files", () => {
  const [disk, again] = [1, 2].map(() => Buffer.concat([...sampleDisk(16 * MIB)]));
  assert.ok(disk.equals(again));
  assert.equal(disk.length, 32 * MIB);
  assert.ok(isZero(disk, 16 * MIB));
  const ratio = deflateRawSync(disk.subarray(0, 16 * MIB), { level: 1 }).length / (16 * MIB);
  assert.ok(ratio > 0.33 && ratio < 0.47, String(ratio));
});
