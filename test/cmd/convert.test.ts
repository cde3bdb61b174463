import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as convert from "../../cmd/convert.ts";
import type { ConvertJson } from "../../cmd/convert.ts";
import { sampleBytes, samples } from "../support/builders/sample-images.ts";
import { convertImage } from "../support/drivers/convert-image.ts";
import { golden } from "../support/golden.ts";
import { runCommand, type CommandResult } from "../support/process/command-io.ts";
import { withFolder } from "../support/system/loop-device.ts";

const SAMPLES = [
  "qcow2/dirty.qcow2",
  "ova/sample.ova",
  "gzip/patterned.tar.gz",
  "xz/patterned.qcow2.xz",
  "qcow2/backing-file.qcow2",
];

/** Converts the sample in a temporary folder, and returns the files that are left there. */
async function inFolder(
  sample: string,
  args: (image: string, folder: string) => readonly string[],
  prepare: (folder: string) => void = () => undefined,
): Promise<CommandResult & { readonly files: readonly string[]; readonly disk: Buffer | undefined }> {
  return await withFolder(async (folder) => {
    const image = path.join(folder, "image");
    fs.writeFileSync(image, sampleBytes(sample));
    prepare(folder);
    const result = await runCommand(convert, ["--threads", "1", ...args(image, folder)]);
    const disk = path.join(folder, "disk.raw");
    return {
      ...result,
      stdout: result.stdout.replaceAll(folder, "FOLDER"),
      stderr: result.stderr.replaceAll(folder, "FOLDER"),
      files: fs.readdirSync(folder).sort(),
      disk: fs.existsSync(disk) ? fs.readFileSync(disk) : undefined,
    };
  });
}

describe("decant convert --json", () => {
  it("prints one JSON object on success and on failure", async () => {
    const lines: string[] = [];
    for (const sample of SAMPLES) {
      const args = (image: string, folder: string): string[] => [
        "--json",
        "--digest",
        image,
        path.join(folder, "disk.raw"),
      ];
      const { stdout, stderr } = await inFolder(sample, args);
      assert.equal(stderr, "");
      const printed = JSON.parse(stdout) as Partial<ConvertJson>;
      if (printed.seconds !== undefined) {
        assert.ok(printed.seconds > 0 && (printed.maxRssBytes ?? 0) > 2 ** 20);
        // These vary between runs.
        const stages = Object.fromEntries(Object.keys(printed.stages ?? {}).map((name) => [name, "MS"]));
        Object.assign(printed, {
          seconds: "SECONDS",
          stages,
          maxRssBytes: "BYTES",
          bottleneck: undefined,
          cpuUse: undefined,
        });
      }
      lines.push(`${sample}\n${JSON.stringify(printed, undefined, 2)}\n`);
    }
    const text = lines.join("\n");
    assert.equal(
      text,
      golden("cmd/convert-json.txt", () => text),
    );
  });

  it("reports the digest that the sample manifest records", async () => {
    for (const { name, contentSha256 } of samples()
      .filter(({ refused, wrappers }) => refused === undefined && wrappers.length < 2)
      .slice(0, 12)) {
      const { result, status } = await convertImage(sampleBytes(name), { args: ["--digest"], threads: 1 });
      assert.deepEqual([status, result?.digest], [0, contentSha256], name);
    }
  });
});

describe("decant convert", () => {
  it("prints only warnings with -q, and takes -f vhd for vpc", async () => {
    const vhd = await inFolder("vpc/fixed.vhd", (image) => ["-q", "-f", "vhd", image, "null:"]);
    assert.deepEqual([vhd.status, vhd.stdout, vhd.stderr], [0, "", ""]);
    const warned = await inFolder("vpc/fixed.vhd", (image) => ["-q", "--digest", "-O", "qcow2", image, `${image}.out`]);
    assert.match(warned.stderr, /^decant: warning: .*\[DIGEST_NOT_OF_TARGET\]\n$/);
  });

  const toDisk =
    (...options: string[]) =>
    (image: string, folder: string): string[] => [...options, image, path.join(folder, "disk.raw")];

  it("prints the summary on stderr, and only the --digest line on stdout", async () => {
    const quiet = await inFolder("qcow2/plain.qcow2", toDisk());
    assert.deepEqual([quiet.status, quiet.stdout, quiet.files], [0, "", ["disk.raw", "image"]]);
    assert.match(quiet.stderr, /^FOLDER\/disk\.raw: 4\.00 MiB disk from FOLDER\/image \(qcow2\) in /);
    const { stdout, disk } = await inFolder("qcow2/plain.qcow2", toDisk("--digest"));
    assert.ok(disk !== undefined);
    assert.equal(stdout, `${createHash("sha256").update(disk).digest("hex")}  FOLDER/disk.raw\n`);
  });

  it("replaces an existing target only with --force, and keeps it when the conversion fails", async () => {
    const old = (folder: string): void => fs.writeFileSync(path.join(folder, "disk.raw"), "old");
    const kept = await inFolder("qcow2/plain.qcow2", toDisk(), old);
    assert.deepEqual([kept.status, kept.disk?.toString()], [2, "old"]);
    assert.match(kept.stderr, /--force/);
    const replaced = await inFolder("qcow2/plain.qcow2", toDisk("--force"), old);
    assert.deepEqual([replaced.status, replaced.disk?.length], [0, 4_195_840]);
    const refused = await inFolder("qcow2/encrypted.qcow2", toDisk("--force"), old);
    assert.deepEqual([refused.status, refused.disk?.toString(), refused.files], [3, "old", ["disk.raw", "image"]]);
  });

  it("refuses a target that is the source or a symlink to it", async () => {
    const itself = await inFolder("qcow2/plain.qcow2", (image) => ["--force", image, image]);
    assert.deepEqual([itself.status, itself.files], [2, ["image"]]);
    assert.match(itself.stderr, /is the same as the source/);
    const link = (folder: string): void => fs.symlinkSync("image", path.join(folder, "disk.raw"));
    assert.equal((await inFolder("qcow2/plain.qcow2", toDisk("--force"), link)).status, 2);
  });

  it("exits with the status of each error class and leaves no target", async () => {
    const wrong = `sha1:${"0".repeat(40)}`;
    const rows: readonly [number, RegExp, (image: string, folder: string) => string[]][] = [
      [2, /USAGE/, (image, folder) => ["--size", "1Mi", image, path.join(folder, "disk.raw")]],
      [3, /FORMAT_UNRECOGNISED/, (image, folder) => ["--format", "vmdk", image, path.join(folder, "disk.raw")]],
      [3, /FORMAT_INVALID/, (image, folder) => ["--strict", image, path.join(folder, "disk.raw")]],
      [5, /SOURCE_NOT_FOUND/, (image, folder) => [`${image}2`, path.join(folder, "disk.raw")]],
      [6, /SOURCE_CHECKSUM/, (image, folder) => ["--checksum", wrong, image, path.join(folder, "disk.raw")]],
    ];
    for (const [status, code, args] of rows) {
      const result = await inFolder("parallels/expanding.hds", args);
      assert.deepEqual([result.status, result.stdout, result.files], [status, "", ["image"]], result.stderr);
      assert.match(result.stderr, code);
    }
  });

  it("writes no file when the target is null:", async () => {
    const { status, files, stderr } = await inFolder("qcow2/zstd.qcow2", (image) => [image, "null:"]);
    assert.deepEqual([status, files], [0, ["image"]]);
    assert.match(stderr, /^null: 4\.00 MiB disk/);
  });

  it("writes the same disk with DECANT_DECODERS=portable", async () => {
    for (const sample of ["qcow2/zlib.qcow2", "xz/patterned.raw.xz", "zstd/patterned.raw.zst"]) {
      const auto = await convertImage(sampleBytes(sample));
      const portable = await convertImage(sampleBytes(sample), { env: { DECANT_DECODERS: "portable" } });
      assert.ok(auto.disk !== undefined && portable.disk?.equals(auto.disk));
    }
  });
});

it("the summary names the checks that passed, and no others", async () => {
  const sum = createHash("sha256").update(sampleBytes("qcow2/zlib.qcow2")).digest("hex");
  for (const [flags, checks] of [
    [[], null],
    [["--verify"], ["verified"]],
    [["--checksum", sum], ["checksum"]],
    [
      ["--verify", "--checksum", "FOLDER/SHA256SUMS"],
      ["checksum", "verified"],
    ],
    [["--verify", "--checksum", "0".repeat(64)], null],
  ]) {
    const { stderr } = await inFolder(
      "qcow2/zlib.qcow2",
      (image, folder) => [...flags, image, "FOLDER/disk.raw"].map((arg) => arg.replace("FOLDER", folder)),
      (folder) => fs.writeFileSync(path.join(folder, "SHA256SUMS"), `${sum}  image\n`),
    );
    assert.deepEqual(stderr.match(/(?<=^ {2})(?:checksum|verified)(?=:)/gm), checks);
  }
});
