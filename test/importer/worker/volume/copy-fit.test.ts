import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { TargetError } from "../../../../importer/errors.ts";
import { CopyFit } from "../../../../importer/worker/volume/copy-fit.ts";

const OWN = { kind: "filesystem", free: 900, total: 950, requested: 1000, overhead: 0.06 };

describe("CopyFit", () => {
  for (const [what, size, volume, cause, code] of [
    ["a disk that has filled its filesystem", 1000, OWN, "TARGET_NO_SPACE", "TARGET_TOO_SMALL"],
    ["a disk whose metadata took the last blocks", 899, OWN, "TARGET_NO_SPACE", "TARGET_TOO_SMALL"],
    ["a full pool under a filesystem with room", 500, OWN, "TARGET_NO_SPACE", "TARGET_NO_SPACE"],
    ["a full shared filesystem", 1000, { ...OWN, free: 1000, total: 9000 }, "TARGET_NO_SPACE", "TARGET_NO_SPACE"],
    ["a full pool under a device", 1000, { kind: "block", capacity: 1000 }, "TARGET_NO_SPACE", "TARGET_NO_SPACE"],
    ["another error", 1000, OWN, "TARGET_IO", "TARGET_IO"],
  ] as const)
    it(`reports ${what} as ${code}`, () => {
      const fit = new CopyFit();
      fit.require(size, volume);
      assert.throws(() => fit.explain(new TargetError(cause, "cannot write")), { code });
    });
});
