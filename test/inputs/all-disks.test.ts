/**
 * --all-disks, and inspect's list of disks.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { hash } from "node:crypto";
import fs from "node:fs";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { convert, convertAllDisks, inspect } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { buildOva, buildOvf, manifestOf, ovaEntries } from "../support/builders/ova.ts";
import { buildTar } from "../support/builders/tar.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const [A, B, BLANK] = [noise(1, 128 << 10), noise(2, 256 << 10), Buffer.alloc(1 << 20)];
const disks = [
  { name: "a.img", content: A, capacity: A.length },
  { name: "disk1.raw", content: B, capacity: B.length },
];
const drive = (resource: string) =>
  `<Item><HostResource>ovf:/${resource}</HostResource><ResourceType>17</ResourceType></Item>`;

/** The VM has B, a blank disk whose size is a property, and A. */
const OVF = buildOvf({ disks })
  .replace(
    "</DiskSection>",
    '<Disk ovf:diskId="data" ovf:capacity="${size}" ovf:capacityAllocationUnits="byte * 2^20"/>$&',
  )
  .replace(
    "</VirtualSystem>",
    `<ProductSection><Property ovf:key="size" ovf:value="1"/></ProductSection>
    <VirtualHardwareSection>${["disk/disk2", "disk/data", "disk/disk1"].map(drive).join("")}</VirtualHardwareSection>$&`,
  );

function packed(ovf: string, files = disks) {
  const entries = [{ name: "vm.ovf", content: Buffer.from(ovf) }, ...files];
  return Buffer.from(buildTar([...entries, { name: "vm.mf", content: Buffer.from(manifestOf(entries, "sha256")) }]));
}

const OVA = packed(OVF);
const streamOf = (bytes: Uint8Array) => Readable.from([bytes]);

function assertGives(source, expected: Uint8Array[], options = {}) {
  return withTemporaryFolder(async (folder) => {
    const result = await convertAllDisks(source, `${folder}/new`, { threads: 1, strict: true, ...options });
    assert.deepEqual(
      result.disks.map(({ target }) => [target, hash("md5", fs.readFileSync(target))]),
      expected.map((bytes, at) => [`${folder}/new/disk${at + 1}.raw`, hash("md5", bytes)]),
    );
  });
}

function withFiles(use) {
  return withTemporaryFolder((cwd) => {
    fs.writeFileSync(`${cwd}/vm.ova`, OVA);
    execSync(
      "tar xf vm.ova; gzip -k vm.ova; tar cf late.ova *.img *.raw vm.mf vm.ovf; zip -q vm.zip *.img *.raw vm.mf vm.ovf",
      { cwd },
    );
    return use(cwd);
  });
}

describe("all disks of an OVA", { skip: requireTools("qemu-img", "zip") }, () => {
  it("are listed and converted in the VM's order, however they are packed", () =>
    withFiles(async (cwd) => {
      const listed = [
        { vm: "vm", label: "disk2", file: "disk1.raw", virtualSize: B.length },
        { vm: "vm", label: "data", file: "", virtualSize: BLANK.length },
        { vm: "vm", label: "disk1", file: "a.img", virtualSize: A.length },
      ];
      for (const name of ["vm.ova", "vm.ova.gz", "late.ova", "vm.zip", "vm.ovf"]) {
        await assertGives(`${cwd}/${name}`, [B, BLANK, A], { verify: true });
        for (const follow of [false, true])
          assert.deepEqual((await inspect(`${cwd}/${name}`, { follow })).disks, listed, name);
      }
      assert.equal((await convert(`${cwd}/vm.ova`, "null:", { member: "a.img" })).notes[0].code, "OVF_BLANK_DISKS");
    }));

  it("are downloaded with one request", async () => {
    let requests = 0;
    await withServer({ bytes: OVA, etag: '"1"', fault: () => void requests++ }, ({ origin }) =>
      assertGives(origin, [B, BLANK, A], { checksum: hash("sha256", OVA) }),
    );
    assert.equal(requests, 1);
  });

  it("may be compressed, in chunks, or attached as plain files", async () => {
    await assertGives(streamOf(buildOva({ disks, gzip: true, manifest: "sha512" })), [A, B]);
    const chunks = [
      { name: "a.img.000000000", content: A },
      ...[B.subarray(0, A.length), B.subarray(A.length)].map((content, at) => ({
        name: `disk1.raw.00000000${at}`,
        content,
      })),
    ];
    const chunked = buildOvf({ disks: disks.map((disk) => ({ ...disk, chunkSize: A.length })) });
    await assertGives(streamOf(packed(chunked, chunks)), [A, B]);
    await assert.rejects(assertGives(streamOf(packed(chunked, chunks.slice(0, 2))), []), /incomplete/);
    await assertGives(streamOf(packed(OVF.replace(/<Disk .*"disk2".*/, "").replace("disk/disk2", "file/file2"))), [
      B,
      BLANK,
      A,
    ]);
  });

  const damaged = (at: number) => Buffer.from(OVA).fill("x", at, at + 4);
  const zipped = gzipSync(OVA);
  for (const [what, bytes, message, options] of [
    ["a disk that differs from a later manifest", damaged(OVA.indexOf(A) + 999), /"a.img" does not match/],
    ["a descriptor that differs from it", damaged(OVA.indexOf("A virtual")), /"vm.ovf" does not match/],
    ["a wrong checksum", OVA, /md5/i, { checksum: "0".repeat(32) }],
    ["a wrong gzip trailer", zipped.fill(0, zipped.length - 8), /gzip/],
    ["a cut in the second file", OVA.subarray(0, 300_000), /^disk 1: /],
    ["a missing disk", packed(OVF, disks.slice(0, 1)), /not in the archive/],
    ["a repeated member", packed(OVF, [...disks, disks[0]]), /twice/],
    ["a second descriptor", packed(OVF, ovaEntries({ disks })), /several OVF/],
    ["an absurd blank disk", packed(OVF.replace('ovf:value="1"', 'ovf:value="9999999999999"')), /no known size/],
    ["an unknown configuration", OVA, /no configuration "big"; it has none/, { configuration: "big" }],
    [
      "two OVAs in an archive",
      buildTar(["a.ova", "b.ova"].map((name) => ({ name, content: OVA }))),
      /several appliances/,
    ],
    ["a delta disk", buildOva({ disks: [disks[0], { ...disks[1], parentRef: "disk1" }] }), /delta/],
    ["a blank disk without a size", packed(OVF.replace('ovf:value="1"', "")), /no known size/],
    ["a late descriptor", buildOva({ disks, order: ["disks", "ovf"] }), /precedes/],
    ["no descriptor", buildTar(disks), /no OVF descriptor/],
    [
      "a warning in strict mode",
      buildTar([{ name: "vm.ovf", content: Buffer.from(OVF.replace(/size="\d+/, "$&0")) }, ...disks]),
      /OVA_SIZE_DIFFERS/,
      { strict: true },
    ],
    ["an option for one disk", OVA, /mutually exclusive/, { size: "1Gi" }],
  ] as const) {
    it(`leave the directory as it was after ${what}`, () =>
      withTemporaryFolder(async (folder) => {
        fs.writeFileSync(`${folder}/disk3.raw`, "old");
        await assert.rejects(convertAllDisks(streamOf(bytes), folder, { force: true, threads: 1, ...options }), {
          message,
        });
        assert.deepEqual([fs.readdirSync(folder), fs.statSync(`${folder}/disk3.raw`).size], [["disk3.raw"], 3]);
      }));
  }

  it("are read from an OVA inside a zip or 7z, local, downloaded or piped", { skip: requireTools("7zz") }, () =>
    withFiles(async (cwd) => {
      fs.writeFileSync(`${cwd}/filler`, noise(9, 20 << 20));
      execSync("zip -q outer.zip vm.mf vm.ova; 7zz a -mx0 outer.7z vm.ova filler", { cwd });
      for (const name of ["outer.zip", "outer.7z"]) {
        const bytes = fs.readFileSync(`${cwd}/${name}`);
        await assertGives(`${cwd}/${name}`, [B, BLANK, A]);
        await assertGives(streamOf(bytes), [B, BLANK, A]);
        await withServer({ bytes, etag: '"1"' }, ({ origin }) => assertGives(origin, [B, BLANK, A]));
      }
    }),
  );

  it("each get a copy of a file that several drives have", async () => {
    const twice = packed(OVF.replace(drive("disk/data"), "$&$&" + drive("disk/disk2")));
    await assertGives(streamOf(twice), [B, BLANK, BLANK, B, A], { verify: true });
    assert.equal((await convertAllDisks(streamOf(twice), "null:")).disks[3].size, B.length);
  });

  it("follow the configuration, and a warning names the files that are left out", async () => {
    const only = (id, resource) => drive(resource).replace("<Item>", `<Item ovf:configuration="${id}">`);
    const options =
      '<DeploymentOptionSection><Configuration ovf:id="a"/><Configuration ovf:id="b"/></DeploymentOptionSection>';
    const ovf = OVF.replace("</DiskSection>", `$&${options}`)
      .replace(drive("disk/disk1"), only("a", "disk/disk1"))
      .replace(drive("disk/disk2"), only("b", "disk/disk2"));
    const image = Buffer.concat([Buffer.from("QFI\xfb\0\0\0\x03", "latin1"), Buffer.alloc(504)]);
    const bytes = packed(ovf, [
      ...disks,
      { name: "stray", content: image },
      { name: "notes", content: Buffer.from("some text") },
    ]);
    await assertGives(streamOf(bytes), [BLANK, A], { strict: false });
    await assertGives(streamOf(bytes), [B, BLANK], { strict: false, configuration: "b" });
    const { warnings } = await convertAllDisks(streamOf(bytes), "null:");
    assert.match(warnings.map(({ message }) => message).join(), /^left out "disk1.raw", "stray", which/);
    const one = await convert(streamOf(bytes), "null:", { configuration: "b" });
    assert.deepEqual([one.size, one.warnings], [B.length, []]);
    // Naming a configuration declines the files of the others, but not a file that none of them has.
    await assertGives(streamOf(packed(ovf)), [BLANK, A], { strict: true, configuration: "a" });
    const chosen = await convertAllDisks(streamOf(bytes), "null:", { configuration: "a" });
    assert.match(chosen.warnings[0].message, /^left out "stray", which/);
    assert.deepEqual((await inspect(streamOf(bytes))).warnings, []);
    assert.deepEqual((await inspect(streamOf(bytes))).configurations, [
      { id: "a", label: "", isDefault: true },
      { id: "b", label: "", isDefault: false },
    ]);
  });

  it("do not include a CD, which is written as an ISO, or missed with a warning", () =>
    withTemporaryFolder(async (cwd) => {
      const ovf = OVF.replace(drive("disk/disk2"), drive("disk/disk2").replace(">17<", ">15<"));
      fs.writeFileSync(`${cwd}/vm.ova`, packed(ovf));
      execSync("tar xf vm.ova", { cwd });
      for (const name of ["vm.ova", "vm.ovf"]) {
        const { disks: found, cdroms } = await convertAllDisks(`${cwd}/${name}`, `${cwd}/${name}.d`, {
          outputFormat: "qcow2",
          strict: true,
        });
        assert.deepEqual(
          [found.length, cdroms.map(({ target, file }) => [target, file])],
          [2, [[`${cwd}/${name}.d/cdrom1.iso`, "disk1.raw"]]],
        );
        assert.ok(fs.readFileSync(cdroms[0].target).equals(B));
      }
      assert.equal((await convert(`${cwd}/vm.ova`, "null:", { strict: true })).size, A.length);
      const { cdroms, warnings } = await convertAllDisks(streamOf(packed(ovf, disks.slice(0, 1))), "null:");
      assert.deepEqual([cdroms, warnings.map(({ code }) => code)], [undefined, ["OVA_ISO_MISSING"]]);
    }));

  it("are not refused for an absurd capacity beside a file", async () => {
    const bytes = packed(
      OVF.replace(`capacity="${A.length}"`, 'capacity="9000" ovf:capacityAllocationUnits="byte * 2^50"').replace(
        /(2\^50"[^>]*) ovf:capacityAllocationUnits="[^"]*"/,
        "$1",
      ),
    );
    const { disks: found } = await convertAllDisks(streamOf(bytes), "null:", { strict: true });
    assert.ok(found[2].notes.some(({ code }) => code === "OVF_CAPACITY_DIFFERS"));
  });

  it("are not requested if the first one exists, and neither is a single disk", () =>
    withTemporaryFolder((folder) =>
      withServer({ bytes: OVA }, async ({ origin, requests }) => {
        fs.writeFileSync(`${folder}/disk1.raw`, "old");
        await assert.rejects(convertAllDisks(origin, folder), /already exists/);
        await assert.rejects(convert(origin, `${folder}/disk1.raw`, { checksumFile: origin }), /already exists/);
        await assert.rejects(convert(origin, `${folder}/no/disk`), /does not exist/);
        assert.deepEqual(requests, []);
        await assert.rejects(convert(origin, `${folder}/new`, { checksumFile: `${folder}/none` }));
        assert.deepEqual(fs.readdirSync(folder), ["disk1.raw"]);
      }),
    ));

  it("are not mixed with the disks of an earlier, larger VM", () =>
    withTemporaryFolder(async (folder) => {
      fs.writeFileSync(`${folder}/disk4.raw`, "");
      await assert.rejects(convertAllDisks(streamOf(OVA), folder, { force: true }), /disk4.raw exists/);
      assert.deepEqual(fs.readdirSync(folder), ["disk4.raw"]);
    }));

  it("need a local OVF, without a checksum", () =>
    withServer({ bytes: Buffer.from(OVF) }, async ({ origin }) => {
      await assert.rejects(convertAllDisks(`${origin}/vm.ovf`, "null:"), { remedy: /^Download it with the files/ });
      await assert.rejects(convertAllDisks("vm.ovf", "null:", { checksumFile: "vm.mf" }), { remedy: /manifest/ });
    }));

  it("never replace a file of the source", () =>
    withFiles((cwd) => assert.rejects(convertAllDisks(`${cwd}/vm.ovf`, cwd, { force: true }), /which is read/)));

  it("become qcow2 files on the command line, which replaces none", () =>
    withFiles(async (cwd) => {
      const run = async () =>
        JSON.parse((await runDecant("convert --json --all-disks -O qcow2 vm.ova out".split(" "), { cwd })).stdout);
      const { disks: results } = await run();
      assert.deepEqual(
        results.map(({ target }) => target),
        ["out/disk1.qcow2", "out/disk2.qcow2", "out/disk3.qcow2"],
      );
      fs.writeFileSync(`${cwd}/blank`, BLANK);
      for (const { target, file } of results)
        execSync(`qemu-img check ${target} && qemu-img compare -f qcow2 ${target} ${file || "blank"}`, { cwd });
      const { error, complete } = await run();
      assert.deepEqual([error.code, complete], ["USAGE", []]);
    }));
});

describe("appliances as vendors pack them", () => {
  const withItems = (items: string, files = disks) =>
    buildOvf({ disks: files }).replace(
      "</VirtualSystem>",
      `<VirtualHardwareSection>${items}</VirtualHardwareSection>$&`,
    );

  it("name the CD that a single conversion leaves out, and refuse an empty disk", async () => {
    for (const content of [BLANK, A]) {
      const files = [
        { name: "hd.img", content, capacity: content.length },
        { ...disks[1], name: "setup.iso" },
      ];
      const items = drive("disk/disk1") + drive("file/file2").replace("17", "15");
      const ova = packed(withItems(items, files).replace(/<Disk .*"disk2".*/, ""), files);
      const converting = convert(streamOf(ova), "null:", { strict: true, threads: 1, format: "raw" });
      const message = `the appliance's CD was left out: "setup.iso"; convertAllDisks() writes it too`;
      if (content === BLANK)
        await assert.rejects(converting, { message: `the disk is empty, and ${message} [OVF_DISK_EMPTY]` });
      else assert.deepEqual((await converting).notes, [{ code: "OVF_CD_LEFT_OUT", message }]);
      assert.equal((await convertAllDisks(streamOf(ova), "null:", { threads: 1 })).cdroms[0].size, B.length);
      const cd = await convert(streamOf(ova), "null:", { member: "setup.iso", threads: 1, format: "raw" });
      assert.deepEqual([cd.size, cd.notes], [B.length, []]);
    }
  });

  it("pass strict mode if the named configuration overrides the common drive", async () => {
    const items = drive("disk/disk2") + drive("disk/disk1").replace("<Item", '$& ovf:configuration="small"');
    const ovf = withItems(items.replaceAll("</Item>", "<InstanceID>5</InstanceID>$&")).replace(
      "</DiskSection>",
      '$&<DeploymentOptionSection><Configuration ovf:id="large"/><Configuration ovf:id="small"/></DeploymentOptionSection>',
    );
    await assertGives(streamOf(packed(ovf)), [A], { configuration: "small" });
    await assertGives(streamOf(packed(ovf)), [B], { configuration: "large" });
  });

  it("may have several descriptors that list the same drives", async () => {
    const withSecond = (name: string) => streamOf(packed(OVF, [{ name, content: Buffer.from(`${OVF}\n`) }, ...disks]));
    await assertGives(withSecond("vm.hw13.ovf"), [B, BLANK, A]);
    await assert.rejects(assertGives(withSecond("other/vm.ovf"), []), /different drives/);
  });
});
