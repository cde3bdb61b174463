import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { deviceUse } from "../../../importer/system/device-use.ts";
import { openTarget } from "../../../importer/targets/open-target.ts";
import { ROOT } from "../../support/process/run-decant.ts";
import { addPartition, withExt4, withFolder, withLoopDevice } from "../../support/system/loop-device.ts";
import { requireLoopDevices, requireNamespaces, requireTools } from "../../support/tools.ts";

const MIB = 1024 * 1024;
const skip = requireLoopDevices() || requireTools("mount", "umount", "mke2fs");

describe("deviceUse", { skip }, () => {
  it("names the mount point, also if it contains a space", async () => {
    await withLoopDevice({ size: MIB }, (device) => assert.equal(deviceUse(fs.statSync(device).rdev), undefined));
    await withExt4(16 * MIB, async (mounted, device) => {
      assert.equal(deviceUse(fs.statSync(device).rdev)?.state, `mounted at ${mounted}`);
      execFileSync("umount", [mounted]);
      const blank = path.join(mounted, "a b\\c");
      fs.mkdirSync(blank);
      execFileSync("mount", [device, blank]);
      try {
        assert.equal(deviceUse(fs.statSync(device).rdev)?.state, `mounted at ${blank}`);
      } finally {
        execFileSync("umount", [blank]);
        execFileSync("mount", [device, mounted]);
      }
    });
  });

  it("finds a disk busy if one of its partitions is mounted", async () => {
    await withLoopDevice({ size: 32 * MIB }, async (disk) => {
      const partition = addPartition(disk, 1, MIB, 16 * MIB);
      execFileSync("mke2fs", ["-q", "-F", partition]);
      await withFolder((mounted) => {
        execFileSync("mount", [partition, mounted]);
        try {
          assert.throws(() => openTarget(disk), { code: "TARGET_BUSY", message: new RegExp(`mounted at ${mounted}$`) });
        } finally {
          execFileSync("umount", [mounted]);
        }
      });
    });
  });

  it("names the holders of a disk's partitions, and of a partition's disk", { skip: requireNamespaces() }, async () => {
    await withLoopDevice({ size: 32 * MIB }, (disk) => {
      const partition = addPartition(disk, 1, MIB, 16 * MIB);
      for (const [held, target] of [
        [partition, disk],
        [disk, partition],
      ]) {
        // This kernel may lack md, so its entry is imitated. The slow tier has real arrays.
        const holders = `/sys/class/block/${path.basename(held)}/holders`;
        const script = `mount -t tmpfs none ${holders} && mkdir ${holders}/md127 && exec "$@"`;
        const command = [path.join(ROOT, "bin/decant"), "convert", "blank:1Mi", target];
        const { stderr } = spawnSync("unshare", ["-m", "sh", "-c", script, "-", ...command], { encoding: "utf8" });
        assert.match(stderr, /is part of md127\. .*mdadm --stop.*\[TARGET_BUSY\]/);
      }
    });
  });

  it("reports a partition's own size and sector size, also from sysfs", async () => {
    await withLoopDevice({ size: 32 * MIB, sectorSize: 4096 }, (disk) => {
      const partition = addPartition(disk, 1, MIB, 16 * MIB);
      for (const kernelCalls of [true, false]) {
        const target = openTarget(partition, { kernelCalls });
        assert.deepEqual([target.capacity, target.sectorSize], [16 * MIB, 4096]);
        target.abort();
      }
    });
  });
});
