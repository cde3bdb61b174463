/**
 * Inputs that could pass for a raw disk, and are something else or incomplete.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { convert } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { buildQcow2 } from "../support/builders/qcow2.ts";
import { buildFooter } from "../support/builders/vhd.ts";
import { convertImage } from "../support/drivers/convert-image.ts";
import { expectDisk, expectRefusal } from "../support/drivers/expect-conversion.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { requireTools } from "../support/tools.ts";
import { partitionedDisk, skip, inputBuilder } from "./input-builder.ts";

const DISK = partitionedDisk(128 << 10);
const QCOW2 = buildQcow2({ content: DISK });
const make = inputBuilder(DISK);
const prefixed = (start: string, rest: Uint8Array): Buffer => Buffer.concat([Buffer.from(start, "latin1"), rest]);

describe("an image preceded by stray bytes", () => {
  for (const [start, message] of [
    ['--a1\r\nContent-Disposition: form-data; name="file"\r\n\r\n', /multipart/],
    ["20000\r\n", /aws-chunked/],
    [`10000;chunk-signature=${"0".repeat(64)}\r\n`, /aws-chunked/],
    ["\n", /extra bytes/],
    ["\xef\xbb\xbf", /extra bytes/],
    ["Warning: headers already sent\n", /extra bytes/],
    ["\x1b[1mGr\xc3\xbc\xc3\x9fe \xe2\x9c\x93\x1b[0m\n", /extra bytes/],
  ] as const) {
    it(`is refused when it starts with ${JSON.stringify(start.slice(0, 24))}`, async () => {
      const args = ["--accept=SOURCE_ENDS_IN_SECTOR"];
      for (const image of [QCOW2, DISK, zlib.gzipSync(DISK)])
        await expectRefusal(prefixed(start, image), "FORMAT_UNSUPPORTED", [message], { args });
    });
  }

  it("is copied as raw if the leading bytes are a sector with a partition table", async () => {
    const disk = Buffer.from(DISK);
    disk.set(QCOW2.subarray(0, 8), 16);
    await expectDisk(disk, disk);
  });
});

describe("a tar behind text", { skip }, () => {
  for (const start of ["Starting the export\n", "\x1b[32mready\x1b[0m", "Authorised use only.\n".repeat(100)]) {
    it(`is refused behind ${start.length} bytes`, async () => {
      for (const format of ["gnu", "pax"]) {
        const image = prefixed(start, fs.readFileSync(make(`tar -H ${format} -cf out disk.img`)));
        for (const wrapped of [image, zlib.gzipSync(image)])
          await expectRefusal(wrapped, "FORMAT_UNSUPPORTED", [/preceded by extra bytes/]);
      }
    });
  }
});

describe("a squashfs whose first file is a tar", { skip: skip || requireTools("mksquashfs") }, () => {
  it("is a raw disk", async () => {
    const line = "head -c 1M /dev/urandom > layer; tar -cf images.tar layer; mksquashfs images.tar out -noD";
    const image = fs.readFileSync(make(line));
    assert.ok(image.subarray(0, 512).includes("ustar"));
    await expectDisk(image, image);
  });
});

describe("a tar without files", { skip }, () => {
  it("is refused with or without padding and compression", async () => {
    for (const flags of ["", "-z", "-J", "-b 1"]) {
      const image = fs.readFileSync(make(`tar ${flags} -cf out mistyped || true`));
      await expectRefusal(image, "FORMAT_UNRECOGNISED", [/a tar archive without files/]);
    }
  });

  it("is not mistaken for a blank disk of another size, or one that is called raw", async () => {
    for (const size of [512, 4096, 20_480, 1 << 20]) {
      const blank = Buffer.alloc(size);
      for (const image of [blank, zlib.gzipSync(blank)]) await expectDisk(image, blank);
    }
    await expectDisk(Buffer.alloc(10_240), Buffer.alloc(10_240), { args: ["--format", "raw"] });
  });
});

describe("an image that a shell saved as UTF-16", () => {
  for (const codePage of ["ibm866", "shift_jis", "utf-8"]) {
    it(`is refused if it was read as ${codePage}`, async () => {
      for (const image of [QCOW2, DISK, zlib.gzipSync(noise(0, 1 << 17))]) {
        const text = `\ufeff${new TextDecoder(codePage).decode(image)}\n`.replaceAll(/\r\n?|\n/g, "\r\n");
        await expectRefusal(Buffer.from(text, "utf16le"), "FORMAT_UNRECOGNISED", [/saved as UTF-16.*PowerShell/]);
      }
    });
  }

  it("is not mistaken for ciphertext that starts like a byte order mark", async () => {
    const disk = prefixed("\xff\xfe", noise(0, (1 << 17) - 2));
    await expectDisk(disk, disk);
  });
});

describe("backup and firmware formats", () => {
  for (const [name, start, code] of [
    ["Rockchip", "RKFW\x66\0", "FORMAT_UNRECOGNISED"],
    ["Allwinner", "IMAGEWTY", "FORMAT_UNRECOGNISED"],
    ["Amlogic", "\xcd\xab\x34\x12\x02\0\0\0\x56\x19\xb5\x27", "FORMAT_UNRECOGNISED"],
    ["virtnbdbackup", "meta 0000000000000000 0000000000000030\r\n", "FORMAT_UNSUPPORTED"],
    ["Veeam", "\x0d\0\0\0\x01\0\0\0\x03\0\0\0md5\0", "FORMAT_UNSUPPORTED"],
    ["Bochs", "\xce\x8a\x46\x02\x02\0\0\0", "FORMAT_UNSUPPORTED"],
  ] as const) {
    it(`${name} is refused with a message that names the format`, async () => {
      await expectRefusal(prefixed(start, noise(1, 8192 - start.length)), code, [new RegExp(name)]);
    });
  }
});

describe("GNU tar volumes", { skip }, () => {
  for (const format of ["gnu", "pax"]) {
    it(`a labelled ${format} archive is read`, async () => {
      await expectDisk(fs.readFileSync(make(`tar -H ${format} -V label -cf out disk.img`)), DISK);
    });

    it(`a ${format} continuation volume is refused, with or without a label`, async () => {
      for (const label of ["", "-V label"]) {
        const volume = fs.readFileSync(make(`tar -H ${format} ${label} -M -L 100 -f first -f out -c disk.img`));
        await expectRefusal(volume, "FORMAT_UNSUPPORTED", [/another volume/]);
      }
    });
  }
});

describe("a 7z inside a zip that is too large to hold in memory", { skip }, () => {
  it("converts with --verify", async () => {
    const large = noise(0, 9 << 20);
    const image = fs.readFileSync(make("7zz a -mx0 a.7z large; infozip -0 a.7z", { large }));
    const { disk, message } = await convertImage(image, { args: ["--verify"] });
    assert.ok(disk?.equals(large), message);
  });
});

describe("a fixed VHD", () => {
  it("converts without its footer when that has the legacy length of 511 bytes", async () => {
    const footer = buildFooter({ type: 2, currentSize: DISK.length });
    await expectDisk(Buffer.concat([DISK, footer.subarray(0, 511)]), DISK);
  });
});

describe("a raw disk that is shorter than its partition table or filesystem", () => {
  const volume = (...fields: readonly (readonly [at: number, bytes: string])[]): Buffer => {
    const bytes = Buffer.alloc(64 << 10);
    for (const [at, text] of fields) bytes.write(text, at, "latin1");
    return bytes;
  };

  it("may be retried as a download without a length, unless a checksum shows that all of it arrived", async () => {
    const bytes = DISK.subarray(0, 100 << 10);
    await withServer({ bytes, fault: () => ({ framing: "chunked" }) }, async ({ origin }) => {
      await assert.rejects(convert(origin, "null:"), { code: "SOURCE_TRUNCATED" });
      await assert.rejects(convert(origin, "null:", { checksum: hash("sha256", DISK) }), { code: "SOURCE_CHECKSUM" });
      await assert.rejects(convert(origin, "null:", { checksum: hash("sha256", bytes) }), {
        code: "FORMAT_INVALID",
        message: /RAW_SHORTER_THAN_LAYOUT/,
      });
    });
  });

  for (const [name, short] of [
    ["partition table", DISK.subarray(0, 64 << 10)],
    ["ISO 9660", volume([32_768, "\x01CD001"], [32_848, "\0\x01"], [32_896, "\0\x08"])],
    ["XFS", volume([0, "XFSB\0\0\x10\0"], [14, "\x01"])],
    ["NTFS", volume([3, "NTFS    \0\x02"], [41, "\x01"], [510, "\x55\xaa"])],
    ["exFAT", volume([3, "EXFAT   "], [73, "\x01"], [108, "\x09"], [510, "\x55\xaa"])],
    ["FAT", volume([11, "\0\x02"], [20, "\x01"], [54, "FAT12"], [510, "\x55\xaa"])],
  ] as const) {
    it(`is refused unless it is accepted: ${name}`, async () => {
      for (const image of [short, zlib.gzipSync(short)]) {
        const { disk, result } = await convertImage(image, { args: ["--accept=RAW_SHORTER_THAN_LAYOUT"] });
        assert.deepEqual([disk?.equals(short), result?.warnings[0]?.code], [true, "RAW_SHORTER_THAN_LAYOUT"]);
        const refused = await convertImage(image);
        assert.deepEqual([refused.status, refused.disk], [3, undefined]);
        assert.match(refused.message, new RegExp(`the ${name} .*truncated`));
      }
    });
  }
});
