/**
 * The option `connections`.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { MIB } from "../../formats/helpers/bytes.ts";
import { readSharedOptions } from "../../importer/contract/shared-options.ts";
import { convert } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const DISK = noise(0, 12 * MIB);

describe("the option connections", { skip: requireTools("qemu-img") }, () => {
  for (const format of ["qcow2", "vhdx", "raw"]) {
    it(`reads a ${format} image with one request if it is 1`, () =>
      withTemporaryFolder((folder) =>
        withServer({ bytes: imageOf(DISK, format, []), etag: '"1"' }, async ({ origin, requests }) => {
          const options = { connections: 1, digest: true, env: isolatedEnv() };
          const { digest } = await convert(`${origin}/disk`, `${folder}/out`, options);
          assert.equal(digest, createHash("sha256").update(DISK).digest("hex"));
          assert.equal(requests.length, 1);
        }),
      ));
  }

  it("must be a positive integer", async () => {
    for (const connections of [0, 1.5, "4"])
      await assert.rejects(convert("blank:1Mi", "null:", { connections }), /"connections" must be a positive integer/);
  });

  it("is the worker's DECANT_CONNECTIONS", () => {
    assert.equal(readSharedOptions({ DECANT_CONNECTIONS: "4" }).connections, 4);
    assert.equal(readSharedOptions({ DECANT_CONNECTIONS: "0" }).connections, undefined);
  });
});
