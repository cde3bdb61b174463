/** Zeros that a decoder reports by their length must pass every archive in that form. */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { DEFAULT_DECODING } from "../../../formats/codecs/codec.ts";
import { bytesStream, readSparse } from "../../../formats/helpers/byte-stream.ts";
import { isZero, MIB } from "../../../formats/helpers/bytes.ts";
import { unwrapStream } from "../../../importer/unwrap/unwrap.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

const disk = Buffer.concat([baseDisk(4 * MIB), Buffer.alloc(28 * MIB), Buffer.alloc(512, 1)]);

/** Checks the content too. */
async function reportedZeros(archive: Buffer, hasIndex: boolean): Promise<number> {
  const file = { size: archive.length, readAt: (into, offset) => archive.copy(into, 0, offset) };
  const options = { ...DEFAULT_DECODING, archives: true, member: "disk.raw", onLateManifest: assert.fail };
  const { stream } = await unwrapStream(bytesStream(archive), options, async () => (hasIndex ? file : undefined));
  const into = Buffer.alloc(MIB, 0xff);
  let [at, zeros] = [0, 0];
  for (let count; (count = await readSparse(stream, into)) !== 0;) {
    const expected = disk.subarray(at, (at += Math.abs(count)));
    assert.ok(count < 0 ? isZero(expected) : expected.equals(into.subarray(0, count)));
    zeros += Math.max(0, -count);
  }
  await stream.close();
  assert.equal(at, disk.length);
  return zeros;
}

describe("empty space in an archive", { skip: requireTools("tar", "zstd", "igzip", "zip", "7zz") }, () => {
  for (const command of [
    "tar -c a.txt disk.raw | zstd",
    "tar -c disk.raw a.txt | split -b 5000000 --filter zstd",
    "tar -c disk.raw | igzip -c",
    "fallocate -d disk.raw && tar -cS --hole-detection=raw disk.raw",
    "zip -q - a.txt disk.raw",
    "7zz a -bso0 -mx1 -m0=deflate a.7z a.txt disk.raw && cat a.7z",
  ]) {
    it(`is reported by its length: ${command}`, () =>
      withTemporaryFolder(async (cwd) => {
        fs.writeFileSync(`${cwd}/disk.raw`, disk);
        fs.writeFileSync(`${cwd}/a.txt`, "a note\n");
        const archive = execSync(command, { cwd, maxBuffer: 64 * MIB });
        for (const hasIndex of [false, true]) {
          const zeros = await reportedZeros(archive, hasIndex);
          assert.ok(zeros >= 24 * MIB, `only ${zeros} bytes`);
        }
      }));
  }
});
