import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FormatError } from "../../../formats/errors.ts";
import { ScratchNeeded } from "../../../importer/engine/stream/spill-file.ts";
import { Interrupted, SourceError, TargetError, UsageError } from "../../../importer/errors.ts";
import { afterFailure } from "../../../importer/resume/after-failure.ts";

const source = (code, context) => new SourceError(`SOURCE_${code}`, "", { context });
const format = (code, context) => new FormatError(`FORMAT_${code}`, "", { context });
const target = (code, path) => new TargetError(`TARGET_${code}`, "", { context: { path } });

describe("afterFailure", () => {
  // The last column has the fates of a checkpoint, and of a new, a continued and an unused copy.
  for (const [what, error, facts, expected] of [
    ["an early interrupt", new Interrupted(), { hasBegun: false }, "keep keep keep keep"],
    ["an outage", source("UNAVAILABLE"), {}, "keep keep keep keep"],
    ["a sign-in page", source("CHANGED", { otherSize: true }), {}, "keep keep keep keep"],
    ["an ignored range", source("CHANGED", { rangeIgnored: true }), {}, "keep keep keep keep"],
    ["a changed file", source("CHANGED"), {}, "discard discard discard discard"],
    ["a change under a checksum", source("CHANGED"), { isVerified: true }, "discard keep keep keep"],
    ["a failed checksum", source("CHECKSUM"), { usesCheckpoint: false }, "keep discard restart keep"],
    ["corruption", format("CORRUPT"), { hasBegun: false }, "discard discard restart keep"],
    ["an invalid table", format("INVALID"), {}, "discard discard restart keep"],
    ["a wrong format", format("INVALID"), { hasBegun: false, usesCheckpoint: false }, "keep discard keep keep"],
    ["a second disk", format("UNSUPPORTED"), {}, "discard keep keep keep"],
    ["strict mode", format("INVALID", { warnings: [] }), {}, "keep keep keep keep"],
    ["a wrong option", new UsageError(""), { hasBegun: false }, "keep discard keep keep"],
    ["a small target", target("TOO_SMALL"), {}, "keep keep keep keep"],
    ["a busy target", target("BUSY"), {}, "keep keep keep keep"],
    ["a failed write", target("IO"), {}, "discard keep keep keep"],
    ["a full filesystem", target("NO_SPACE"), {}, "keep restart restart restart"],
    [
      "a worker's full volume",
      target("NO_SPACE"),
      { mayStayIfFull: false, costsSpace: false },
      "discard keep keep keep",
    ],
    ["a full pool", target("NO_SPACE", "sdb"), { device: "sdb" }, "keep keep keep keep"],
    ["a device's full spill file", target("NO_SPACE", "tmp"), { device: "sdb" }, "keep restart restart restart"],
    ["no scratch space", new ScratchNeeded(""), { usesCheckpoint: false }, "keep restart restart restart"],
    ["no scratch space for a device", new ScratchNeeded(""), { device: "sdb" }, "discard keep keep keep"],
    ["a bug", new Error("bug"), {}, "discard keep keep keep"],
  ] as const) {
    it(what, () => {
      const attempt = { hasBegun: true, usesCheckpoint: true, mayStayIfFull: true, ...facts };
      const fate = (origin) => afterFailure(error, { ...attempt, copy: { origin, costsSpace: true, ...facts } });
      assert.equal(
        `${fate().checkpoint} ${fate("new").copy} ${fate("continued").copy} ${fate("unused").copy}`,
        expected,
      );
    });
  }
});
