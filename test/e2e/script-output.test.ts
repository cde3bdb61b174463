/**
 * What scripts read: qemu-img's keys, stated sizes, and the errors and advice around them.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { MIB } from "../../formats/helpers/bytes.ts";
import { convert, inspect } from "../../importer/index.ts";
import { findChecksum, parseChecksumList } from "../../importer/io/checksum-list.ts";
import { noise } from "../support/builders/noise.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const DISK = noise(0, MIB);
const skip = requireTools("qemu-img", "xz", "zstd", "tar", "gzip");

const inFolder = (use) =>
  withTemporaryFolder((folder) => {
    fs.writeFileSync(`${folder}/disk.raw`, DISK);
    return use(folder, (line) => execSync(line, { cwd: folder, encoding: "utf8" }));
  });

describe("info --output=json", { skip }, () => {
  const KEYS = ["actual-size", "cluster-size", "backing-filename", "backing-filename-format", "format-specific"];
  const pick = (info) => JSON.parse(JSON.stringify(Object.fromEntries(KEYS.map((key) => [key, info[key]]))));
  for (const [format, options] of [
    ["raw", ""],
    ["qcow2", "-o cluster_size=32k,extended_l2=on,lazy_refcounts=on,refcount_bits=8,compression_type=zstd"],
    ["qcow2", "-o compat=0.10 -b disk.raw -F raw"],
    ["vmdk", "-o subformat=streamOptimized"],
    ["vmdk", "-b base.vmdk -F vmdk"],
    ["vpc", ""],
    ["vhdx", ""],
    ["vdi", ""],
    ["parallels", ""],
  ]) {
    it(`agrees with qemu-img on ${format} ${options}`, () =>
      inFolder(async (folder, sh) => {
        sh(`qemu-img create -f vmdk base.vmdk 1M && qemu-img create -f ${format} ${options} image 1M && sync image`);
        const expected = pick(JSON.parse(sh(`qemu-img info --output=json ${folder}/image`)));
        for (const follow of [false, true])
          assert.deepEqual(pick(await inspect(`${folder}/image`, { follow }, "command", true)), expected);
      }));
  }
});

describe("inspect of a local compressed raw disk", { skip }, () => {
  for (const [command, size] of [
    ["xz -0c disk.raw", MIB],
    ["xz -0c disk.raw disk.raw", 2 * MIB],
    ["zstd -c disk.raw", MIB],
    ["zstd -c disk.raw disk.raw", 2 * MIB],
    ["(zstd -c disk.raw; cat disk.raw | zstd)", null],
    ["tar -cz disk.raw", MIB],
    ["gzip -c disk.raw", null],
  ]) {
    it(`gives the size ${size} after ${command}`, () =>
      inFolder(async (folder, sh) => {
        sh(`${command} > image`);
        assert.equal((await inspect(`${folder}/image`)).virtualSize, size);
      }));
  }
});

describe("a local tar.gz with a large file before its disk", { skip }, () => {
  it("is read again for the disk", () =>
    inFolder(async (folder, sh) => {
      sh("qemu-img convert -O qcow2 disk.raw vm.qcow2; truncate -s 64M vars.fd; tar c vars.fd vm.qcow2 | gzip -1 > vm");
      const { warnings } = await convert(`${folder}/vm`, `${folder}/out`, { strict: true });
      assert.ok(fs.readFileSync(`${folder}/out`).equals(DISK));
      assert.deepEqual(warnings, []);
    }));

  it("says the same about the other file as if the disk came first", () =>
    inFolder(async (folder, sh) => {
      fs.writeFileSync(`${folder}/other`, noise(0, 9 * MIB));
      sh(
        "qemu-img convert -O qcow2 disk.raw vm.qcow2; tar c other vm.qcow2 | gzip -1 > a; tar c vm.qcow2 other | gzip -1 > b",
      );
      const said = async (name) => {
        const { warnings, notes = [] } = await convert(`${folder}/${name}`, "null:").catch((error) => error);
        return [...warnings, ...notes];
      };
      const expected = await said("b");
      assert.notDeepEqual(expected, []);
      assert.deepEqual(await said("a"), expected);
    }));
});

describe("a blank disk", () => {
  it("takes a size as qemu-img does, and so does the option size", async () => {
    for (const [source, size, expected] of [
      ["blank:1G", undefined, 2 ** 30],
      ["blank:1Mi", "1G", 2 ** 30],
      ["blank:1Mi", "+512k", 1.5 * 2 ** 20],
      ["blank:1Mi", "1GB", 1e9],
      ["blank:1Mi", "0x2001fE", 2 ** 21 + 512],
    ]) {
      const result = await convert(source, "null:", { size });
      assert.deepEqual([result.size, result.warnings], [expected, []]);
    }
  });
});

describe("the library's errors", () => {
  it("say whether a retry may help", async () => {
    await assert.rejects(inspect("/missing/disk"), { code: "SOURCE_NOT_FOUND", retry: "transient" });
    await assert.rejects(convert("blank:x", "null:"), { code: "USAGE", retry: "terminal" });
  });

  it("say that the old file is gone if the directory's flush fails", (context) =>
    inFolder(async (folder) => {
      const { fsyncSync } = fs;
      context.mock.method(fs, "fsyncSync", (fd) => {
        if (fs.fstatSync(fd).isDirectory()) throw Object.assign(new Error("EIO"), { code: "EIO", errno: -5 });
        fsyncSync(fd);
      });
      const run = () => convert("blank:1Mi", `${folder}/out`, { force: true });
      await assert.rejects(run(), { code: "TARGET_IO", remedy: /already in place, but/ });
      await assert.rejects(run(), { code: "TARGET_IO", remedy: /has replaced the old file/ });
    }));
});

describe("the checksum list of a URL", () => {
  const [A, B] = ["a".repeat(64), "b".repeat(64)];
  const find = (list, path) => findChecksum(parseChecksumList(list), path, "SUMS", true).hex;

  it("is searched for NAME if the link ends in NAME/download, unless it has a file of that name", () => {
    assert.equal(find(`${A}  disk.img\n${B}  other`, "/files/disk.img/download"), A);
    assert.equal(find(`${A}  disk.img\n${B}  download`, "/files/disk.img/download"), B);
  });

  it("may have only the unpacked file, also for an alias", () => {
    for (const name of ["os-latest.img", "os-build7.img"])
      assert.equal(
        findChecksum(parseChecksumList(`${A}  ${name}`), "/os-latest.img.xz", "SUMS", true).isUnpacked,
        true,
      );
    assert.equal(find(`${A}  os.img\n${B}  os.img.xz`, "/os.img.xz"), B);
    assert.equal(find(`${A}  os-build7.img.xz`, "/os-latest.img.xz"), A);
  });
});
