import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { summaryText } from "../../../cmd/output/summary.ts";
import type { ConvertOptions } from "../../../importer/index.ts";
import type { Report } from "../../../importer/processor/report.ts";
import { golden } from "../../support/golden.ts";

function summary(report: Partial<Report>, target = "disk.raw", options: ConvertOptions = {}): string {
  const whole: Report = {
    wrappers: [],
    format: "raw",
    virtualSize: 512,
    size: report.virtualSize ?? 512,
    firmware: "unknown",
    notes: [],
    bytesRead: 0,
    bytesWritten: 0,
    bytesZeroed: 512,
    spilledBytes: 0,
    resumes: 0,
    warnings: [],
    phases: [],
    digest: undefined,
    ...report,
  };
  const stages = {
    sourceWaitMs: 500,
    readMs: 1110,
    unwrapMs: 5550,
    decodeMs: 2220,
    zeroSearchMs: 3330,
    writeMs: 4440,
    flushMs: 6660,
  };
  const result = {
    ...whole,
    stages,
    source: "image.xz",
    target,
    seconds: report.seconds ?? 2.004,
  };
  return summaryText({ ...result, digest: "" }, 99 << 20, true, options);
}

describe("summaryText", () => {
  it("names the flag that limited the speed", () => {
    const limitRate = 5e6;
    for (const [options, bottleneck, flag] of [
      [{ limitRate }, "source", "--limit-rate"],
      [{ limitRate, limitWriteRate: limitRate }, "source", "-r"],
      [{ limitRate, limitWriteRate: limitRate }, "target", "-r"],
    ] as const) {
      const text = summary({ seconds: 4, bottleneck, limitRate }, "disk.raw", options);
      assert.equal(/limited by (\S+) to 5.0 MB/.exec(text)?.[1], flag);
    }
  });

  it("matches the golden summaries of a plain and of a spilled, resumed conversion", () => {
    const text = [
      summary({ format: "raw", phases: [{ phase: "Info", outcome: "random-access", seconds: 0.014 }] }),
      summary(
        {
          wrappers: ["xz", "tar"],
          format: "qcow2",
          virtualSize: 10 * 2 ** 30,
          bytesRead: 1_234_567_890,
          bytesWritten: 3 * 2 ** 30,
          bytesZeroed: 7 * 2 ** 30,
          spilledBytes: 30 * 2 ** 20,
          resumes: 3,
          seconds: 3.004,
          bottleneck: "cpu",
          cpuUse: { stage: "unwrap", codec: "xz", cores: "all" },
          warnings: [{ code: "QCOW2_DIRTY", message: "the image was not closed properly" }],
          phases: [
            { phase: "Info", outcome: "stream", seconds: 0.2 },
            { phase: "Transfer", outcome: "spilled", seconds: 2 },
            { phase: "Complete", outcome: undefined, seconds: 0.8 },
          ],
        },
        "null:",
      ),
    ].join("\n");
    assert.equal(
      text,
      golden("cmd/summary.txt", () => text),
    );
  });
});
