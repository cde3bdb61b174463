/**
 * Runs the manual's recipe for a rescue system, on a disk that an old system's arrays, volume group and swap area hold.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { it } from "node:test";
import { loopDevice, sh } from "./storage.ts";

const IMAGE = "/tmp/disk.qcow2";
const [disk, other] = [loopDevice(64), loopDevice(64)];

sh(`modprobe -a raid1 dm-mod
  mkdir -p /tmp/bin /etc/lvm /run/lock; printf '#!/bin/sh\\nexec sh /decant/bin/decant "$@"\\n' >/tmp/bin/decant; chmod +x /tmp/bin/decant
  echo 'activation { udev_sync=0 udev_rules=0 monitoring=0 }' >/etc/lvm/lvm.conf
  truncate -s 8M /tmp/disk.raw; sgdisk -n 1:0:0 /tmp/disk.raw
  dd if=/dev/urandom of=/tmp/disk.raw bs=1M seek=1 count=2 conv=notrunc; qemu-img convert -O qcow2 /tmp/disk.raw ${IMAGE}
  for one in ${disk} ${other}; do sgdisk -n 1:0:+4M -n 2:0:+8M -n 3:0:0 $one; done
  mkswap ${disk}p1; swapon ${disk}p1`);
process.env.PATH = `/tmp/bin:${process.env.PATH}`;
process.env.MDADM_NO_UDEV = "1";

const refusal = (target: string) => spawnSync("decant", ["convert", IMAGE, target], { encoding: "utf8" }).stderr;

it("names a swap area", () => {
  assert.match(refusal(disk), new RegExp(`is in use as swap space\\. .* run swapoff ${disk}p1\\. \\[TARGET_BUSY\\]`));
});

it("names the arrays that hold a disk's partitions, and the volume that holds an array", () => {
  sh(`for n in 2 3; do mdadm --create /dev/md$n --run --level 1 --metadata 1.0 -n 2 ${disk}p$n ${other}p$n; done
    vgcreate old /dev/md3; lvcreate -y -Zn -L 8M -n root old`);
  assert.match(refusal(disk), /is part of md2 and md3\. .*mdadm --stop.*\[TARGET_BUSY\]/);
  assert.match(refusal("/dev/md3"), /is part of dm-0 \(old-root\)\. .*vgchange -an/);
});

it("writes the disk by the recipe", () => {
  const page = fs.readFileSync("docs/tasks/convert.md", "utf8");
  const [, recipe] = /from a rescue system\n.*?```sh\n(.*?)```/s.exec(page)!;
  console.log(sh(recipe.replace("/dev/sda", disk).replace(/https:\S+/, IMAGE)));
  sh(`cmp -n 4M -i 1M:0 /tmp/disk.raw ${disk}p1`);
  assert.match(sh(`sgdisk -v ${disk}`), /No problems found/);
  assert.match(sh(`sgdisk -p ${disk}`), /last usable sector is 131038/);
  // The last partition's RAID metadata lay beyond the image.
  sh(`cmp -n 55M -i 8M:0 ${disk} /dev/zero; cmp -n 1000K -i 63M:0 ${disk} /dev/zero`);
});
