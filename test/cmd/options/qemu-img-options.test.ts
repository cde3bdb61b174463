import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as convert from "../../../cmd/convert.ts";
import * as inspect from "../../../cmd/inspect.ts";
import { fromQemuImg } from "../../../cmd/options/qemu-img-options.ts";
import { qemuImg } from "../../support/builders/qcow2.ts";
import { runCommand } from "../../support/process/command-io.ts";
import { withLoopDevice } from "../../support/system/loop-device.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireLoopDevices, requireTools } from "../../support/tools.ts";

const MIB = 1024 * 1024;

describe("qemu-img's options", () => {
  for (const [line, expected] of Object.entries({
    "-S 4k -t writeback -T none -W -m 16": {},
    "-O raw": { outputFormat: "raw" },
    "-S 0": { preallocate: "full" },
    "-t none": { direct: true },
    "-o preallocation=falloc": { preallocate: "falloc" },
    "-O qcow2 -o compat=1.1,cluster_size=64k -o preallocation=off": { outputFormat: "qcow2" },
  })) {
    it(`translates ${line}`, () => {
      const command = convert.define({ stdout: {} }).parse([...line.split(" "), "a", "b"], { from: "user" });
      const { outputFormat, preallocate, direct } = fromQemuImg(command.opts(), "b");
      assert.deepEqual(
        { outputFormat, preallocate, direct },
        { outputFormat: undefined, preallocate: "off", direct: false, ...expected },
      );
    });
  }

  it("write a device", { skip: requireLoopDevices() }, () =>
    withLoopDevice({ size: 3 * MIB }, async (device) => {
      const args = "-pn -W -m 8 -t none -T none -S 4k -O host_device --size +2Mi blank:1Mi".split(" ");
      assert.equal((await runCommand(convert, [...args, device])).status, 0);
      assert.ok(fs.readFileSync(device).equals(Buffer.alloc(3 * MIB)));
    }),
  );

  for (const format of ["qcow2", "vmdk"]) {
    it(`info gives the size of a ${format} overlay, and still refuses it`, { skip: requireTools("qemu-img") }, () =>
      withTemporaryFolder(async (folder) => {
        const [base, top] = ["base", "top"].map((name) => path.join(folder, name));
        qemuImg("create", "-f", format, base, "5M");
        qemuImg("create", "-f", format, "-b", base, "-F", format, top);
        const { status, stdout } = await runCommand(inspect, ["--output=json", top]);
        assert.deepEqual([status, JSON.parse(stdout)["virtual-size"]], [3, 5 * MIB]);
      }),
    );
  }
});
