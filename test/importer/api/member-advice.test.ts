/** An error offers a member of an archive only if selecting it gives the disk. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { convert } from "../../../importer/index.ts";
import { noise } from "../../support/builders/noise.ts";
import { buildOvf } from "../../support/builders/ova.ts";
import { sampleBytes } from "../../support/builders/sample-images.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

const IMAGE = sampleBytes("qcow2/zlib.qcow2");
const TEXT = Buffer.from("text\n");
const BOOT_SECTOR = Buffer.concat([
  Buffer.from("eb6390", "hex"),
  noise(1, 437),
  Buffer.alloc(70),
  Buffer.from("55aa", "hex"),
]);
const ROOT = { "etc/passwd": TEXT, "usr/bin/tool": TEXT };
const GRUB = { "boot/grub/boot.img": BOOT_SECTOR, "usr/lib/grub/boot.img": BOOT_SECTOR };
const OVF = { "vm.ovf": Buffer.from(buildOvf({ disks: [{ name: "a.vmdk", content: IMAGE }] })) };

for (const kind of ["file", "stream"]) {
  const digestOf = (files: Record<string, Uint8Array>, member?: string) =>
    withTemporaryFolder(async (folder) => {
      const file = path.join(folder, "archive");
      fs.writeFileSync(file, buildTar(Object.entries(files).map(([name, content]) => ({ name, content }))));
      const source = kind === "file" ? file : fs.createReadStream(file);
      return (await convert(source, path.join(folder, "disk"), { member, digest: true, threads: 1 })).digest;
    });

  describe(`the advice for an archive in a ${kind}`, () => {
    for (const [what, files, message] of [
      ["a root filesystem", ROOT, /root filesystem, not a disk image$/],
      ["a root filesystem with one boot sector", { ...ROOT, "boot.img": BOOT_SECTOR }, /not a disk image$/],
      ["a root filesystem with GRUB", { ...ROOT, ...GRUB }, /not a disk image$/],
      ["an OVA without a disk", { ...OVF, README: TEXT }, /not in the archive$/],
      ["an OVA with two other disks", { ...OVF, system: IMAGE, data: IMAGE }, /not in the archive$/],
      ["an OVA with a disk in pieces", { ...OVF, "b.000": IMAGE, "b.001": noise(2, 512) }, /not in the archive$/],
      ["an OVA with a doubtful disk", { ...OVF, boot: BOOT_SECTOR, data: noise(2, 4096) }, /not in the archive$/],
    ] as const) {
      it(`offers no member of ${what}`, () => assert.rejects(digestOf(files), { message, remedy: undefined }));
    }

    it("says that a root filesystem holds no disk only if no member may be one", async () => {
      const errors = await Promise.all(
        [ROOT, { ...ROOT, ...GRUB }].map((files) => digestOf(files).catch((error) => error)),
      );
      assert.deepEqual(
        errors.map(({ context }) => context.holdsDisk),
        [false, undefined],
      );
    });

    for (const [what, files] of [
      ["a root filesystem", { ...ROOT, ...GRUB, "var/vm.qcow2": IMAGE }],
      ["an OVA whose descriptor has another name for it", { ...OVF, "a.vmdk.000000000": IMAGE }],
    ] as const) {
      it(`leads to the disk in ${what}`, async () => {
        const { message, remedy } = await digestOf(files).catch((error) => error);
        assert.match(remedy, /the option member/);
        const [, member] = /(?:is|are:) "([^"]+)"$/.exec(message);
        assert.equal(await digestOf(files, member), await digestOf({ disk: IMAGE }));
      });
    }
  });
}
