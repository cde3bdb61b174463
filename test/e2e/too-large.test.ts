/**
 * A wrapped raw disk whose stated size exceeds a device is refused while the device still has its old data.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { convert } from "../../importer/index.ts";
import { inputBuilder, partitionedDisk, skip as skipTools } from "../inputs/input-builder.ts";
import { buildFooter } from "../support/builders/vhd.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { requireLoopDevices } from "../support/tools.ts";

const MIB = 1024 * 1024;
const DISK = partitionedDisk(12 * MIB);
const make = inputBuilder(DISK);

/** Whether a reader that cannot seek learns the size too. */
const WRAPPERS = [
  ["infozip disk.img", true],
  ["zip -q - disk.img | cat > out", false],
  ["sevenzip -mx1 disk.img", true],
  ["tar -czf out disk.img", true],
  ["tar -cSf - disk.img | zstd > out", true],
  ["tar -czf a.tgz disk.img; infozip a.tgz", true],
  ["zstd -q disk.img -o out", true],
  ["lz4 -q --content-size disk.img out", true],
  ["xz -0 -T1 < disk.img > out", false],
  ["xz -0 -T2 --block-size=1MiB < disk.img > out", false],
  ["xz -0 disk.img; tar -cf out disk.img.xz", false],
  [String.raw`xz -0 -F lzma < disk.img > out; printf '\0\0\300\0\0\0\0\0' | dd of=out bs=1 seek=5 conv=notrunc`, true],
];

async function assertKept(size, source, options, error) {
  await withLoopDevice({ size }, async (device) => {
    const before = fs.readFileSync(device);
    await assert.rejects(convert(source, device, { force: true, ...options }), error);
    assert.ok(fs.readFileSync(device).equals(before), "the device was changed");
  });
}

describe("a raw disk that does not fit", { skip: skipTools || requireLoopDevices() }, () => {
  const tooSmall = { code: "TARGET_TOO_SMALL", remedy: new RegExp(`needs at least ${DISK.length} bytes`) };

  for (const [line, isStatedFirst] of WRAPPERS) {
    it(`leaves the device alone: ${line}`, async () => {
      const file = make(line);
      await assertKept(11 * MIB, file, {}, tooSmall);
      if (isStatedFirst) await assertKept(11 * MIB, fs.createReadStream(file), {}, tooSmall);
    });
  }

  it("leaves the device alone if the requested size is too small or too large", async () => {
    const file = make("tar -czf out disk.img");
    const message = new RegExp(`smaller than the disk \\(${DISK.length} bytes`);
    await assertKept(13 * MIB, file, { size: "4Mi" }, { code: "USAGE", message });
    await assertKept(13 * MIB, file, { size: "+2Mi" }, { code: "TARGET_TOO_SMALL" });
  });

  it("is not confused with a fixed VHD, or with an archive, that is larger only by its framing", async () => {
    const vhd = Buffer.concat([DISK, buildFooter({ type: 2, currentSize: DISK.length })]);
    for (const line of ["infozip disk.vhd", "tar -cf a.tar disk.img; zstd -q a.tar -o out"]) {
      await withLoopDevice({ size: DISK.length }, async (device) => {
        await convert(make(line, { "disk.vhd": vhd }), device, { force: true });
        assert.ok(fs.readFileSync(device).equals(DISK), line);
      });
    }
  });
});
