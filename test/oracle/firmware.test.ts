/**
 * The firmware hint for disks that sfdisk has partitioned.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { convert, inspect } from "../../importer/index.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

async function withDisk(label, partitions, use) {
  await withTemporaryFolder(async (cwd) => {
    const input = `label: ${label}\n${partitions.map((one) => `size=1M, ${one}\n`).join("")}`;
    execSync("truncate -s 16M raw && sfdisk -q --no-tell-kernel raw", { cwd, input });
    await use(path.join(cwd, "raw"), cwd);
  });
}

describe("the firmware hint", { skip: requireTools("fdisk", "qemu-img") }, () => {
  for (const [expected, label, ...partitions] of [
    ["uefi", "gpt", "type=uefi", "type=linux"],
    ["both", "gpt", 'type="BIOS boot"', "type=uefi", "type=linux"],
    ["bios", "gpt", 'type="FreeBSD boot"'],
    ["bios", "gpt", "type=linux, attrs=LegacyBIOSBootable"],
    ["unknown", "gpt", "type=linux"],
    ["bios", "dos", "type=linux, bootable"],
    ["uefi", "dos", "type=uefi, bootable", "type=linux"],
    ["both", "dos", "type=0, bootable", "type=uefi"],
    ["unknown", "dos", "type=linux"],
  ]) {
    it(`is ${expected} for ${label} with ${partitions.join("; ")}`, async () => {
      await withDisk(label, partitions, async (raw) => {
        const results = [
          await inspect(raw),
          await inspect(fs.createReadStream(raw)),
          await convert(raw, `${raw}.copy`),
        ];
        for (const { firmware } of results) assert.equal(firmware, expected);
      });
    });
  }

  it("is not waited for behind a request limit", async () => {
    await withDisk("gpt", ["type=uefi"], async (raw) => {
      execSync(`qemu-img convert -f raw -O qcow2 ${raw} ${raw}.qcow2`);
      let requests = 0;
      const fault = () => (++requests === 1 ? {} : { status: 429, headers: { "retry-after": "60" } });
      await withServer({ bytes: fs.readFileSync(`${raw}.qcow2`), etag: '"1"', fault }, async ({ origin }) => {
        const { virtualSize, firmware } = await inspect(origin);
        assert.deepEqual([virtualSize, firmware, requests], [16 << 20, "unknown", 2]);
      });
    });
  });

  it("is found by inspect in every format, also in a stream", async () => {
    await withDisk("gpt", ["type=uefi"], async (raw, cwd) => {
      const image = path.join(cwd, "image");
      for (const format of [
        "qcow2",
        "qcow2 -c",
        "qcow2 -o cluster_size=512",
        "vmdk",
        "vmdk -o subformat=streamOptimized",
        "vpc",
        "vhdx",
        "vdi",
        "parallels",
      ]) {
        execSync(`qemu-img convert -f raw -O ${format} ${raw} ${image}`);
        assert.equal((await inspect(image)).firmware, "uefi", format);
        assert.equal((await inspect(fs.createReadStream(image))).firmware, "uefi", `${format} as a stream`);
      }
    });
  });
});

describe("the firmware hint of an ISO", { skip: requireTools("xorriso") }, () => {
  for (const [expected, options] of [
    ["uefi", "-append_partition 2 0xef files/efi -appended_part_as_gpt"],
    ["uefi", "-e efi -no-emul-boot"],
    ["bios", "-b bios -no-emul-boot"],
    ["both", "-b bios -no-emul-boot -eltorito-alt-boot -e efi -no-emul-boot"],
    ["unknown", "-J"],
  ]) {
    it(`is ${expected} for xorriso ${options}`, () =>
      withTemporaryFolder(async (cwd) => {
        const script = `mkdir files; truncate -s 64k files/efi files/bios; xorriso -as mkisofs -o iso ${options} files`;
        execSync(script, { cwd, stdio: "pipe" });
        const iso = path.join(cwd, "iso");
        const results = [await inspect(iso), await inspect(fs.createReadStream(iso)), await convert(iso, `${iso}.raw`)];
        for (const { firmware } of results) assert.equal(firmware, expected);
      }));
  }
});
