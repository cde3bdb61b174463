import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Warning } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { readHeader } from "../../../formats/vhdx/header.ts";
import * as build from "../../support/builders/vhdx.ts";

const MIB = 1024 * 1024;

/** Reads the header of a built file after `change`. With `seal` the checksums are recomputed. */
function read(change: (file: Buffer) => void, seal = true) {
  const file = build.buildVhdx({ disk: new Uint8Array(512) });
  change(file);
  if (seal) build.sealVhdx(file);
  const warnings: Warning[] = [];
  return { ...readHeader(file, warnings), codes: warnings.map((w) => w.code) };
}

function fails(code: string, message: RegExp): (error: unknown) => boolean {
  return (error) => error instanceof FormatError && error.code === code && message.test(error.message);
}

describe("vhdx header", () => {
  it("uses the valid header with the greater sequence number, also above 2^53", () => {
    for (const [first, second, expected] of [
      [1n, 2n, 20],
      [3n, 2n, 10],
      [2n ** 63n, 2n ** 63n + 1n, 20],
    ] as const) {
      const header = read((file) => {
        file.writeBigUInt64LE(first, build.HEADER_1 + 8);
        file.writeBigUInt64LE(second, build.HEADER_2 + 8);
        file.writeUInt32LE(10 * MIB, build.HEADER_1 + 68);
        file.writeUInt32LE(20 * MIB, build.HEADER_2 + 68);
      });
      assert.equal(header.logLength, expected * MIB);
      assert.deepEqual(header.codes, []);
    }
  });

  for (const [name, header, other] of [
    ["first", build.HEADER_1, build.HEADER_2],
    ["second", build.HEADER_2, build.HEADER_1],
  ] as const) {
    it(`falls back to the other header if the ${name} is corrupt, with a warning`, () => {
      for (const at of [0, 4, 100, 4095]) {
        const { logLength, codes } = read((file) => {
          file.writeUInt32LE(7 * MIB, other + 68);
          build.sealVhdx(file);
          file[header + at] = 0xee;
        }, false);
        assert.equal(logLength, 7 * MIB);
        assert.deepEqual(codes, ["VHDX_HEADER_DAMAGED"]);
      }
    });
  }

  it("rejects a file with both headers corrupt", () => {
    const damage = (file: Buffer) => file.fill(1, build.HEADER_1 + 200, build.HEADER_2 + 200);
    assert.throws(() => read(damage, false), fails("FORMAT_CORRUPT", /neither of the two VHDX headers/));
  });

  it("rejects equal sequence numbers unless the headers are equal", () => {
    const equal = (file: Buffer) => file.writeBigUInt64LE(1n, build.HEADER_2 + 8);
    assert.deepEqual(read(equal).codes, []);
    const differing = (file: Buffer) => {
      equal(file);
      file[build.HEADER_2 + 20] = 1;
    };
    assert.throws(() => read(differing), fails("FORMAT_CORRUPT", /differ but have the same sequence number 1/));
  });

  it("rejects an unsupported file or log version", () => {
    const version = (file: Buffer) => file.writeUInt16LE(2, build.HEADER_2 + 66);
    assert.throws(() => read(version), fails("FORMAT_UNSUPPORTED", /VHDX version 2 is not supported/));
    const logVersion = (file: Buffer) => file.writeUInt16LE(1, build.HEADER_2 + 64);
    assert.throws(() => read(logVersion), fails("FORMAT_UNSUPPORTED", /VHDX log version 1 is not supported/));
  });

  it("rejects a log that is not aligned or inside the header section", () => {
    for (const [at, value] of [
      [68, MIB + 4096],
      [72, MIB + 4096],
      [72, 0],
    ] as const) {
      const change = (file: Buffer) => file.writeUInt32LE(value, build.HEADER_2 + at);
      assert.throws(() => read(change), fails("FORMAT_INVALID", /the log at .* is not aligned to 1 MiB or overlaps/));
    }
  });

  it("reports a log only if it has a GUID and a length", () => {
    assert.equal(read(() => undefined).logGuid, undefined);
    const guid = (file: Buffer) => file.writeUInt8(1, build.HEADER_2 + 63);
    assert.equal(read(guid).logGuid?.[15], 1);
    const noLength = (file: Buffer) => {
      guid(file);
      file.writeUInt32LE(0, build.HEADER_2 + 68);
    };
    assert.equal(read(noLength).logGuid, undefined);
  });
});
