/**
 * Refusals and warnings that come up when a published image is written to a server's disk. Their advice is followed.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { ROOT } from "../support/process/run-decant.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireLoopDevices } from "../support/tools.ts";
import { DISK } from "./cases.ts";

/** Gives `use` a shell in a directory that has disk.img. */
async function withShell(use): Promise<void> {
  await withTemporaryFolder(async (cwd) => {
    fs.writeFileSync(path.join(cwd, "disk.img"), DISK);
    const env = { ...process.env, PATH: `${ROOT}/bin:${process.env.PATH}` };
    await use((line: string) => spawnSync("sh", ["-ec", line], { cwd, env, encoding: "utf8" }));
  });
}

const descriptor = (type: string, extent: string) =>
  `printf '%s\\n' '# Disk DescriptorFile' version=1 CID=1 'createType="${type}"' 'RW ${DISK.length / 512} ${extent}' > d.vmdk`;

describe("a VMDK of a physical disk", () => {
  for (const [type, device] of [
    ["fullDevice", "/dev/made-up"],
    ["partitionedDevice", "\\\\.\\PhysicalDrive1"],
  ]) {
    it(`of type ${type} advises converting the device`, async () => {
      await withShell((sh) => {
        for (const option of ["", "--follow"]) {
          const { stderr } = sh(`${descriptor(type, `FLAT "${device}" 0`)}; decant convert ${option} d.vmdk out`);
          assert.doesNotMatch(stderr, /--follow|qemu-img/);
          const [line] = /decant convert .* DEVICE NEW/.exec(stderr);
          assert.equal(sh(`${line.replace("DEVICE", "disk.img")}; cmp disk.img NEW; rm NEW`).status, 0);
        }
      });
    });
  }

  it("is still followed to a regular file", async () => {
    await withShell((sh) => {
      const line = `${descriptor("fullDevice", 'FLAT "disk.img" 0')}; decant convert --follow d.vmdk out; cmp disk.img out`;
      assert.equal(sh(line).status, 0);
    });
  });

  it("of another type is not advised to follow a device", async () => {
    await withShell((sh) => {
      const flat = sh(`${descriptor("monolithicFlat", 'FLAT "/dev/made-up" 0')}; decant convert --follow d.vmdk out`);
      assert.match(flat.stderr, /in \/dev\. .*qemu-img convert also reads devices/);
      const mapped = sh(`${descriptor("vmfsRawDeviceMap", 'VMFSRDM "d-rdm.vmdk"')}; decant convert d.vmdk out`);
      assert.match(mapped.stderr, /"d-rdm.vmdk"\. Clone the disk first: vmkfstools/);
    });
  });
});

it("Apple's LZ4 framing is refused", async () => {
  await withShell((sh) => {
    for (const magic of ["bv41", "bv4-"]) {
      const { status, stderr } = sh(`(printf ${magic}size; cat disk.img) > piece; decant convert piece out`);
      assert.equal(status, 3);
      assert.match(stderr, /LZ4 data in Apple's framing.*tart clone/);
    }
  });
});

it("a target's name gets the advice for its suffix", async () => {
  await withShell((sh) => {
    assert.match(sh("decant convert -q disk.img out.qcow2").stderr, /For a qcow2, use -O qcow2/);
    assert.match(sh("decant convert -q disk.img out.vmdk").stderr, /-O vmdk -o subformat=streamOptimized/);
    assert.match(sh("decant convert -q disk.img out.qcow2.gz").stderr, /compress/);
  });
});

describe("the line of --digest", () => {
  const check = (sh, args: string) => {
    const { status, stderr } = sh(`decant convert -q --digest disk.img ${args} > SUMS; sha256sum -c SUMS`);
    assert.equal(stderr.includes("[DIGEST_NOT_OF_TARGET]"), status !== 0, stderr);
    return stderr;
  };

  it("passes sha256sum -c for a raw file, and has a warning for a qcow2", async () => {
    await withShell((sh) => {
      assert.equal(check(sh, "out"), "");
      assert.match(check(sh, "-O qcow2 out.qcow2"), /not of the qcow2 file/);
    });
  });

  it("has a warning only if a device is larger than the disk", { skip: requireLoopDevices() }, async () => {
    await withLoopDevice({ size: 2 * DISK.length }, async (device) => {
      await withShell((sh) => {
        const [line] = /head -c \d+ DEVICE \| sha256sum/.exec(check(sh, device));
        assert.equal(sh(line.replace("DEVICE", device)).stdout.slice(0, 64), sh("head -c 64 SUMS").stdout);
        assert.equal(check(sh, `--force --size ${2 * DISK.length} ${device}`), "");
      });
    });
  });
});
