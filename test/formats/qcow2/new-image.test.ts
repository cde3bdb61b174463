import assert from "node:assert/strict";
import { it } from "node:test";
import { GIB } from "../../../formats/helpers/bytes.ts";
import { NewQcow2 } from "../../../formats/qcow2/new-image.ts";

it("counts the references to compressed clusters on both sides of the clusters that are counted at once", () => {
  const file = new NewQcow2({ version: 3, clusterSize: 4096, compression: "zlib" });
  const blocks = [-200, -100, 100, 200].map((at) => ({ hostOffset: 8 * GIB + at, length: at === -100 ? 200 : 100 }));
  const image = { size: GIB, start: file.dataStart(GIB), end: 9 * GIB, tables: [], blocks: () => blocks };
  const parts = Array.from(file.structures(image), ([offset, bytes]) => [offset, Buffer.from(bytes)] as const);
  const [, table] = parts.find(([offset]) => offset === image.end);
  const refcounts = Buffer.concat(
    parts.filter(([offset]) => offset >= table.readBigUInt64BE(0)).map(([, bytes]) => bytes),
  );
  const refcountAt = (hostOffset) => refcounts.readUInt16BE((2 * hostOffset) / 4096);
  assert.deepEqual([0, 8 * GIB - 4096, 8 * GIB, 8 * GIB + 4096].map(refcountAt), [1, 2, 3, 1]);
});
