/**
 * Makes each foreign format with its real tool, runs the command that the refusal names, and compares the disk.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as signatures from "../../formats/identify/signatures.ts";
import { convert } from "../../importer/index.ts";
import { requireTools } from "../support/tools.ts";
import { inputBuilder, partitionedDisk, skip as skipTools } from "./input-builder.ts";

const make = inputBuilder(partitionedDisk(1 << 20));
const COMMAND = /first: (.*?)(?: \(or 7zz\)|, (?:or|with) .*|\.(?: |$))/;
const EXT4 = "rm disk.img; mke2fs -q -t ext4 disk.img 8M";
const GPG = 'export GNUPGHOME=$PWD; gpg() { command gpg --batch --no-autostart --passphrase x "$@"; };';

/** The format, a tool that it needs, the file's name, how to make it, and the disk's name afterwards. */
const CASES = [
  ["a QED image", "qemu-img", "a.qed", "image qed $F", "NEW"],
  ["a Bochs image", "bximage", "a.img", "bximage -q -func=convert -imgmode=growing disk.img $F", "NEW"],
  ["a Bochs sparse image", "bximage", "a.img", "bximage -q -func=convert -imgmode=sparse disk.img $F", "NEW"],
  ["a cloop image", "create_compressed_fs", "a.cloop", "create_compressed_fs -B 64K disk.img $F", "NEW"],
  ["an Android sparse image", "simg2img", "a.simg", "img2simg disk.img $F", "NEW"],
  ["an EWF (E01) image", "ewfexport", "a.E01", "ewfacquire -u -t a disk.img", "NEW.raw"],
  ["an AFF image", "affconvert", "a.aff", "cp disk.img b.raw; affconvert -o $F b.raw", "a.raw"],
  ["a Partclone image", "partclone.restore", "a.pcl", `${EXT4}; partclone.ext4 -L log -c -s disk.img -o $F`, "NEW"],
  ["a CHD image", "chdman", "a.chd", "chdman createhd -i disk.img -o $F", "NEW"],
  ["lzop-compressed data", "lzop", "a.lzo", "lzop < disk.img > $F", "a"],
  ["lzip-compressed data", "lzip", "a.lz", "lzip < disk.img > $F", "a"],
  ["lrzip-compressed data", "lrzip", "a.lrz", "lrzip -o $F disk.img", "a"],
  ["rzip-compressed data", "rzip", "a.rz", "rzip -k -o $F disk.img", "a"],
  ["bzip3-compressed data", "bzip3", "a.bz3", "bzip3 -e < disk.img > $F", "a"],
  ["compress (.Z) data", "uncompress.real", "a.Z", "compress < disk.img > $F", "a"],
  ["zchunk-compressed data", "unzck", "disk.raw.zck", "zck -o $F disk.img", "NEW"],
  ["Brotli-compressed data", "brotli", "a.br", "brotli -1 < disk.img > $F", "a"],
  ["zlib-compressed data or an Apple DMG image", "pigz", "a.zz", "pigz -z < disk.img > $F", "NEW"],
  ["uuencoded data", "uudecode", "a.uu", "uuencode disk < disk.img > $F", "NEW"],
  ["OpenSSL-encrypted data", "openssl", "a.enc", "openssl enc -aes256 -k x -in disk.img -out $F", "NEW"],
  ["age-encrypted data", "age-keygen", "a.age", "age-keygen -o KEY; age -e -i KEY -o $F disk.img", "NEW"],
  ["OpenPGP-encrypted data", "gpg", "a.gpg", `${GPG} gpg --s2k-count 65536 -c -o $F disk.img`, "NEW"],
  [
    "a cpio archive",
    "cpio",
    "a.cpio",
    "touch -d tomorrow disk.raw; ls disk.img $PWD/disk.raw | cpio -o -H newc > $F",
    "disk.img",
  ],
  ["an ar archive or Debian package", "ar", "a.a", "ar r $F disk.img", "disk.img"],
  ["a CAB (cabinet) archive", "gcab", "a.cab", "gcab -cz $F disk.img", "disk.img"],
  ["a xar archive", "bsdtar", "a.xar", "bsdtar --format xar -cf $F disk.img", "disk.img"],
  ["an ARJ archive", "arj", "a.arj", "arj a $F disk.img", "disk.img"],
  ["a ZPAQ archive", "zpaq", "a.zpaq", "zpaq a $F disk.img", "disk.img"],
  [
    "a split, self-extracting or corrupt zip archive",
    "zip",
    "a.zip",
    "infozip disk.img; { head -c 1000 /dev/zero; cat out; } > $F; zip -qA $F",
    "disk.img",
  ],
] as const;

/** No test runs their commands: Debian has no tool to make them, or they need a device or another operating system. */
const NOT_RUN =
  /VMA|virtnbdbackup|Veeam|ntfsclone|Partimage|FSArchiver|Apple (?:sparse|ASIF)|^an (?:encrypted )?Apple DMG|User-mode|compressed ISO|2352|Ceph|send stream|Windows|grzip|Snappy|LZFSE|Apple's framing|pre-1\.0|firmware|RAR|RPM|LHA|Nero/;

describe("the command that a refusal names", () => {
  for (const [name, tool, file, line, result] of CASES)
    it(`gives the disk of ${name}`, { skip: skipTools || requireTools(tool) }, async () => {
      const cwd = path.dirname(make(`F=${file}; ${line}; mv disk.img original`));
      const refusal = await convert(path.join(cwd, file), "null:").then(assert.fail, (error) => error);
      assert.ok(refusal.message.includes(name), refusal.message);
      const command = COMMAND.exec(refusal.remedy)[1]
        .replaceAll("FILE", file)
        .replace(/^7z /, "7zz ")
        .replace(/^age/, "age -i KEY")
        .replace("-CIPHER", "-aes256 -k x");
      const bystanders = ["disk", "disk.raw"].map((one) => path.join(cwd, one));
      for (const one of bystanders) fs.writeFileSync(one, "another disk");
      execFileSync("sh", ["-ec", `${GPG} ${command}`], { cwd, stdio: ["ignore", "pipe", "pipe"] });
      for (const one of bystanders)
        assert.ok(fs.readFileSync(one, "latin1") === "another disk", `${one} was overwritten`);
      const [disk, original] = [result, "original"].map((one) => fs.readFileSync(path.join(cwd, one)));
      assert.ok(disk.equals(original), `${command} gave another disk, of ${disk.length} bytes`);
    });

  it("is run for every format, unless that is listed as an exception", () => {
    const types = Object.values<any>(signatures).flat();
    const names = types.filter(({ remedy }) => COMMAND.test(remedy)).map(({ name }) => name);
    assert.deepEqual(new Set(names.filter((name) => !NOT_RUN.test(name))), new Set(CASES.map(([name]) => name)));
  });
});
