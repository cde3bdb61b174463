/**
 * The worst order for a stream: small clusters, shuffled, with the L2 tables after all of them.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { pipeline } from "node:stream/promises";
import { it } from "node:test";
import { promisify } from "node:util";
import { ROOT } from "../support/process/run-decant.ts";
import { memoryFolder, withTemporaryFolder } from "../support/system/temporary-folder.ts";

const CLUSTER = 4096;
const CLUSTERS = 400_000;
const TABLES = Math.ceil(CLUSTERS / 512);
const FIRST_DATA = 3;

/** A permutation, since the factor is coprime with the count. */
const placeOf = (cluster: number) => (cluster * 247_211) % CLUSTERS;

function* image(): Generator<Buffer> {
  const head = Buffer.alloc(FIRST_DATA * CLUSTER);
  head.write("QFI\xfb\0\0\0\x02", "latin1");
  for (const [at, value] of [
    [20, 12],
    [28, CLUSTERS * CLUSTER],
    [36, TABLES],
    [44, CLUSTER],
  ] as const)
    head.writeUInt32BE(value, at);
  for (let table = 0; table < TABLES; table++)
    head.writeUInt32BE((FIRST_DATA + CLUSTERS + table) * CLUSTER, CLUSTER + table * 8 + 4);
  yield head;
  for (let place = 0; place < CLUSTERS; place += 100) {
    const data = Buffer.alloc(100 * CLUSTER, 1);
    for (let index = 0; index < 100; index++) data.writeUInt32BE(place + index, index * CLUSTER);
    yield data;
  }
  const tables = Buffer.alloc(TABLES * CLUSTER);
  for (let cluster = 0; cluster < CLUSTERS; cluster++)
    tables.writeUInt32BE((FIRST_DATA + placeOf(cluster)) * CLUSTER, cluster * 8 + 4);
  yield tables;
}

it("spills 400,000 shuffled clusters from standard input and finishes within 150 MB", async (context) => {
  await withTemporaryFolder(
    async (folder) => {
      const target = path.join(folder, "disk.raw");
      const running = promisify(execFile)(path.join(ROOT, "bin/decant"), [
        "convert",
        "--json",
        "--threads=2",
        "-",
        target,
      ]);
      const [{ stdout }] = await Promise.all([running, pipeline(image(), running.child.stdin ?? assert.fail())]);
      const { spilled, maxRssBytes } = JSON.parse(stdout);
      context.diagnostic(`peak memory ${maxRssBytes}`);
      assert.ok(spilled && maxRssBytes < 150e6, stdout);
      await using disk = await fs.promises.open(target);
      const [actual, expected] = [Buffer.alloc(CLUSTER), Buffer.alloc(CLUSTER, 1)];
      for (let cluster = 0; cluster < CLUSTERS; cluster++) {
        fs.readSync(disk.fd, actual);
        expected.writeUInt32BE(placeOf(cluster));
        assert.ok(actual.equals(expected));
      }
    },
    memoryFolder(8 * 2 ** 30),
  );
});
