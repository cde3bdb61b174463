import assert from "node:assert/strict";
import fs from "node:fs";
import { after, describe, it } from "node:test";
import { openBackgroundAccess } from "../../../importer/io/background-access.ts";
import { JoinedFiles } from "../../../importer/io/joined-files.ts";
import { FileSegments, openLocalAccess } from "../../../importer/io/random-access.ts";
import { segmentsOf } from "../../support/builders/segments.ts";

function openSynchronous(spec) {
  if (spec.parts === undefined) return openLocalAccess(spec);
  const joined = new JoinedFiles(spec, spec.parts);
  return spec.segments === undefined ? joined : new FileSegments(spec, joined, spec.segments);
}

describe("openBackgroundAccess", () => {
  const fd = fs.openSync(process.execPath, "r");
  // Reads of seven units or more go to the background.
  const UNIT = 10_000;
  after(() => fs.closeSync(fd));
  const parts = [0, 30, 60].map((start) => ({ fd, start: start * UNIT, size: 30 * UNIT }));
  const segments = segmentsOf(...[5, 20, 10, 40, 35, 45].map((count) => count * UNIT));

  it("reads the same bytes as a synchronous access, from a file, a member and joined files", async () => {
    for (const location of [{ fd }, { fd, segments }, { parts }, { parts, segments }]) {
      const spec = { name: "image", size: (location.segments ? 80 : 90) * UNIT, ...location };
      for (let offset = 0; offset < 100 * UNIT; offset += 7 * UNIT) {
        const [actual, expected] = [Buffer.alloc(40 * UNIT, 1), Buffer.alloc(40 * UNIT, 1)];
        const count = await openBackgroundAccess(spec).readAt(actual, offset);
        assert.deepEqual([count, actual], [openSynchronous(spec).readAt(expected, offset), expected]);
      }
    }
  });

  it("fails for a file that has become shorter or cannot be read", async () => {
    const read = (one) => openBackgroundAccess({ fd: one, name: "image", size: 2e9 }).readAt(Buffer.alloc(1e6), 1e9);
    await assert.rejects(read(fd), { code: "SOURCE_CHANGED" });
    const member = { fd, name: "image", size: 1e6, segments: segmentsOf(0, 9e5, 1e9, 9e5, 10, 2e9) };
    assert.throws(() => openBackgroundAccess(member).readAt(Buffer.alloc(1e6), 0), { code: "SOURCE_CHANGED" });
    await using folder = await fs.promises.open(import.meta.dirname);
    await assert.rejects(read(folder.fd), { code: "SOURCE_UNAVAILABLE" });
  });
});
