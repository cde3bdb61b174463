import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import { loadKernel } from "../../../../importer/system/kernel.ts";
import { isBlank } from "../../../../importer/targets/device/partial-mark.ts";
import { openTarget } from "../../../../importer/targets/open-target.ts";
import { assertSame } from "../../../suites/target.ts";
import { withLoopDevice, withTmpfs } from "../../../support/system/loop-device.ts";
import { requireLoopDevices } from "../../../support/tools.ts";

const MIB = 1024 * 1024;

describe("direct writes", { skip: requireLoopDevices() }, () => {
  it("are submitted 16 at a time before one is waited for", async (t) => {
    await withLoopDevice({ size: 16 * MIB, fill: "zeros" }, async (device) => {
      const [target, disk] = [openTarget(device, { direct: true }), randomBytes(16 * MIB)];
      await target.begin(disk.length);
      await target.zeros.sync();
      const { mock } = t.mock.method(loadKernel(), "syscall");
      await target.writer.write(disk, 0);
      const numbers = mock.calls.map((call) => call.arguments[0]);
      await target.flush();
      target.commit();
      assert.equal(
        numbers.findIndex((number) => number !== numbers[0]),
        16,
      );
      assertSame(fs.readFileSync(device), disk);
    });
  });

  it("merge adjacent clusters, also of several interleaved runs", async (t) => {
    await withLoopDevice({ size: 7 * MIB }, async (device) => {
      const [target, disk] = [openTarget(device, { direct: true }), randomBytes(7 * MIB)];
      await target.begin(disk.length);
      await target.writer.write(disk.subarray(0, MIB), 0);
      const { mock } = t.mock.method(loadKernel(), "syscall");
      for (let at = MIB; at < 3 * MIB; at += MIB / 16)
        for (const offset of [at, at + 2 * MIB, at + 4 * MIB])
          await target.writer.write(disk.subarray(offset, offset + MIB / 16), offset);
      const requests = mock.callCount();
      await target.flush();
      target.commit();
      assert.equal(requests, 12);
      assertSame(fs.readFileSync(device), disk);
    });
  });

  for (const isRefused of [false, true]) {
    it(`reach the device in any order and length${isRefused ? ", even if the kernel refuses them" : ""}`, async (t) => {
      await withLoopDevice({ size: 8 * MIB }, async (device) => {
        const [target, disk, piece] = [openTarget(device, { direct: true }), randomBytes(8 * MIB), 83_456];
        await target.begin(disk.length);
        await target.zeros.sync();
        if (isRefused) t.mock.method(loadKernel(), "syscall", () => "EAGAIN");
        for (let index = 0; index < 101; index++) {
          const offset = ((index * 37) % 101) * piece;
          await target.writer.write(disk.subarray(offset, offset + piece), offset);
        }
        await target.flush();
        target.commit();
        assertSame(fs.readFileSync(device), disk);
      });
    });
  }

  it("go one at a time where the kernel refuses asynchronous I/O", async (t) => {
    t.mock.method(loadKernel(), "syscall", () => "EPERM");
    await withLoopDevice({ size: 4 * MIB }, async (device) => {
      const [target, disk] = [openTarget(device, { direct: true }), randomBytes(4 * MIB)];
      await target.begin(disk.length);
      await target.writer.write(disk, 0);
      await target.flush();
      target.commit();
      assertSame(fs.readFileSync(device), disk);
    });
  });

  it("fail the flush if one of them fails after it was submitted", async () => {
    await withTmpfs(3 * MIB, async (folder) => {
      await withLoopDevice({ size: 16 * MIB, fill: "zeros", folder }, async (device) => {
        const target = openTarget(device, { direct: true });
        await target.begin(16 * MIB);
        // This write gives the leftover record its page, while there is still room.
        await target.writer.write(randomBytes(2 * MIB), 0);
        await target.flush();
        await target.writer.write(randomBytes(4 * MIB), 2 * MIB);
        await assert.rejects(target.flush(), { code: /^TARGET_(IO|NO_SPACE)$/ });
        target.abort();
        assert.ok(isBlank(fs.readFileSync(device).subarray(0, MIB)));
      });
    });
  });
});
