/**
 * Arguments and configuration files in the spellings and encodings that users produce.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { convertFile, convertImage } from "../support/drivers/convert-image.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { makeAuthority } from "../support/servers/certificates.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { requireTools } from "../support/tools.ts";
import { DISK, exportedVmdk, FILES, signedGzip } from "./cases.ts";
import { skip, inputBuilder } from "./input-builder.ts";

const make = inputBuilder(DISK);
const codes = (list: readonly { code: string }[] = []) => list.map(({ code }) => code);

describe("decant convert arguments", { skip }, () => {
  it("--size accepts qemu-img's spellings, and takes only MB as decimal", async () => {
    for (const size of ["20M", "20Mi", "20MiB", "20m", "20480K", "20 MiB", "20971520b", "0x1400000", "20971009"]) {
      const { result } = await convertImage(DISK, { args: ["--size", size] });
      assert.deepEqual([result?.size, result?.warnings], [20 << 20, []], size);
    }
    assert.equal((await convertImage(DISK, { args: ["--size", "20MB"] })).size, 20_000_256);
  });

  it("--checksum accepts a bare hex digest or a sha256sum line", async () => {
    for (const algorithm of ["md5", "sha1", "sha256", "sha512"]) {
      assert.equal(
        (await convertImage(DISK, { args: ["--checksum", `${hash(algorithm, DISK).toUpperCase()}  disk.img\n`] }))
          .status,
        0,
      );
      assert.equal((await convertImage(DISK, { args: ["--checksum", hash(algorithm, "")] })).status, 6);
    }
  });

  it("qemu-img's options and file:// URLs are accepted", async () => {
    const file = make("image qcow2 out");
    const args = ["-p", "-f", "qcow2", "-O", "raw"];
    const { disk, result } = await convertFile(`file://${file}`, path.dirname(file), { args, target: `${file}.qcow2` });
    assert.deepEqual([disk?.equals(DISK), codes(result?.warnings)], [true, []]);
    assert.equal((await convertImage(DISK, { args: ["-O", "qed"] })).status, 2);
    const info = JSON.parse((await runDecant(["info", "--output=json", file])).stdout);
    assert.deepEqual([info.format, info["virtual-size"]], ["qcow2", DISK.length]);
  });

  it("--memory-limit applies to xz, lzma, 7z and zstd, and the error names the option", async () => {
    for (const line of [
      "xz < disk.img > out",
      "xz -F lzma < disk.img > out",
      "sevenzip disk.img",
      "zstd < disk.img > out",
    ]) {
      const { code, message } = await convertImage(fs.readFileSync(make(line)), { args: ["--memory-limit", "1Mi"] });
      assert.deepEqual([code, /--memory-limit/.test(message)], ["FORMAT_OUT_OF_BOUNDS", true], line);
    }
  });
});

describe("configuration files saved by Windows editors", { skip: requireTools("openssl") }, () => {
  for (const [name, save] of Object.entries({
    "UTF-16LE": (text: string) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le"),
    "UTF-16BE": (text: string) => Buffer.from(`\ufeff${text}`, "utf16le").swap16(),
    "a BOM and stray white space": (text: string) => `\ufeff  ${text.replaceAll("\n", " \n\n  ")}`,
  })) {
    it(`CA certificates, headers and netrc are read with ${name}`, async () => {
      const folder = path.dirname(
        make("", { headers: save("X-Key: a\n"), netrc: save("machine 127.0.0.1\nlogin me password it\n") }),
      );
      const tls = makeAuthority(folder).issue("IP:127.0.0.1");
      fs.writeFileSync(`${folder}/saved`, save(fs.readFileSync(`${folder}/ca.pem`, "utf8")));
      await withServer({ bytes: DISK, tls }, async ({ origin, requests }) => {
        const args = [`--cacert=${folder}/saved`, `--header-file=${folder}/headers`, `--netrc-file=${folder}/netrc`];
        assert.equal((await convertFile(` ${origin}/disk\r`, folder, { args })).message, "");
        assert.deepEqual(
          [requests[0]?.headers["x-key"], requests[0]?.headers.authorization],
          ["a", `Basic ${btoa("me:it")}`],
        );
        const unusable = await convertFile(`${origin}/disk`, folder, { args: ["--force", `--cacert=${folder}/netrc`] });
        assert.deepEqual([unusable.status, unusable.message.includes(`${folder}/netrc`)], [2, true]);
      });
    });
  }

  for (const option of ["--header-file", "--netrc-file", "--checksum", "--cacert"]) {
    it(`${option} names the cause if UTF-16 has no BOM`, async () => {
      const folder = path.dirname(make("", { saved: Buffer.from("X-Key: a\n", "utf16le") }));
      const args = [`${option}=${folder}/saved`];
      const { status, message } = await withServer({ bytes: DISK }, ({ origin }) =>
        convertFile(`${origin}/disk`, folder, { args }),
      );
      assert.equal(status, 2);
      assert.match(message, /saved .* UTF-16 (?:with|needs) a byte order mark/);
    });
  }
});

describe("informational notes", { skip }, () => {
  const made = (line: string) => fs.readFileSync(make(line, { ...FILES, "disk.vmdk": exportedVmdk(DISK) }));
  for (const [code, image, ...args] of [
    ["QCOW2_SNAPSHOTS_DROPPED", () => sampleBytes("qcow2/snapshots.qcow2")],
    ["QCOW2_BITMAPS_DROPPED", () => made("image qcow2 out; qemu-img bitmap --add out a")],
    ["VMDK_SIZE_DIFFERS", () => made("sed 's/RDONLY 4096/RDONLY 8192/' disk.vmdk > out")],
    [
      "OVF_CAPACITY_DIFFERS",
      () => made(`sed -i 's/capacity="[0-9]*"/capacity="7"/' vm.ovf; tar -czf out vm.ovf disk.vmdk`),
    ],
    ["OPENWRT_SIGNATURE_SKIPPED", () => signedGzip(DISK)],
    ["RAW_PADDED", () => Buffer.from("#cloud-config\n"), "--format=raw"],
    ["DISK_GROWN", () => DISK, "--size=3Mi"],
  ] as const) {
    it(`${code} is reported and does not fail --strict`, async () => {
      const { message, result } = await convertImage(image(), { args: ["--strict", ...args] });
      assert.deepEqual([message, codes(result?.notes)], ["", [code]]);
    });
  }
});
