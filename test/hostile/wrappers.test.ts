/**
 * A wrapper that is truncated or damaged at any byte fails with a coded error. Damage to a field such as a timestamp
 * may pass, with the right disk.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { bytesStream } from "../../formats/helpers/byte-stream.ts";
import { DEFAULT_DECODING } from "../../formats/codecs/codec.ts";
import { FormatError } from "../../formats/errors.ts";
import { unwrapStream } from "../../importer/unwrap/unwrap.ts";
import { signedGzip } from "../inputs/cases.ts";
import { partitionedDisk, skip, inputBuilder } from "../inputs/input-builder.ts";
import { readAll } from "../support/drivers/decode.ts";
import { expectRefusal } from "../support/drivers/expect-conversion.ts";

const DISK = partitionedDisk(80 << 10, 16);
const make = inputBuilder(DISK);

async function contentOf(bytes: Buffer): Promise<Buffer | undefined> {
  try {
    const options = { ...DEFAULT_DECODING, format: undefined, member: undefined, archives: true };
    return await readAll((await unwrapStream(bytesStream(bytes), options)).stream ?? assert.fail());
  } catch (error) {
    if (error instanceof FormatError) return undefined;
    throw error;
  }
}

describe("a wrapper that is cut or has a flipped bit never gives wrong content", { skip }, () => {
  for (const line of [
    ...["bzip2 -1", "xz -0 -F lzma", "lz4 -B4"].map((tool) => `${tool} < disk.img > out`),
    "infozip -X disk.img",
    "cat disk.img | zip -q | cat > out",
    "zip7 -mm=Deflate64 disk.img",
    "sevenzip disk.img",
    "echo note > note; sevenzip disk.img note",
    "cp signed out",
  ]) {
    it(`built by: ${line}`, async () => {
      const intact = fs.readFileSync(make(line, { signed: signedGzip(DISK) }));
      assert.ok((await contentOf(intact))?.equals(DISK));
      for (let at = 0; at < intact.length; at++) {
        const cut = at === 0 ? undefined : await contentOf(intact.subarray(0, at));
        // Without its last blocks a signed gzip is still a whole gzip.
        assert.ok(cut === undefined || (line.includes("signed") && cut.equals(DISK)), `cut at ${at}`);
        const damaged = Buffer.from(intact).fill(intact.readUInt8(at) ^ (1 << (at % 8)), at, at + 1);
        assert.notEqual((await contentOf(damaged))?.equals(DISK), false, `damaged at ${at}`);
      }
      await expectRefusal(intact.subarray(0, -1), "FORMAT_CORRUPT", []);
    });
  }
});
