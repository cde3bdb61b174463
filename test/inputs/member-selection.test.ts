/**
 * Choosing the disk among other files, in archives, container images and artifacts.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import {
  buildArtifact,
  buildImage,
  buildIndex,
  buildLayer,
  file,
  ociArchive,
  type BuiltImage,
  type BuiltLayer,
} from "../support/builders/container-image.ts";
import { noise } from "../support/builders/noise.ts";
import { buildOvf, ovaEntries } from "../support/builders/ova.ts";
import { buildTar, type TarEntry } from "../support/builders/tar.ts";
import { convertFile, convertImage, type ConvertedImage } from "../support/drivers/convert-image.ts";
import { assertDisk, assertRefusal, expectDisk, expectRefusal } from "../support/drivers/expect-conversion.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { partitionedDisk, skip, inputBuilder } from "./input-builder.ts";
import { convert as convertSource, map } from "../../importer/index.ts";

const DISK = partitionedDisk(256 << 10);
const OTHER = partitionedDisk(128 << 10);
const make = inputBuilder(DISK);

const SEED = Buffer.alloc(64 << 10);
SEED.write("\x01CD001", 32_768, "latin1");
SEED.write("cidata ", 32_808);
SEED.writeUInt32LE(32, 32_848);
SEED.writeUInt16LE(2048, 32_896);

const COMPANIONS = {
  "seed.iso": SEED,
  ".keep": Buffer.from("1\n"),
  README: Buffer.from("Boot this disk.\n"),
  "OVMF_VARS.fd": Buffer.alloc(512 << 10).fill("_FVH", 40, 44),
};

async function convert(image: BuiltImage, ...args: string[]): Promise<ConvertedImage> {
  return await withTemporaryFolder(async (folder) => {
    const archive = path.join(folder, "image.tar");
    fs.writeFileSync(archive, ociArchive(image));
    return await convertFile(`oci-archive:${archive}`, folder, { args });
  });
}

function blob(title: string, bytes: Buffer): BuiltLayer {
  return { bytes, diffId: "", annotations: { "org.opencontainers.image.title": title } };
}

describe("a companion file next to the disk", () => {
  const disk = file("disk/os.img", DISK);
  for (const [name, content] of Object.entries(COMPANIONS)) {
    const beside = file(`disk/${name}`, content);

    it(`is ignored in a tar, a container image and an OCI artifact: ${name}`, async () => {
      for (const files of [
        [disk, beside],
        [beside, disk],
      ]) {
        await expectDisk(buildTar(files), DISK, { args: ["--strict"] });
        assertDisk(await convert(buildImage([buildLayer(files)]), "--strict"), DISK);
        assertDisk(await convert(buildImage(files.map((one) => buildLayer([one]))), "--strict"), DISK);
      }
      assertDisk(await convert(buildArtifact([blob(name, content), blob("os.img", DISK)]), "--strict"), DISK);
    });
  }

  it("is imported if it is a cloud-init ISO and there is no other disk", async () => {
    await expectDisk(buildTar([file("README", COMPANIONS.README), file("seed.iso", SEED)]), SEED);
    assertDisk(await convert(buildImage([buildLayer([file("disk/seed.iso", SEED)])])), SEED);
  });

  it("fails the import if it is text named *.qcow2, rather than using a lower layer's disk", async () => {
    const layers = [buildLayer([disk]), buildLayer([file("disk/new.qcow2", "Not found\n")])];
    assertRefusal(await convert(buildImage(layers)), "FORMAT_UNRECOGNISED", [/text file/]);
  });

  it("does not silently replace an archive's member that is named like a disk and is none", async () => {
    for (const content of ["<html><body>404</body></html>", ""]) {
      const broken = file("vm/disk.qcow2", content);
      await expectRefusal(buildTar([broken, file("vm/seed.iso", SEED)]), "FORMAT_UNSUPPORTED", [/named like a disk/]);
      await expectRefusal(buildTar([broken, file("vm/tools.img", DISK)]), "FORMAT_INVALID", [/ARCHIVE_MEMBER_IGNORED/]);
    }
  });

  it("is ignored if it is an Office document", { skip }, async () => {
    const line = "mkdir word; echo text > word/document.xml; zip -q a.docx word/document.xml; infozip a.docx disk.img";
    await expectDisk(fs.readFileSync(make(line)), DISK);
  });

  it("is ignored if 7-Zip packed it with BCJ2, unless it is the largest file", { skip }, async () => {
    const archive = (length: number): Buffer =>
      fs.readFileSync(make("sevenzip -mf=BCJ2 tool; sevenzip -mf=off disk.img", { tool: noise(1, length) }));
    await expectDisk(archive(4096), DISK);
    await expectRefusal(archive(2 * DISK.length), "FORMAT_UNSUPPORTED", [/BCJ2/]);
  });
});

describe("--member", () => {
  it("takes a path for a whole name, not for the end of another", async () => {
    const archive = buildTar([file("old/vm/disk.img", OTHER), file("other.img", DISK)]);
    await expectRefusal(archive, "FORMAT_UNRECOGNISED", [/has no file/], { args: ["--member=vm/disk.img"] });
  });

  it("does not fall back to a compressed disk that is named like an archive", async () => {
    const archive = buildTar([file("disk1.tar.gz", zlib.gzipSync(DISK))]);
    await expectRefusal(archive, "FORMAT_UNRECOGNISED", [/has no file/], { args: ["--member=disk2.tar.gz"] });
  });

  it("prefers the descriptor of exactly that name, wherever it is, and ignores the other's manifest", async () => {
    const machine = (folder: string, contents: Buffer[], manifest?: "sha256"): TarEntry[] =>
      ovaEntries({ disks: contents.map((content, index) => ({ name: `${index}.img`, content })), manifest }).map(
        (entry, index) => ({
          ...entry,
          name: folder + (index === 0 ? "vm.ovf" : entry.name.replace(/.*\.mf$/, "vm.mf")),
        }),
      );
    const args = ["--member=vm.ovf", "--strict"];
    for (const old of [machine("old/", [OTHER], "sha256"), machine("old/", [OTHER, OTHER])]) {
      await expectDisk(buildTar([...old, ...machine("", [DISK])]), DISK, { args });
      await expectDisk(buildTar([...machine("", [DISK]), ...old]), DISK, { args });
    }
    await expectDisk(buildTar(machine("new/", [DISK], "sha256")), DISK, { args });
    const two = buildTar([...machine("old/", [OTHER]), ...machine("new/", [DISK])]);
    await expectRefusal(two, "FORMAT_UNSUPPORTED", [/two OVF descriptors/], { args });
  });

  for (const name of ["disk.img", "vm.tar"]) {
    it(`selects an inner archive, and a member of the same name in it: ${name}`, async () => {
      const pair = [file(name, DISK), file("other.img", OTHER)];
      for (const files of [pair, pair.toReversed()]) {
        const archive = [file(`disk/${name}`, buildTar(files)), file("disk/z.img", OTHER)];
        await expectDisk(buildTar(archive), DISK, { args: ["--member", name] });
        await expectDisk(buildTar(archive), OTHER, { args: [`--member=disk/${name}/other.img`] });
        assertDisk(await convert(buildImage([buildLayer(archive)]), "--member", name), DISK);
      }
    });
  }

  it("leads into an archive in a container image or an artifact", async () => {
    const ova = buildTar([file("d1.img", OTHER), file("d2.img", DISK)]);
    const image = buildImage([
      buildLayer([file("disk/u.ova", buildTar([file("d2.img", OTHER)])), file("disk/v.ova", ova)]),
    ]);
    for (const outer of ["v.ova", "disk/v.ova", "/disk/v.ova"])
      assertDisk(await convert(image, `--member=${outer}/d2.img`), DISK);
    assertRefusal(await convert(image, "--member=v.ova/d3.img"), "FORMAT_UNRECOGNISED", [/no file "d3.img"/]);
    assertRefusal(await convert(image, "--member=w.ova/d2.img"), "FORMAT_UNSUPPORTED", [/2 files/]);
    assertDisk(await convert(buildArtifact([blob("a.img", OTHER), blob("v.ova", ova)]), "--member=v.ova/d2.img"), DISK);
  });

  it("checks the only manifest if it names a descriptor of another name", async () => {
    const [ovf, manifest] = ovaEntries({ disks: [{ name: "a.img", content: DISK }], manifest: "sha256" });
    const damaged = file("a.img", Buffer.from(DISK).fill(1, 9000, 9001));
    const archive = buildTar([{ ...ovf, name: "new.ovf" }, manifest, damaged]);
    await expectRefusal(archive, "FORMAT_CORRUPT", [], { args: ["--member=new.ovf"] });
  });
});

describe("every name that a refusal lists selects its disk", () => {
  const pair = [file("a.img", DISK), file("b.img", OTHER)];
  const ovfOf = (names: string[], chunkSize?: number): string =>
    buildOvf({ disks: names.map((name) => ({ name, content: name.includes("b") ? OTHER : DISK, chunkSize })) });
  const inner = pair.map((one, index) => file(`${index}.ova`, buildTar([one])));

  async function assertNamesWork(run: (...args: string[]) => Promise<ConvertedImage>): Promise<void> {
    const names = [...(await run()).message.matchAll(/"([^"]+)"/g)].map((found) => found[1]);
    assert.equal(names.length, 2);
    for (const [index, disk] of [DISK, OTHER].entries()) assertDisk(await run("--member", names[index]), disk);
  }

  for (const [what, entries] of Object.entries({
    "long paths": pair.map((one) => ({ ...one, prefix: "d".repeat(120) })),
    "two inner archives": inner,
    "two disks in an inner archive": [file("vm.ova", buildTar(pair))],
    "percent-encoded references": [
      file("vm/vm.ovf", ovfOf(["d/a%201", "d/b%201"])),
      file("vm/d/a 1", DISK),
      file("vm/d/b 1", OTHER),
    ],
    "disks in chunks": [
      file("vm.ovf", ovfOf(["a", "b"], OTHER.length)),
      file("a.000000000", DISK.subarray(0, OTHER.length)),
      file("a.000000001", DISK.subarray(OTHER.length)),
      file("b.000000000", OTHER),
    ],
    "two descriptors": [file("1.ovf", ovfOf(["a.img"])), file("2.ovf", ovfOf(["b.img"])), ...pair],
  })) {
    it(`in a file and in a stream: ${what}`, async () => {
      for (const archive of [buildTar(entries), zlib.gzipSync(buildTar(entries))])
        await assertNamesWork((...args) => convertImage(archive, { args }));
    });
  }

  it("in a container image with two archives, or with an archive of two disks", async () => {
    for (const files of [
      pair.map((one, index) => file(`disk/${index}.ova`, buildTar([one]))),
      [file("disk/vm.ova", buildTar(pair))],
    ])
      await assertNamesWork((...args) => convert(buildImage([buildLayer(files)]), ...args));
  });

  it("with the inner archive's name in front, if a stream cannot keep that", async () => {
    const archive = zlib.gzipSync(buildTar([file("vm.ova", buildTar([...pair, file("c", Buffer.alloc(8 << 20))]))]));
    await assert.rejects(convertSource(Readable.from([archive]), "null:", { member: "b.img" }), {
      remedy: /member "vm.ova\/b.img"/,
    });
    assertDisk(await convertImage(archive, { args: ["--member=b.img"] }), OTHER);
    assertDisk(await convertImage(archive, { args: ["--member=vm.ova/b.img"] }), OTHER);
  });
});

describe("a flat VMDK in an archive", () => {
  const extent = `RW ${DISK.length / 512} VMFS "a-flat.vmdk"\n`;
  const descriptor = (lines: string): TarEntry => file("vm/a.vmdk", `# Disk DescriptorFile\nversion=1\n${lines}`);
  const flat = file("vm/a-flat.vmdk", DISK);

  it("converts from its single extent file, whether that precedes or follows the descriptor", async () => {
    await expectDisk(buildTar([descriptor(extent), flat]), DISK);
    await expectDisk(buildTar([flat, descriptor(extent)]), DISK);
  });

  it("is refused as a stream when the extent is not the whole disk", async () => {
    for (const lines of [
      `parentCID=12345678\n${extent}`,
      `${extent}RW 8 ZERO\n`,
      extent.replace("RW ", "RW 1"),
      extent.replace("\n", " 8\n"),
    ]) {
      const archive = zlib.gzipSync(buildTar([flat, descriptor(lines)]));
      await expectRefusal(archive, "FORMAT_UNSUPPORTED", [/2 disks/]);
    }
  });

  it("follows the descriptor in a local tar: a zero extent is added, and a short extent is refused", async () => {
    const convertWith = (lines: string) => convertImage(buildTar([flat, descriptor(lines)]));
    assertDisk(await convertWith(`${extent}RW 8 ZERO\n`), Buffer.concat([DISK, Buffer.alloc(4096)]));
    assertRefusal(await convertWith(extent.replace("\n", " 8\n")), "FORMAT_CORRUPT", [/the descriptor says/]);
    assertRefusal(await convertWith(`parentCID=12345678\n${extent}`), "FORMAT_UNSUPPORTED", [/2 disks/]);
  });
});

describe("a container image with disks in two layers", () => {
  const base = buildLayer([file("disk/a.img", OTHER)]);
  const top = buildLayer([file("disk/b.img", DISK)]);

  it("converts the top layer's disk only if that is accepted, or the disk that --member names", async () => {
    const image = buildImage([base, top]);
    assertDisk(await convert(image, "--accept=IMAGE_DISK_IGNORED"), DISK);
    assertRefusal(await convert(image), "FORMAT_INVALID", [/disk\/a.img.*IMAGE_DISK_IGNORED/]);
    assertDisk(await convert(image, "--strict", "--member=a.img"), OTHER);
  });

  it("gives map the same warning", () =>
    withTemporaryFolder(async (folder) => {
      fs.writeFileSync(`${folder}/image.tar`, ociArchive(buildImage([base, top])));
      assert.equal((await map(`oci-archive:${folder}/image.tar`)).warnings[0]?.code, "IMAGE_DISK_IGNORED");
    }));

  it("does not warn if the lower disk is overwritten or whited out", async () => {
    assertDisk(await convert(buildImage([base, buildLayer([file("disk/a.img", DISK)])]), "--strict"), DISK);
    assertDisk(await convert(buildImage([base, buildLayer([file("disk/.wh.a.img", "")]), top]), "--strict"), DISK);
  });

  it("warns if the lower layer is damaged", async () => {
    const { result } = await convert(buildImage([{ ...base, bytes: base.bytes.subarray(0, 40) }, top]));
    assert.equal(result?.warnings[0]?.code, "IMAGE_LAYER_UNCHECKED");
  });
});

describe("an OCI index with two manifests for one platform", () => {
  const index = (build: (disk: Buffer) => BuiltImage): BuiltImage =>
    buildIndex(
      Object.entries({ applehv: OTHER, qemu: DISK }).map(([disktype, disk]) => ({
        image: build(disk),
        fields: { platform: { os: "linux", architecture: "x86_64" }, annotations: { disktype } },
      })),
    );
  for (const [kind, image] of Object.entries({
    artifacts: index((disk) => buildArtifact([blob("disk", disk)])),
    images: index((disk) => buildImage([buildLayer([file("disk/a.img", disk)])])),
  })) {
    it(`converts the first with a warning, or the one that --member names: ${kind}`, async () => {
      const amd64 = "--architecture=amd64";
      assertDisk(await convert(image, "--architecture=x86_64"), OTHER);
      assertRefusal(await convert(image, amd64, "--strict"), "FORMAT_INVALID", [/"qemu"/]);
      assertDisk(await convert(image, amd64, "--strict", "--member=qemu"), DISK);
      assertRefusal(await convert(image, amd64, "--member=qmeu"), "FORMAT_UNRECOGNISED", [/no file "qmeu"/]);
    });
  }
});

describe("an OCI artifact with an image config", () => {
  it("converts the blob that has a title annotation", async () => {
    assertDisk(await convert(buildImage([blob("disk.img", DISK)])), DISK);
  });
});
