import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as compareCommand from "../../../cmd/compare.ts";
import * as convertCommand from "../../../cmd/convert.ts";
import * as mapCommand from "../../../cmd/map.ts";
import { LocalImage } from "../../../cmd/upload/local-image.ts";
import { convert, inspect, openMap } from "../../../importer/index.ts";
import { lockHolder, lockImage } from "../../../importer/system/image-locks.ts";
import { loadKernel, type Kernel } from "../../../importer/system/kernel.ts";
import { openTarget } from "../../../importer/targets/open-target.ts";
import { encodeVolume } from "../../../importer/worker/clone/send-volume.ts";
import { buildVhdx, writeLog } from "../../support/builders/vhdx.ts";
import { runCommand } from "../../support/process/command-io.ts";
import { isQemuLockedOut, whileQemuHolds } from "../../support/process/qemu-holder.ts";
import { withFolder, withLoopDevice } from "../../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../../support/tools.ts";

const skip = requireTools("qemu-img", "qemu-io");

async function withImage(body: (image: string, folder: string) => void | Promise<void>): Promise<void> {
  await withFolder(async (folder) => {
    const image = path.join(folder, "disk.img");
    execFileSync("qemu-img", ["create", "-qf", "qcow2", image, "1M"]);
    await body(image, folder);
  });
}

function withDescriptor<T>(file: string, body: (fd: number) => T): T {
  using stack = new DisposableStack();
  return body(stack.adopt(fs.openSync(file, "r"), fs.closeSync));
}

describe("lockImage", { skip }, () => {
  for (const [options, forReader] of [
    [["-f", "qcow2"], "qemu"],
    [["-f", "raw"], "qemu"],
    [["-r", "-f", "qcow2"], undefined],
    [["-r", "-f", "raw"], undefined],
  ] as const) {
    it(`detects the locks of qemu-io ${options.join(" ")}, with and without native calls`, async () => {
      await withImage(async (image) => {
        await whileQemuHolds([...options, image], () => {
          for (const kernel of [loadKernel(), undefined]) {
            assert.equal(
              withDescriptor(image, (fd) => lockImage(fd, "read", kernel)),
              forReader,
            );
            assert.equal(
              withDescriptor(image, (fd) => lockImage(fd, "write", kernel)),
              "qemu",
            );
          }
        });
      });
    });
  }

  it("distinguishes a whole-file lock from QEMU's byte locks", async () => {
    await withImage((image) => {
      const kernel: Kernel = {
        ...(loadKernel() ?? assert.fail()),
        lockOnByte: () => ({ first: 0, last: Infinity, isExclusive: true }),
      };
      assert.equal(
        withDescriptor(image, (fd) => lockHolder(fd, "read", kernel)),
        "writer",
      );
    });
  });

  it("finds no holder if the lock calls fail", () => {
    assert.equal(lockImage(-1, "write", loadKernel()), undefined);
  });
});

describe("a source that QEMU has open for writing", { skip }, () => {
  it("is refused by convert, map and compare, and read with a warning under -U", async () => {
    await withImage(async (image) => {
      await whileQemuHolds([image], async () => {
        for (const [command, args, status] of [
          [convertCommand, [image, "null:"], 5],
          [convertCommand, ["-", "null:"], 5],
          [mapCommand, [image], 5],
          [compareCommand, [image, image], 2],
        ] as const) {
          const refused = await runCommand(command, args, { standardInput: image });
          assert.equal(refused.status, status);
          assert.match(refused.stderr, /open for writing.*--force-share/);
          const shared = await runCommand(command, ["-U", ...args], { standardInput: image });
          assert.equal(shared.status, 0, shared.stderr);
          assert.match(shared.stderr, /SOURCE_IN_USE/);
        }
      });
    });
  });

  it("is not called corrupt under -U while its VHDX log is half written", async () => {
    await withImage(async (image) => {
      const file = buildVhdx({ disk: Buffer.alloc(2 ** 20) });
      writeLog(file, []);
      fs.writeFileSync(image, file);
      const run = () => convert(image, "null:", { forceShare: true });
      await assert.rejects(run, { code: "FORMAT_CORRUPT" });
      await whileQemuHolds(["-f", "raw", image], async () => {
        await assert.rejects(run, { code: "SOURCE_CHANGED", message: /is in use/ });
        await assert.rejects(openMap(image, { forceShare: true }), { remedy: /^If a VM is writing/ });
      });
    });
  });

  it("is refused if its writer takes no lock, and read with a warning under -U", async () => {
    await withImage(async (image) => {
      const onProgress = () => fs.appendFileSync(image, "more");
      await assert.rejects(convert(image, "null:", { onProgress }), /forceShare.*SOURCE_IN_USE/);
      const { warnings } = await convert(image, "null:", { onProgress, forceShare: true });
      assert.deepEqual(
        warnings.map(({ code }) => code),
        ["SOURCE_IN_USE"],
      );
    });
  });

  it("is described by inspect with a warning, and refused by an upload and by a clone's sender", async () => {
    await withImage(async (image, folder) => {
      await whileQemuHolds([image], async () => {
        assert.deepEqual(
          (await inspect(image)).warnings.map(({ code }) => code),
          ["SOURCE_IN_USE"],
        );
        assert.throws(() => new LocalImage(image, {}), /open for writing/);
        using shared = new LocalImage(image, { forceShare: true });
        assert.equal(await shared.virtualSize(() => undefined, new AbortController().signal), 2 ** 20);
        const sent = await Array.fromAsync(encodeVolume(folder, "disk"));
        assert.match(Buffer.concat(sent.flat()).toString(), /cannot read the source volume: .*open for writing/);
      });
    });
  });

  it("is refused as a backing file, unless QEMU only reads it", async () => {
    await withImage(async (image, folder) => {
      const top = path.join(folder, "top.qcow2");
      execFileSync("qemu-img", ["create", "-qf", "qcow2", "-b", "disk.img", "-F", "qcow2", top]);
      const follow = (): Promise<unknown> => convert(top, "null:", { follow: true });
      await whileQemuHolds([image], () => assert.rejects(follow, /disk\.img.* open for writing/));
      await whileQemuHolds(["-r", image], follow);
    });
  });
});

describe("a source that decant has open", { skip }, () => {
  it("locks out QEMU's writers until it is closed, except with forceShare", async () => {
    await withImage(async (image) => {
      for (const forceShare of [false, true]) {
        const opened = await openMap(image, { forceShare });
        assert.deepEqual([isQemuLockedOut(image), isQemuLockedOut("-r", image)], [!forceShare, false]);
        await opened.close();
        assert.equal(isQemuLockedOut(image), false);
      }
    });
  });
});

describe("a target", { skip }, () => {
  it("is refused and unchanged if QEMU has the file open, at the start or at the commit", async () => {
    await withImage(async (image, folder) => {
      const before = fs.readFileSync(image);
      const later = path.join(folder, "later");
      const target = openTarget(later, { force: true });
      await target.begin(512);
      await whileQemuHolds([image], () => {
        for (const resume of [false, true]) {
          assert.throws(() => openTarget(image, { force: true, resume }), { code: "TARGET_BUSY" });
        }
        fs.renameSync(image, later);
        assert.throws(() => target.commit(), { code: "TARGET_BUSY" });
        target.abort();
      });
      assert.deepEqual(fs.readdirSync(folder), ["later"]);
      assert.deepEqual(fs.readFileSync(later), before);
    });
  });

  it("locks QEMU out of the file that it replaces, until abort", async () => {
    await withImage((image) => {
      const target = openTarget(image, { force: true });
      assert.equal(isQemuLockedOut(image), true);
      target.abort();
      assert.equal(isQemuLockedOut(image), false);
    });
  });

  it(
    "on a block device is rejected while QEMU has it open, and locks QEMU out until commit",
    { skip: requireLoopDevices() },
    async () => {
      await withLoopDevice({ size: 2 ** 22, fill: "zeros" }, async (device) => {
        await whileQemuHolds(["-f", "raw", device], () => {
          assert.throws(() => openTarget(device), { code: "TARGET_BUSY" });
        });
        const target = openTarget(device);
        await target.begin(512);
        assert.equal(isQemuLockedOut("-r", "-f", "raw", device), true);
        target.commit();
        assert.equal(isQemuLockedOut("-f", "raw", device), false);
      });
    },
  );
});
