import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diskOutlet } from "../../../importer/engine/disk-outlet.ts";
import { openJobPool, withJobFiles } from "../../support/drivers/job-files.ts";
import { recordingTarget } from "../../support/fakes/recording-target.ts";

describe("diskOutlet", () => {
  it("writes inline data, and merges zero ranges from extents and jobs", async () => {
    const target = recordingTarget({ size: 4096 });
    const { zeros } = target;
    await withJobFiles(new Uint8Array(0), {}, async ({ spec }) => {
      const pool = openJobPool(spec, 1, {}, target.writer.put);
      const outlet = diskOutlet(target, pool);
      outlet.inline(Buffer.from("log"), 1000);
      outlet.zero(512, 100);
      outlet.jobDone({ zeroRanges: Float64Array.of(2048, 512, 612, 388) });
      await pool.drain();
      assert.deepEqual(target.calls, [["write", 1000, 3]]);
      await zeros.finish();
      assert.deepEqual(target.calls.slice(1), [
        ["zero", 512, 488],
        ["zero", 2048, 512],
      ]);
      await pool.close();
    });
  });

  it("fails with TARGET_TOO_SMALL past the target's capacity", async () => {
    const target = { ...recordingTarget({ size: 4096 }), name: "a device", capacity: 4096 };
    await withJobFiles(new Uint8Array(0), {}, async ({ spec }) => {
      const pool = openJobPool(spec, 1);
      const outlet = diskOutlet(target, pool);
      outlet.checkFits(4096);
      assert.throws(() => outlet.checkFits(4097), {
        code: "TARGET_TOO_SMALL",
        message: /a device \(4096 bytes\)/,
      });
      await pool.close();
    });
  });
});
