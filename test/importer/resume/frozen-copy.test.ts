import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FrozenCopy } from "../../../importer/resume/frozen-copy.ts";
import { noise } from "../../support/builders/noise.ts";

const MIB = 1024 * 1024;
const DISK = noise(0, 8 * MIB);

function open(saved, stored = DISK) {
  const disk = {
    size: DISK.length,
    identity: [],
    read: async ({ start, end }) => DISK.subarray(start, end),
    skip() {},
  };
  const target = { readAt: (into, offset) => stored.copy(into, 0, offset), zeros: { keep() {} } };
  return FrozenCopy.open(disk, target, { restore: () => saved, forget() {} });
}

describe("FrozenCopy", () => {
  const SAVED = { jobs: 4, plan: `${2 * MIB}` };

  it("writes nothing into the kept range", async () => {
    const copy = await open(SAVED);
    const pieces = [0, MIB - 5, 2 * MIB, 4 * MIB - 3, 4 * MIB].map((offset) => ({ offset, bytes: Buffer.alloc(10) }));
    assert.deepEqual(
      copy.withoutKept(pieces).map(({ offset, bytes }) => `${offset}+${bytes.length}`),
      ["0+10", `${MIB - 5}+5`, `${4 * MIB}+7`, `${4 * MIB}+10`],
    );
  });

  for (const [what, saved, stored] of [
    ["a sample differs", SAVED, Buffer.from(DISK).fill(0, 2 * MIB, 2 * MIB + 9)],
    ["the checkpoint has no sample", { jobs: 4, plan: "" }],
    ["a sample is no offset", { jobs: 4, plan: "1e99,x" }],
    ["the checkpoint reaches into the last MiB", { ...SAVED, jobs: 8 }],
  ] as const) {
    it(`keeps nothing if ${what}`, async () => assert.equal((await open(saved, stored)).keptBytes, 0));
  }
});
