/**
 * Every sample image, streamed one byte at a time, must give the same disk or the same error as its file.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { KIB } from "../../formats/helpers/bytes.ts";
import { sampleBytes, samples } from "../support/builders/sample-images.ts";
import { runEngine } from "../support/drivers/run-engine.ts";
import { memoryFolder, withTemporaryFolder } from "../support/system/temporary-folder.ts";

/** The number of leading bytes that arrive singly; the rest come in odd-sized chunks. */
const SINGLE_BYTES = 48 * KIB;
const ODD_LENGTH = 8_191;

const pieces = (piece: number): number => (piece < SINGLE_BYTES ? 1 : ODD_LENGTH);

describe("a stream that delivers one byte at a time", () => {
  for (const sample of samples()) {
    for (const decoders of sample.wrappers.length > 0 ? (["auto", "portable"] as const) : (["auto"] as const)) {
      it(`gives the same result as the file: ${sample.name}, ${decoders} decoders`, async () => {
        await withTemporaryFolder(async (folder) => {
          const bytes = sampleBytes(sample.name);
          const file = await runEngine(bytes, "file", { folder, decoders });
          const stream = await runEngine(bytes, "stream", { folder, decoders, pieces });
          assert.notEqual(file.code, "INTERNAL", String(file.error));
          assert.equal(stream.code, file.code, String(stream.error ?? file.error));
          if (file.code !== undefined) return;
          assert.equal(digest(stream.disk), digest(file.disk));
          assert.equal(digest(file.disk), sample.contentSha256);
        }, memoryFolder());
      });
    }
  }
});

function digest(disk: Buffer | undefined): string | undefined {
  return disk === undefined ? undefined : createHash("sha256").update(disk).digest("hex");
}
