/** Tests shared by all source kinds. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { baseDisk } from "../support/builders/base-disk.ts";
import type { SourceFacts } from "../support/drivers/source-facts.ts";

export interface SourceCases {
  readonly skip?: false | string;
  /** Reads a source of this kind that serves `bytes`. */
  readonly facts: (bytes: Buffer) => Promise<SourceFacts>;
  /** True for a source without a known size or random access. */
  readonly passesOnce: boolean;
  /** True for a source on a server, which has no local path and offers random access only on demand. */
  readonly isRemote?: boolean;
  /** The source's size is always a multiple of this. */
  readonly unit?: number;
}

export function describeSource(kind: string, cases: SourceCases): void {
  describe(`source: ${kind}`, { skip: cases.skip ?? false }, () => {
    const unit = cases.unit ?? 1;
    for (const length of [0, 1, 4096, 65_536, 1_000_003].map((bytes) => Math.ceil(bytes / unit) * unit)) {
      if (unit > 1 && length === 0) continue;
      it(`reads all ${length} bytes, then returns EOF`, async () => {
        const bytes = length < 4096 ? Buffer.alloc(length, 7) : baseDisk(length);
        const facts = await cases.facts(bytes);
        const digest = createHash("sha256").update(bytes).digest("hex");
        assert.deepEqual([facts.length, facts.streamed, facts.afterEnd], [length, digest, 0]);
        assert.equal(facts.size, cases.passesOnce ? null : length);
        assert.equal(facts.atRandom, cases.passesOnce || cases.isRemote ? null : digest);
        // A local source needs its path, so that it can be compared with the target's.
        assert.ok(facts.path !== null || cases.passesOnce || cases.isRemote);
        assert.ok(facts.name.length > 0);
      });
    }
  });
}
