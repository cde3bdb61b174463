import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { bytesStream, readFully } from "../../../formats/helpers/byte-stream.ts";
import { SourceError } from "../../../importer/errors.ts";
import { SparseDecoder, encodeSparse, errorFrame, type SparseChunk } from "../../../importer/io/sparse-stream.ts";
import { noise } from "../../support/builders/noise.ts";
import { assertProperty } from "../../support/property.ts";

const MIB = 1024 * 1024;

async function encode(chunks: readonly SparseChunk[]): Promise<Buffer> {
  return Buffer.concat((await Array.fromAsync(encodeSparse(chunks))).flat());
}

async function decode(wire: Uint8Array): Promise<Buffer> {
  const into = Buffer.alloc(256 * 1024, 1);
  return into.subarray(0, await readFully(new SparseDecoder(bytesStream(wire)), into));
}

describe("the sparse encoding", () => {
  it("round-trips any mix of data, zeros and holes", async () => {
    const length = fc.integer({ min: 0, max: 20_000 });
    const chunk = fc.oneof(
      length,
      length.map((count) => Buffer.alloc(count)),
      length.map((count) => noise(count, count)),
    );
    const roundTrip = async (chunks: SparseChunk[]): Promise<void> => {
      const expected = Buffer.concat(chunks.map((one) => (typeof one === "number" ? Buffer.alloc(one) : one)));
      assert.ok((await decode(await encode(chunks))).equals(expected));
    };
    await assertProperty(fc.property(fc.array(chunk, { maxLength: 10 }), roundTrip));
  });

  it("encodes a hole and written zeros alike, and 1 TiB of them in 128 KiB", async () => {
    const data = noise(0, 4096);
    assert.deepEqual(await encode([data, 2 * MIB, data]), await encode([data, Buffer.alloc(MIB), MIB, data]));
    assert.equal((await encode([MIB * MIB])).length, 128 * 1024 + 24);
  });

  it("fails when truncated at any offset or with a bit flipped in any byte", async () => {
    const wire = await encode([noise(0, 10), 5000, noise(10, 10)]);
    for (let at = 0; at < wire.length; at++) {
      await assert.rejects(decode(wire.subarray(0, at)), { code: "SOURCE_TRUNCATED" });
      const changed = Buffer.from(wire);
      changed.writeUInt8(wire.readUInt8(at) ^ 1, at);
      const decoder = new SparseDecoder(bytesStream(changed));
      const drain = async (): Promise<void> => {
        while ((await decoder.readSparse(new Uint8Array(64), Infinity)) !== 0);
      };
      await assert.rejects(drain, SourceError, `byte ${at}`);
    }
  });

  it("delivers the sender's error to the decoder", async () => {
    await assert.rejects(decode(Buffer.concat(errorFrame("no such disk"))), /no such disk/);
  });
});
