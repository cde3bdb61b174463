import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { SourceError } from "../../../importer/errors.ts";
import { openLocalAccess, type LocalAccess } from "../../../importer/io/random-access.ts";
import { withStored } from "../../support/drivers/job-files.ts";
import { assertProperty } from "../../support/property.ts";
import { segmentsOf } from "../../support/builders/segments.ts";

const bytes = Buffer.from(Array.from({ length: 1000 }, (_, i) => (i * 7) % 251 || 1));

function read(file: LocalAccess, offset: number, length: number): Buffer {
  const into = Buffer.alloc(length, 0xee);
  const count = file.readAt(into, offset);
  assert.ok(
    into.subarray(count).every((byte) => byte === 0xee),
    "wrote no more than it answered",
  );
  return into.subarray(0, count);
}

describe("random access to a local file", () => {
  it("returns the requested bytes, fewer only at EOF", async () => {
    await withStored(bytes, (file) => {
      for (const [offset, length] of [
        [0, 1000],
        [17, 3],
        [990, 10],
        [990, 100],
        [1000, 5],
        [5000, 5],
        [3, 0],
      ] as const) {
        assert.ok(read(file, offset, length).equals(bytes.subarray(offset, offset + length)), `${length} at ${offset}`);
      }
    });
  });

  it("can be reopened from its cloned spec", async () => {
    await withStored(bytes, (file) => {
      assert.ok(read(openLocalAccess(structuredClone(file.spec)), 5, 50).equals(bytes.subarray(5, 55)));
    });
  });

  it("fails with SOURCE_CHANGED if the file shrank, and names the file in a read error", async () => {
    await withStored(bytes, ({ spec }) => {
      fs.ftruncateSync(spec.fd, 500);
      const file = openLocalAccess(spec);
      assert.throws(
        () => read(file, 400, 200),
        (error) => error instanceof SourceError && error.code === "SOURCE_CHANGED",
      );
      const gone = openLocalAccess({ fd: 1_000_000, name: "the image", size: 10 });
      assert.throws(
        () => read(gone, 3, 2),
        (error) =>
          error instanceof SourceError &&
          error.code === "SOURCE_UNAVAILABLE" &&
          error.message === "cannot read the image at 3",
      );
    });
  });
});

describe("random access to an archive member", () => {
  const segment = fc.record({ gap: fc.nat(20), length: fc.integer({ min: 1, max: 30 }), hostGap: fc.nat(20) });

  it("reads its segments, with zeros between them", async () => {
    await withStored(bytes, async ({ spec }) => {
      await assertProperty(
        fc.property(
          fc.array(segment, { maxLength: 12 }),
          fc.nat(10),
          fc.nat(400),
          fc.nat(200),
          (list, rest, offset, length) => {
            const segments: number[] = [];
            const expected: number[] = [];
            let host = 0;
            for (const each of list) {
              host += each.hostGap;
              for (let i = 0; i < each.gap; i++) expected.push(0);
              segments.push(expected.length, each.length, host);
              expected.push(...bytes.subarray(host, host + each.length));
              host += each.length;
            }
            for (let i = 0; i < rest; i++) expected.push(0);
            const member = openLocalAccess({ ...spec, size: expected.length, segments: segmentsOf(...segments) });
            assert.deepEqual([...read(member, offset, length)], expected.slice(offset, offset + length));
          },
        ),
        { seed: 2, numRuns: 300 },
      );
    });
  });

  it("fails with SOURCE_CHANGED if the archive shrank", async () => {
    await withStored(bytes, ({ spec }) => {
      const member = openLocalAccess({ ...spec, size: 100, segments: segmentsOf(0, 100, 950) });
      assert.throws(
        () => read(member, 0, 100),
        (error) => error instanceof SourceError && error.code === "SOURCE_CHANGED",
      );
    });
  });
});
