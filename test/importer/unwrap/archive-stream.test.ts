/** Member selection in an archive that is read as a stream. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import type { ChosenMember } from "../../../formats/archives/choose-member.ts";
import { tar } from "../../../formats/archives/tar/tar.ts";
import { FormatError } from "../../../formats/errors.ts";
import { openMemberStream } from "../../../importer/unwrap/archive-stream.ts";
import { readAll } from "../../support/drivers/decode.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { noise } from "../../support/builders/noise.ts";
import { manifestOf, ovaEntries, buildOva, type OvaOptions } from "../../support/builders/ova.ts";
import { buildQcow2 } from "../../support/builders/qcow2.ts";
import { buildTar, oldGnuSparse, type TarEntry } from "../../support/builders/tar.ts";
import { buildStreamOptimized } from "../../support/builders/vmdk.ts";
import { streamOf } from "../../support/fakes/streams.ts";

const MIB = 1024 * 1024;
const disk = buildQcow2({ content: baseDisk(300_000) });
const other = buildQcow2({ content: baseDisk(65_536, 3) });
const text = Buffer.from("nothing but words\n".repeat(100));

async function read(archive: Uint8Array, wanted?: string, chunkSize?: (i: number) => number): Promise<Buffer> {
  return await readAll(await openMemberStream(tar, streamOf(archive, chunkSize), wanted));
}

async function assertRefused(archive: Uint8Array, code: string, pattern: RegExp, wanted?: string): Promise<void> {
  await assert.rejects(read(archive, wanted), (error) => {
    assert.ok(error instanceof FormatError, String(error));
    assert.match(`${error.message}. ${error.remedy ?? ""}`, pattern);
    assert.equal(error.code, code);
    return true;
  });
}

describe("openMemberStream", () => {
  const notes: TarEntry = { name: "notes.txt", content: text };
  const readme: TarEntry = { name: "README", content: text };
  const image: TarEntry = { name: "disk.qcow2", content: disk };
  for (const [where, entries] of [
    ["alone", [image]],
    ["first", [image, notes, readme]],
    ["in the middle", [notes, image, readme]],
    ["last", [notes, readme, image]],
  ] as const) {
    it(`returns the disk when it is ${where}, for any chunk size`, async () => {
      const archive = buildTar(entries);
      for (const chunkSize of [undefined, (i: number) => 1 + ((i * 7919) % 3000), () => 64 * 1024]) {
        assert.ok((await read(archive, undefined, chunkSize)).equals(disk));
      }
    });
  }

  it("returns the only file, whatever its content or size", async () => {
    assert.ok((await read(buildTar([notes]))).equals(text));
    const large = baseDisk(9 * MIB);
    assert.ok((await read(buildTar([{ name: "disk.raw", content: large }]))).equals(large));
    assert.equal((await read(buildTar([{ name: "empty", content: new Uint8Array(0) }]))).length, 0);
  });

  it("rejects several files without a disk signature and lists them", async () => {
    await assertRefused(buildTar([notes, readme]), "FORMAT_UNSUPPORTED", /notes\.txt.*README.*option member/);
  });

  it("rejects an archive with two disks unless one is requested", async () => {
    const archive = buildTar([image, { name: "data.qcow2", content: other }, notes]);
    await assertRefused(archive, "FORMAT_UNSUPPORTED", /2 disks: .*disk\.qcow2.*data\.qcow2/);
    assert.ok((await read(archive, "data.qcow2")).equals(other));
  });

  it("suggests --member if the disk follows a large unidentified file", async () => {
    const large: TarEntry = { name: "large.bin", content: Buffer.alloc(9 * MIB + 1, "x") };
    await assertRefused(
      buildTar([large, image]),
      "FORMAT_UNSUPPORTED",
      /"disk\.qcow2" was identified only after the stream had passed it.*option member "disk\.qcow2"/,
    );
    assert.ok((await read(buildTar([large, image]), "disk.qcow2")).equals(disk));
  });

  it("skips a large PDF, and selects it only if it is the only file and the format is raw", async () => {
    const manual = { name: "Manual.pdf", content: Buffer.concat([Buffer.from("%PDF-1.4\n"), randomBytes(9 * MIB)]) };
    assert.ok((await read(buildTar([manual, image]))).equals(disk));
    await assertRefused(buildTar([manual]), "FORMAT_UNRECOGNISED", /PDF.*not a disk image/);
    const asRaw = await openMemberStream(tar, streamOf(buildTar([manual])), undefined, { isRaw: true });
    assert.ok((await readAll(asRaw)).equals(manual.content));
  });

  it("selects the image beside a larger unidentified file, and warns about that file", async () => {
    const archive = buildTar([image, { name: "data", content: Buffer.alloc(MIB, "\x01\x02\x03") }]);
    const messages: string[] = [];
    const onChosen = ({ warnings }: ChosenMember) =>
      messages.push(...warnings.map(({ code, message }) => `${code} ${message}`));
    assert.ok((await readAll(await openMemberStream(tar, streamOf(archive), undefined, { onChosen }))).equals(disk));
    assert.match(messages.join(), /^ARCHIVE_MEMBER_IGNORED .*"disk\.qcow2".*"data"$/);
  });

  it("rejects a duplicate member name, unless the first member is still buffered", async () => {
    for (const second of [other, text]) {
      const archive = buildTar([image, { name: "disk.qcow2", content: second }]);
      await assertRefused(archive, "FORMAT_UNSUPPORTED", /after the stream had passed it/);
    }
    const small = buildTar([
      { name: "a", content: text },
      { name: "a", content: Buffer.from("later") },
    ]);
    assert.equal((await read(small)).toString(), "later", "the first member was buffered");
  });

  it("returns the member requested by path or base name, and lists the members if it is missing", async () => {
    const archive = buildTar([
      { name: "images/a.qcow2", content: other },
      { name: "images/b.qcow2", content: disk },
      notes,
    ]);
    assert.ok((await read(archive, "b.qcow2")).equals(disk));
    assert.ok((await read(archive, "images/a.qcow2")).equals(other));
    assert.ok((await read(archive, "notes.txt")).equals(text));
    await assertRefused(archive, "FORMAT_UNRECOGNISED", /"c\.qcow2".*images\/a\.qcow2/, "c.qcow2");
  });

  it("fills the holes of a sparse member with zeros", async () => {
    const sparse = Buffer.alloc(2 * MIB);
    disk.copy(sparse, 0, 0, 70_000);
    sparse.fill(7, 1_500_000, 1_600_000);
    const ranges = [
      [0, 70_144],
      [1_499_648, 100_864],
      [2 * MIB, 0],
    ] as const;
    const archive = Buffer.concat([oldGnuSparse("disk.img", sparse, ranges), buildTar([notes])]);
    assert.ok((await read(archive)).equals(sparse));
  });

  it("reads and ignores data after the end of the archive", async () => {
    const archive = Buffer.concat([buildTar([image]), Buffer.alloc(20 * 512), Buffer.from("junk")]);
    let served = 0;
    const stream = streamOf(archive);
    const counted = {
      async read(into: Uint8Array): Promise<number> {
        const count = await stream.read(into);
        served += count;
        return count;
      },
      close: () => undefined,
    };
    assert.ok((await readAll(await openMemberStream(tar, counted, undefined))).equals(disk));
    assert.equal(served, archive.length, "an outer decoder must reach its trailer");
  });

  it("reports where an archive is truncated", async () => {
    const archive = buildTar([image, notes]);
    await assertRefused(
      archive.subarray(0, 512 + 1000),
      "FORMAT_CORRUPT",
      /ends inside its member "disk\.qcow2".*truncated/,
    );
    await assertRefused(archive.subarray(0, archive.length - 1024 - 2048), "FORMAT_CORRUPT", /ends/);
    await assertRefused(archive.subarray(0, 100), "FORMAT_CORRUPT", /truncated at offset 100/);
    const waiting = buildTar([notes, image]);
    await assertRefused(waiting.subarray(0, 700), "FORMAT_CORRUPT", /ends inside its member "notes\.txt"/);
  });

  it("refuses an archive without files", async () => {
    await assertRefused(buildTar([{ name: "folder/", type: "5" }]), "FORMAT_INVALID", /no regular file/);
  });

  it("closes the underlying stream on close", async () => {
    let closes = 0;
    const inner = streamOf(buildTar([image]));
    const stream = await openMemberStream(
      tar,
      { read: (into) => inner.read(into), close: () => void (closes += 1) },
      undefined,
    );
    await stream.close();
    assert.equal(closes, 1);
  });
});

describe("openMemberStream on an OVA", () => {
  const vmdk = buildStreamOptimized(baseDisk(256 * 512));
  const options: OvaOptions = { disks: [{ name: "disk1.vmdk", content: vmdk }], manifest: "sha256" };
  for (const order of [
    ["ovf", "mf", "disks"],
    ["ovf", "disks", "mf"],
    ["disks", "ovf", "mf"],
  ] as const) {
    it(`verifies the disk against the manifest (order: ${order.join(", ")})`, async () => {
      for (const manifest of ["sha1", "sha256"] as const) {
        assert.ok((await read(buildOva({ ...options, order, manifest }))).equals(vmdk));
        const entries = ovaEntries({ ...options, order, manifest }).map((entry) => {
          return entry.name === "disk1.vmdk" ? { ...entry, content: Buffer.from(vmdk).fill(1, 5000, 5001) } : entry;
        });
        await assertRefused(buildTar(entries), "FORMAT_CORRUPT", /disk1\.vmdk/);
      }
    });
  }

  it("rejects a SHA-512 manifest that follows the disk", async () => {
    const late = buildOva({ ...options, order: ["ovf", "disks", "mf"], manifest: "sha512" });
    await assertRefused(
      late,
      "FORMAT_UNSUPPORTED",
      /sha512.*Extract the OVA, and name its .ovf file with the option follow/,
    );
    assert.ok((await read(buildOva({ ...options, manifest: "sha512" }))).equals(vmdk));
  });

  it("verifies the descriptor against the manifest", async () => {
    const entries = ovaEntries({ ...options, manifest: "sha256" });
    const forged = manifestOf([{ name: "vm.ovf", content: Buffer.from("else") }], "sha256");
    const changed = entries.map((entry) =>
      entry.name === "vm.mf" ? { ...entry, content: Buffer.from(forged) } : entry,
    );
    await assertRefused(buildTar(changed), "FORMAT_CORRUPT", /vm\.ovf/);
  });

  it("fails if a trailing descriptor names a disk that the stream has skipped", async () => {
    const entries: TarEntry[] = [
      { name: "other.vmdk", content: vmdk },
      { name: "disk1.vmdk", content: vmdk },
      ...ovaEntries({ disks: [{ name: "disk1.vmdk", content: undefined }] }),
    ];
    await assertRefused(
      buildTar(entries),
      "FORMAT_UNSUPPORTED",
      /"disk1\.vmdk" was identified only after the stream had passed it/,
    );
  });

  it("fails if the descriptor comes between a wrongly selected file and the disk", async () => {
    const entries: TarEntry[] = [
      { name: "other.vmdk", content: vmdk },
      ...ovaEntries({ disks: [{ name: "disk1.vmdk", content: Buffer.from(vmdk).fill(2, 9000) }] }),
    ];
    await assertRefused(
      buildTar(entries),
      "FORMAT_UNSUPPORTED",
      /"disk1\.vmdk" was identified only after the stream had passed it/,
    );
  });
});

describe("the advice for a streamed VMDK of several files", () => {
  const descriptor = (name: string, ...extents: string[]): TarEntry => ({
    name,
    content: Buffer.from(`# Disk DescriptorFile\nversion=1\ncreateType="custom"\n${extents.join("\n")}\n`),
  });
  const flat = (name: string, content: Buffer, size = content.length): TarEntry[] => [
    { name: `vm/${name}-flat.vmdk`, content },
    descriptor(`vm/${name}.vmdk`, `RW ${size / 512} FLAT "${name}-flat.vmdk" 0`),
  ];
  const [small, large] = [noise(0, 65_536), noise(0, 9 * MIB)];

  it("names the flat extent, which can be selected", async () => {
    for (const entries of [flat("a", small), flat("a", large), flat("a", large).reverse()]) {
      await assertRefused(buildTar(entries), "FORMAT_UNSUPPORTED", /member "vm\/a-flat.vmdk"\.$/);
    }
    assert.ok((await read(buildTar(flat("a", large)), "vm/a-flat.vmdk")).equals(large));
  });

  it("offers the flat extent of each disk", async () => {
    for (const content of [small, large]) {
      const archive = buildTar([...flat("a", content), ...flat("b", small)]);
      await assertRefused(archive, "FORMAT_UNSUPPORTED", /member: "vm\/a-flat.vmdk", "vm\/b-flat.vmdk"\.$/);
    }
  });

  it("offers no member that would give another disk", async () => {
    const halves = ["one", "two"].map((name) => ({ name, content: large }));
    for (const entries of [
      flat("longer", large, MIB),
      flat("image", Buffer.concat([disk], MIB)),
      [...halves, descriptor("a.vmdk", ...halves.map(({ name }) => `RW ${large.length / 512} FLAT "${name}" 0`))],
    ]) {
      await assertRefused(buildTar(entries), "FORMAT_UNSUPPORTED", /cannot be joined.*into one file\.$/);
    }
  });
});
