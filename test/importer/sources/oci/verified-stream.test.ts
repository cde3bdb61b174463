import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SourceError } from "../../../../importer/errors.ts";
import { parseContentDigest } from "../../../../importer/sources/oci/content-digest.ts";
import { VerifiedStream } from "../../../../importer/sources/oci/verified-stream.ts";
import { digestOf } from "../../../support/builders/container-image.ts";
import { readAll } from "../../../support/fakes/http-client.ts";

/** @param mode whether reads return synchronously */
function verified(text: string, expected: string, size: number, mode: "synchronous" | "asynchronous"): VerifiedStream {
  const bytes = Buffer.from(text);
  let at = 0;
  const read = (into: Uint8Array): number => {
    const count = bytes.copy(into, 0, at, at + 3);
    at += count;
    return count;
  };
  const stream = {
    read: (into: Uint8Array) => (mode === "asynchronous" ? Promise.resolve(read(into)) : read(into)),
    close: () => undefined,
  };
  const digest = parseContentDigest(digestOf(Buffer.from(expected)));
  assert.ok(digest !== undefined);
  return new VerifiedStream(stream, { digest, size, what: "the blob" });
}

async function fails(stream: VerifiedStream, code: string, message: RegExp): Promise<void> {
  await assert.rejects(readAll(stream), (error) => {
    return error instanceof SourceError && error.code === code && message.test(error.message);
  });
}

for (const mode of ["synchronous", "asynchronous"] as const) {
  describe(`VerifiedStream with ${mode} reads`, () => {
    it("passes matching content through, then returns EOF", async () => {
      const stream = verified("the content", "the content", 11, mode);
      assert.equal((await readAll(stream)).toString(), "the content");
      assert.equal(stream.position, 11);
      assert.equal(await stream.read(new Uint8Array(1)), 0);
    });

    it("fails at EOF for a wrong digest or a short stream", async () => {
      await fails(verified("the contents", "the content", 12, mode), "SOURCE_CHECKSUM", /has the digest/);
      await fails(verified("the conten!", "the content", 11, mode), "SOURCE_CHECKSUM", /has the digest/);
      await fails(verified("the", "the content", 11, mode), "SOURCE_TRUNCATED", /ended after 3 of 11 bytes/);
    });

    it("fails as soon as the stream exceeds the expected size", async () => {
      const stream = verified("x".repeat(1000), "the content", 11, mode);
      await fails(stream, "SOURCE_CHECKSUM", /larger than the 11 bytes/);
      assert.ok(stream.position <= 14);
    });
  });
}
