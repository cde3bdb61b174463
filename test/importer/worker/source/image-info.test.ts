import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ImageLabels } from "../../../../importer/contract/labels.ts";
import { SourceError } from "../../../../importer/errors.ts";
import { readImageLabels } from "../../../../importer/worker/source/image-info.ts";
import { withClient } from "../../../support/fakes/http-client.ts";
import { withServer } from "../../../support/servers/misbehaving-server.ts";

/** The labels read from a server that sends `answer`, and the requested path. */
async function labelsOf(answer: string | Buffer, status?: number): Promise<ImageLabels & { readonly path: string }> {
  return await withServer(
    { bytes: Buffer.from(answer), fault: () => (status === undefined ? undefined : { status }) },
    async ({ origin, requests }) =>
      await withClient({}, async (client) => {
        const labels = await readImageLabels(`${origin}/folder/my%20disk.img?x=y`, client);
        return { ...labels, path: requests[0]?.path ?? "" };
      }),
  );
}

describe("readImageLabels", () => {
  it("requests /info from the disk's server and converts the environment to labels", async () => {
    const env = ["PATH=/bin", "INSTANCETYPE_KUBEVIRT_IO_DEFAULT_PREFERENCE=fedora", "KUBEVIRT_IO_TEST=x y"];
    assert.deepEqual(await labelsOf(JSON.stringify({ env })), {
      labels: { "instancetype.kubevirt.io/default-preference": "fedora" },
      refused: ["kubevirt.io/test"],
      path: "/info",
    });
  });

  it("returns no labels for a malformed response", async () => {
    const hostile = [
      "",
      "null",
      "[]",
      "7",
      `"env"`,
      "{",
      `{"env":null}`,
      `{"env":{"length":4}}`,
      `{"env":[null,7,{"x":1},["KUBEVIRT_IO_A=b"]]}`,
      `{"__proto__":{"env":["KUBEVIRT_IO_A=b"]}}`,
      "[".repeat(100_000),
      Buffer.of(0xff, 0xfe, 0x00),
    ];
    for (const answer of hostile) {
      const { labels, refused } = await labelsOf(answer);
      assert.deepEqual({ labels, refused }, { labels: {}, refused: [] }, String(answer).slice(0, 40));
    }
  });

  it("limits the response size and the number of variables", async () => {
    await assert.rejects(labelsOf(Buffer.alloc(5 * 1024 * 1024, "x")), SourceError);
    const env = [...Array.from({ length: 5000 }, () => "A=b"), "KUBEVIRT_IO_LATE=x"];
    assert.deepEqual((await labelsOf(JSON.stringify({ env }))).labels, {});
  });

  it("fails with SOURCE_NOT_FOUND on a 404", async () => {
    await assert.rejects(labelsOf("nothing", 404), { code: "SOURCE_NOT_FOUND" });
  });
});
