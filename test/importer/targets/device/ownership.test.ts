import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { openTarget } from "../../../../importer/targets/open-target.ts";
import { assertSame } from "../../../suites/target.ts";
import { withLoopDevice } from "../../../support/system/loop-device.ts";
import { requireLoopDevices } from "../../../support/tools.ts";

const MIB = 1024 * 1024;
const FINISHED = Buffer.alloc(4 * MIB, "f");
const PAGE = Buffer.alloc(4096, 1);
const begin = (target) => target.begin(FINISHED.length);

describe("a run whose device another node has filled meanwhile", { skip: requireLoopDevices() }, () => {
  it("has flushed its writes once when it stalled, so that none arrives late", (t) =>
    withLoopDevice({ size: FINISHED.length }, async (device, backing) => {
      t.mock.timers.enable({ apis: ["Date", "setInterval"], now: 1 });
      const { mock } = t.mock.method(fs, "fdatasync", (fd, done) => done(fs.fdatasyncSync(fd)));
      const target = openTarget(device);
      await begin(target);
      await target.writer.write(PAGE, MIB);
      await target.flush();
      t.mock.timers.tick(5000);
      for (const pauseMs of [200, 200, 200, 200, 200, 5000]) {
        await target.writer.write(PAGE, MIB);
        t.mock.timers.tick(pauseMs);
      }
      fs.writeFileSync(backing, FINISHED, { flag: "r+" });
      await setImmediate();
      target.abort();
      assert.equal(mock.callCount(), 1);
      assertSame(fs.readFileSync(device), FINISHED);
    }));

  for (const [what, before, stallMs, after, direct = false] of [
    ["begin", () => undefined, 0, begin],
    ["extend a stream", (target) => target.begin(undefined), 0, (target) => target.reach(MIB)],
    ["commit", begin, 0, (target) => target.commit()],
    ["write after a stall", begin, 1000, (target) => target.writer.write(PAGE, MIB)],
    ["zero after a stall", begin, 1000, (target) => target.zeros.ahead([MIB, 4 * MIB])],
    [
      "submit queued writes",
      async (target) => [await begin(target), await target.writer.write(PAGE, MIB)],
      1000,
      (target) => target.flush(),
      true,
    ],
  ] as const) {
    it(`does not ${what}, and erases nothing`, (t) =>
      withLoopDevice({ size: FINISHED.length }, async (device, backing) => {
        t.mock.timers.enable({ apis: ["Date"], now: 1 });
        const target = openTarget(device, { direct });
        try {
          await before(target);
          // Like another node's writes, this one bypasses the device's lock and page cache.
          fs.writeFileSync(backing, FINISHED, { flag: "r+" });
          t.mock.timers.tick(stallMs);
          await assert.rejects(async () => await after(target), { code: "TARGET_BUSY" });
        } finally {
          target.abort();
        }
        assertSame(fs.readFileSync(backing), FINISHED);
      }));
  }
});
