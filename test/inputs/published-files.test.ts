import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import * as convert from "../../cmd/convert.ts";
import { compare } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { convertImage } from "../support/drivers/convert-image.ts";
import { expectDisk, expectRefusal, forceStreaming } from "../support/drivers/expect-conversion.ts";
import { runCommand } from "../support/process/command-io.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { DISK, FILES, KINDS, signedGzip, VARIANTS } from "./cases.ts";
import { partitionedDisk, skip, inputBuilder } from "./input-builder.ts";

const make = inputBuilder(DISK);

async function expectFrom(source: string, file: string, expected: Buffer | RegExp, args: string[] = []): Promise<void> {
  const target = path.join(fs.mkdtempSync(`${file}-`), "disk.raw");
  const { status, stderr } = await runCommand(convert, ["--threads=1", ...args, source, target], {
    standardInput: file,
  });
  assert.equal(status, expected instanceof RegExp ? 3 : 0, `${source}: ${stderr}`);
  if (!(expected instanceof RegExp)) return assert.ok(fs.readFileSync(target).equals(expected), source);
  assert.match(stderr, expected);
  assert.deepEqual(fs.readdirSync(path.dirname(target)), []);
}

describe("decant convert from a file, stdin and HTTP", { skip }, () => {
  for (const [index, [name, input, refusal]] of [...KINDS, ...VARIANTS].entries()) {
    it(`${refusal === undefined ? "reads" : "refuses"}: ${name}`, async () => {
      const file = typeof input === "string" ? make(input, FILES) : make("", { out: input });
      for (const source of [file, "-"]) await expectFrom(source, file, refusal ?? DISK);
      // A variant differs only in how it is parsed, so HTTP is tried once for each kind.
      if (index >= KINDS.length) return;
      await withServer({ bytes: fs.readFileSync(file), etag: '"a"' }, async ({ origin }) => {
        await expectFrom(`${origin}/image`, file, refusal ?? DISK);
      });
    });
  }

  it("reads a large 7z from a file or URL, also with --checksum, and spills it from stdin", async () => {
    const disk = partitionedDisk(12 << 20, 9 << 20);
    const file = make("sevenzip -mx=0 large README", { ...FILES, large: disk });
    const bytes = fs.readFileSync(file);
    await expectFrom("-", file, disk);
    await withServer({ bytes, etag: '"a"' }, async ({ origin }) => {
      for (const args of [[], forceStreaming(bytes), ["--limit-rate=10G"]]) {
        for (const source of [file, `${origin}/image`]) await expectFrom(source, file, disk, args);
      }
    });
    await expectRefusal(bytes.subarray(0, -1), "FORMAT_CORRUPT", [/truncated.*volumes/]);
  });

  it("reads the file that --member names without opening the others", async () => {
    for (const line of [
      "zip -P a out.zip noise; infozip disk.img",
      "cp disk.img a.img; sevenzip a.img disk.img noise",
    ]) {
      await expectDisk(fs.readFileSync(make(line, FILES)), DISK, { args: ["--member", "disk.img"] });
    }
  });

  it("verifies the OpenWrt CRC of a file larger than the input window, with either decoder", async () => {
    const disk = partitionedDisk(2 << 20, 1 << 20);
    for (const DECANT_DECODERS of ["auto", "portable"])
      await expectDisk(signedGzip(disk), disk, { env: { DECANT_DECODERS } });
  });

  it("reads zip with the portable decoders, and names the missing library for bzip2, lz4 and lzma", async () => {
    const env = { DECANT_DECODERS: "portable" };
    await expectDisk(fs.readFileSync(make("infozip -fd disk.img README", FILES)), DISK, { env });
    for (const [tool, library] of [
      ["bzip2", /libbz2/],
      ["lz4", /liblz4/],
      ["xz -F lzma", /liblzma/],
    ] as const) {
      await expectRefusal(fs.readFileSync(make(`${tool} < disk.img > out`)), "FORMAT_UNSUPPORTED", [library], { env });
    }
  });
});

describe("a raw disk", { skip }, () => {
  it("is copied without a signature, or with another format's stale magic in its boot sector", async () => {
    const stale = ["QED\0", "\x1f\x8b\x08", "#!/bin/sh\n", "\x7fELF\x02"].map((magic) =>
      Buffer.from(DISK).fill(magic, 0, magic.length, "latin1"),
    );
    const bare = [
      noise(3, 1 << 20),
      Buffer.alloc(1 << 20, 0xff),
      Buffer.alloc(1 << 20, "y\n"),
      Buffer.alloc(4096).fill("{}", 0, 2),
    ];
    for (const disk of [...stale, ...bare]) await expectDisk(disk, disk);
  });

  it("is copied unchanged with --format raw, even if it looks like QED, VHD or text", async () => {
    for (const line of ["image qed out", "image vpc out -o subformat=fixed", "yes | head -c 512 > out"]) {
      const bytes = fs.readFileSync(make(line));
      await expectDisk(bytes, bytes, { args: ["--format", "raw"] });
    }
  });

  it("with a fixed VHD footer loses it in convert and compare, and --format vpc requires the footer", async () => {
    const file = make("image vpc a -o subformat=fixed,force_size=on; gzip < a > out");
    await expectDisk(fs.readFileSync(file), DISK, { args: ["--format", "vpc"] });
    assert.equal((await compare(file, path.join(file, "../disk.img"), { strict: true })).equal, true);
    assert.equal((await convertImage(zlib.gzipSync(DISK), { args: ["--format", "vpc"] })).code, "FORMAT_UNRECOGNISED");
  });
});
