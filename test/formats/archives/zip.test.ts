import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { detectArchive } from "../../../formats/archives/registry.ts";
import { zip } from "../../../formats/archives/zip/zip.ts";
import { bytesStream } from "../../../formats/helpers/byte-stream.ts";
import { DEFAULT_DECODING } from "../../../formats/codecs/codec.ts";
import { requireTools } from "../../support/tools.ts";

/** An empty zip archive: nothing but the end record. */
const empty = Buffer.alloc(22);
empty.write("PK\x05\x06", "latin1");

/** Little-endian numbers of `width` bytes each. */
function numbers(width: number, ...values: number[]): Buffer {
  return Buffer.concat(values.map((value) => Buffer.from(BigUint64Array.of(BigInt(value)).buffer, 0, width)));
}

/** A zip with data descriptors (PKWARE APPNOTE 4.3). */
function deferredZip(
  members: { method: number; stored: Buffer; size: number; crc: number }[],
  signature: string,
  width: number,
): Buffer {
  const text = (bytes: string) => Buffer.from(bytes, "latin1");
  let [body, directory] = [Buffer.alloc(0), Buffer.alloc(0)];
  for (const [index, { method, stored, size, crc }] of members.entries()) {
    const [start, name] = [numbers(2, 20, 8, method, 0, 0), text(String(index))];
    const fields = [
      numbers(4, crc, stored.length, size),
      numbers(2, name.length, 0, 0, 0, 0),
      numbers(4, 0, body.length),
    ];
    directory = Buffer.concat([directory, text("PK\x01\x02"), numbers(2, 20), start, ...fields, name]);
    const header = [text("PK\x03\x04"), start, numbers(4, 0, 0, 0), numbers(2, name.length, 0), name];
    body = Buffer.concat([
      body,
      ...header,
      stored,
      text(signature),
      numbers(4, crc),
      numbers(width, stored.length, size),
    ]);
  }
  const end = [
    numbers(2, 0, 0, members.length, members.length),
    numbers(4, directory.length, body.length),
    numbers(2, 0),
  ];
  return Buffer.concat([body, directory, text("PK\x05\x06"), ...end]);
}

/** Reads every member to its end, which verifies its CRC. */
async function lengthsIn(archive: Buffer): Promise<number[]> {
  const context = {
    decoding: DEFAULT_DECODING,
    randomAccess: () => Promise.resolve(undefined),
    yieldTurn: () => Promise.resolve(),
  };
  const [lengths, into] = [[] as number[], Buffer.alloc(1 << 20)];
  for await (const entry of zip.entries(bytesStream(archive), context)) {
    const content = entry.open();
    let length = 0;
    for (let count; (count = await content.read(into)) > 0;) length += count;
    lengths.push(length);
    await content.close();
  }
  return lengths;
}

describe("zip", () => {
  it("detects an archive written by 7-Zip, but not a truncated header", { skip: requireTools("7zz") }, () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-zip-"));
    try {
      fs.writeFileSync(path.join(folder, "disk.img"), "disk");
      execFileSync("7zz", ["a", "-tzip", "a.zip", "disk.img"], { cwd: folder });
      const head = fs.readFileSync(path.join(folder, "a.zip"));
      assert.equal(detectArchive(head), zip);
      assert.equal(detectArchive(Buffer.concat([Buffer.from("PK\x07\x08", "latin1"), head])), zip);
      for (let length = 0; length < 30; length++) assert.equal(zip.probe(head.subarray(0, length)), false);
    } finally {
      fs.rmSync(folder, { recursive: true, force: true });
    }
  });

  for (const width of [4, 8]) {
    it(`reads members whose data descriptors have ${width}-byte sizes and no signature`, async () => {
      const contents = [randomBytes(300_000), Buffer.alloc(0), randomBytes(5)];
      const members = contents.map((bytes) => ({
        method: 0,
        stored: bytes,
        size: bytes.length,
        crc: zlib.crc32(bytes),
      }));
      assert.deepEqual(await lengthsIn(deferredZip(members, "", width)), [300_000, 0, 5]);
    });
  }

  it("reads a member above 4 GiB whose size is stored modulo 4 GiB, as macOS writes it", async () => {
    const zeros = Buffer.alloc(16 << 20);
    const block = zlib.deflateRawSync(zeros, { finishFlush: zlib.constants.Z_FULL_FLUSH });
    const stored = Buffer.concat([...Array.from({ length: 257 }, () => block), Buffer.of(3, 0)]);
    // Python: zlib.crc32(bytes(257 << 24))
    const member = { method: 8, stored, size: zeros.length, crc: 0x44af3ba2 };
    assert.deepEqual(await lengthsIn(deferredZip([member], "PK\x07\x08", 4)), [257 * zeros.length]);
  });

  it("rejects a data descriptor with the wrong size", async () => {
    const member = { method: 0, stored: Buffer.alloc(10), size: 9, crc: zlib.crc32(Buffer.alloc(10)) };
    await assert.rejects(lengthsIn(deferredZip([member], "PK\x07\x08", 4)), /wrong length/);
  });

  it("detects an empty archive", () => assert.equal(detectArchive(empty), zip));

  it("does not detect a disk that merely starts with a zip signature", () => {
    for (const magic of ["PK\x03\x04", "PK\x05\x06", "PK\x07\x08"]) {
      for (const fill of [0, 0x90, 0xff]) {
        const disk = Buffer.alloc(65_536, fill);
        disk.write(magic, "latin1");
        disk.set([0x55, 0xaa], 510);
        assert.equal(zip.probe(disk), magic === "PK\x05\x06" && fill === 0, `${magic} ${fill}`);
      }
    }
  });
});
