import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { requireLoopDevices, requireMounts } from "../tools.ts";
import { withLoopDevice, withTmpfs } from "./loop-device.ts";

describe("withLoopDevice", { skip: requireLoopDevices() }, () => {
  it("fills each device with different bytes, which cannot form a short signature by chance", async () => {
    const read = () => withLoopDevice({ size: 2 ** 21 }, (device) => fs.readFileSync(device));
    const bytes = await read();
    assert.equal(bytes.equals(await read()), false);
    // JMicron RAID, HFS+, a boot sector, a Sun disk label, Minix and ext.
    for (const magic of ["JM", "H+", "\x55\xaa", "\xda\xbe", "\x7f\x13", "\x8f\x13", "\x53\xef"]) {
      assert.equal(bytes.indexOf(magic, 0, "latin1"), -1);
    }
  });
});

describe("withTmpfs, when the test leaves a file open", { skip: requireMounts(), concurrency: true }, () => {
  for (const [title, body, expected] of [
    ["rejects with the test's own error and unmounts", () => assert.fail("the real cause"), /the real cause/],
    ["fails an otherwise passing test and unmounts", () => undefined, /umount: .*busy/],
  ] as const) {
    it(title, async (context) => {
      let mountPoint = "";
      const run = withTmpfs(2 ** 20, (folder) => {
        mountPoint = folder;
        const fd = fs.openSync(path.join(folder, "open"), "w");
        context.after(() => fs.closeSync(fd));
        body();
      });
      await assert.rejects(run, expected);
      assert.equal(fs.existsSync(mountPoint), false);
    });
  }
});
