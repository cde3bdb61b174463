/**
 * How many requests an unwrapped remote image takes, and which of them it can do without.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { MIB } from "../../formats/helpers/bytes.ts";
import { convert } from "../../importer/index.ts";
import { agedQcow2 } from "../support/builders/aged-qcow2.ts";
import { dice } from "../support/builders/mutated-images.ts";
import { noise } from "../support/builders/noise.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

/** Part of every sector is zeros, so that it is stored compressed. */
const DISK = noise(0, 12 * MIB);
for (let at = 0; at < DISK.length; at += 512) DISK.fill(0, at, at + (at % 7) * 40 + 128);

/** @param allowed requests after which the link expires @returns the number of requests */
function assertImportsOnFirstGet(bytes, allowed = 2) {
  const fault = (number) => (number > allowed ? { status: 403 } : {});
  return withTemporaryFolder((folder) =>
    withServer({ bytes, etag: '"1"', fault }, async ({ origin, requests }) => {
      const target = path.join(folder, "disk.raw");
      const { phases } = await convert(`${origin}/disk`, target, { threads: 1, resume: true, env: isolatedEnv() });
      assert.ok(fs.readFileSync(target).equals(DISK));
      assert.ok(
        phases.some(({ phase }) => phase === "Convert"),
        "it could have been resumed",
      );
      assert.equal(requests.filter(({ headers }) => headers.range === undefined).length, 1);
      return requests.length;
    }),
  );
}

describe("the first GET brings the tables and the data of a qcow2", { skip: requireTools("qemu-img") }, () => {
  for (const [what, make] of Object.entries({
    "with small clusters": () => imageOf(DISK, "qcow2", ["-o", "cluster_size=1024"]),
    "with small compressed clusters": () => imageOf(DISK, "qcow2", ["-c", "-o", "cluster_size=1024"]),
  })) {
    it(what, async () => assert.equal(await assertImportsOnFirstGet(make()), 2));
  }

  it("that is fragmented, after its first tables were fetched", async () => {
    const bytes = agedQcow2(DISK, { clusterBits: 9, scattered: 27 }, dice(1));
    assert.ok((await assertImportsOnFirstGet(bytes, 10)) <= 10);
  });

  it("with few tables, of which a later one refers to a reused cluster", async () => {
    const bytes = agedQcow2(DISK, { clusterBits: 12, freedEvery: 600, reuses: true }, dice(1));
    await assertImportsOnFirstGet(bytes, 7);
  });

  it("with many freed clusters, once ranges are refused", async () => {
    const requests = await assertImportsOnFirstGet(agedQcow2(DISK, { clusterBits: 10, freedEvery: 10 }, dice(1)));
    assert.ok(requests > 2 && requests < 40, `${requests} requests`);
  });
});
