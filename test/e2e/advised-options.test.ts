/**
 * Takes the option from a refusal or a warning, repeats the command with it, and compares the disk.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { adviceFor, adviceForCommand } from "../../cmd/options/other-tools.ts";
import { wordRemedy } from "../../formats/remedy.ts";
import { OPTION } from "../../importer/options.ts";
import { inputBuilder, partitionedDisk, skip as skipTools } from "../inputs/input-builder.ts";
import { buildArtifact, buildImage, buildLayer, file, ociArchive } from "../support/builders/container-image.ts";
import { buildOvf } from "../support/builders/ova.ts";
import { whileQemuHolds } from "../support/process/qemu-holder.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { makeAuthority } from "../support/servers/certificates.ts";
import { withNbdServer } from "../support/servers/nbd-server.ts";
import { tlsDirectives, withNginx } from "../support/servers/nginx.ts";
import { requireTools } from "../support/tools.ts";

const skip = skipTools || requireTools("openssl", "nginx", "qemu-io", "qemu-nbd");
const DISK = partitionedDisk(1 << 20, 300 << 10);
const make = inputBuilder(DISK);
const folderOf = (line, files = {}) => path.dirname(make(`${line}; find . -exec touch -h -d yesterday {} +`, files));
const assertDisk = (name) => assert.ok(fs.readFileSync(name).equals(DISK));

/** The pattern's groups are the advised words. `more` are values that the advice leaves to the user. */
async function follow(cwd, args, pattern, ...more) {
  const { stderr } = await runDecant(["convert", ...args, "result"], { cwd });
  const words = (pattern.exec(stderr) ?? assert.fail(stderr)).slice(1);
  const cured = await runDecant(["convert", "--force", ...args, "result", ...words, ...more], { cwd });
  assert.equal(cured.status, 0, cured.stderr);
  assert.doesNotMatch(cured.stderr, pattern);
  assertDisk(`${cwd}/result`);
}

describe("an advised option", { skip }, () => {
  const OVERLAY = "image qcow2 base; qemu-img create -f qcow2 -b base -F qcow2 out";
  const ELSEWHERE = "mkdir vm; image qcow2 base; qemu-img create -f qcow2 -b ../base -F qcow2 vm/out";
  const PIECES = "split -b 400k disk.img piece.";
  const SPLIT_VMDK = "image vmdk -o subformat=twoGbMaxExtentSparse a.vmdk";
  const LIMIT = /raise (--memory-limit) to (\w+)/;

  for (const [title, line, args, pattern, ...more] of [
    ["an overlay", OVERLAY, "out", /convert (--follow)/],
    ["a VMDK's descriptor", SPLIT_VMDK, "a.vmdk", /(--follow)/],
    ["a parent in another directory", ELSEWHERE, "--follow vm/out", /^ {2}decant convert (--follow-dir) (\S+)/m],
    ["the volumes of a 7z", "7zz a -v64k a.7z disk.img", "a.7z.001", /use (--join)/],
    ["a first piece", PIECES, "piece.aa", /use (--join)/],
    ["a disk that is named like a piece", "cp disk.img xaa; head -c 4k /dev/urandom > xab", "xaa", /else (--no-join)/],
    ["two disks in an archive", "cp disk.img b.img; tar -cf out disk.img b.img", "out", /one with (--member)/, "b.img"],
    ["an xz with a large dictionary", "xz -k --lzma2=dict=64MiB disk.img", "--memory-limit 16Mi disk.img.xz", LIMIT],
    [
      "an lzma with a large dictionary",
      "lzma -k --lzma1=dict=64MiB disk.img",
      "--memory-limit 16Mi disk.img.lzma",
      LIMIT,
    ],
    ["a zstd with a large window", "cat disk.img | zstd --long=26 > out", "--memory-limit 16Mi out", LIMIT],
  ])
    it(`gives the disk of ${title}`, () => follow(folderOf(line), args.split(" "), pattern, ...more));

  it("gives the disk of an OVF descriptor", () => {
    const ovf = buildOvf({ disks: [{ name: "a.vmdk", content: DISK, capacity: DISK.length }] });
    const cwd = folderOf("image vmdk -o subformat=streamOptimized a.vmdk", {
      "a.ovf": ovf.replace(/ovf:size="\d+"/, ""),
    });
    return follow(cwd, ["a.ovf"], /convert (--follow)/);
  });

  it("reads an image that QEMU has open", () => {
    const cwd = folderOf("image qcow2 out");
    return whileQemuHolds([`${cwd}/out`], () => follow(cwd, ["out"], /use (--force-share)/));
  });

  it("decodes an image that NBD exports as it is stored", () => {
    const cwd = folderOf("image qcow2 out");
    return withNbdServer(cwd, ["qemu-nbd", "--read-only", "--persistent", "--format=raw", `${cwd}/out`], (socket) =>
      follow(cwd, [`nbd+unix:///?socket=${socket}`], /Set (--format) to (\w+)/),
    );
  });

  it("trusts a server's CA", () => {
    const cwd = folderOf("true");
    const directives = tlsDirectives(cwd, makeAuthority(cwd).issue("IP:127.0.0.1"));
    return withNginx(cwd, { directives, listen: "ssl" }, ({ port }) =>
      follow(cwd, [`https://127.0.0.1:${port}/disk.img`], /issuing CA with (--cacert)/, "ca.pem"),
    );
  });

  it("copies a refused file unchanged", async () => {
    const cwd = folderOf("echo '#cloud-config' > out");
    const { stderr } = await runDecant(["convert", "out", "result"], { cwd });
    await runDecant(["convert", ...(/unchanged, set (\S+) to (\w+)/.exec(stderr) ?? []).slice(1), "out", "result"], {
      cwd,
    });
    assert.deepEqual(fs.readFileSync(`${cwd}/result`), Buffer.concat([fs.readFileSync(`${cwd}/out`)], 512));
  });

  it("replaces a file, which stays until then", async () => {
    const cwd = folderOf("echo old > result");
    const { stderr } = await runDecant(["convert", "disk.img", "result"], { cwd });
    assert.equal(fs.readFileSync(`${cwd}/result`, "utf8"), "old\n");
    await runDecant(["convert", /Use (\S+) to replace it.* lost/.exec(stderr)[1], "disk.img", "result"], { cwd });
    assertDisk(`${cwd}/result`);
  });
});

describe("a refusal", { skip }, () => {
  const refusal = async (cwd, args) => {
    const { status, stderr } = await runDecant(["convert", ...args.split(" "), "result"], { cwd });
    assert.equal(status, 3, stderr);
    return stderr;
  };
  const cure = async (cwd, args) => {
    const { status, stderr } = await runDecant(["convert", ...args.split(" "), "result"], { cwd });
    assert.equal(status, 0, stderr);
    assertDisk(`${cwd}/result`);
  };
  const OVERLAY = "image qcow2 base; qemu-img create -f qcow2 -b base -F qcow2 out; gzip -k out";
  const VOLUMES = "7zz a -v64k a.7z disk.img; cp a.7z.001 alone";
  const TWINS = "mkdir a b; cp disk.img a; cp disk.img b; tar -cf out a b";
  const NESTED = "cp disk.img b.img; tar -cf in.tar disk.img b.img; tar -cf out in.tar";

  for (const [title, line, args, advice, cured] of [
    ["a compressed overlay", OVERLAY, "--follow out.gz", /uncompressed, try again/, "--follow out"],
    ["a lone volume of a 7z", VOLUMES, "--follow alone", /all volumes local, try again/, "--follow a.7z.001"],
    ["two files of one name", TWINS, "--follow --member disk.img out", /whole path/, "--member b/disk.img out"],
    ["an inner archive", NESTED, "--member in.tar out", /whole path/, "--member in.tar/b.img out"],
    ["a single image", "image qcow2 out", "--all-disks out", /^(?!.*archive).*as a single disk/, "out"],
  ] as const) {
    it(`of ${title} does not repeat ${args.replace(/ \S+$/, "")}`, async () => {
      const cwd = folderOf(line);
      const text = await refusal(cwd, args);
      assert.match(text, advice);
      assert.doesNotMatch(text, /--follow|--member|--all-disks/);
      await cure(cwd, cured);
    });
  }

  it("of an overlay with a checksum says to leave that out", async () => {
    const cwd = folderOf(`${OVERLAY}; sha256sum out > SUMS`);
    assert.match(await refusal(cwd, "--checksum SUMS out"), /--follow without the checksum/);
    await cure(cwd, "--follow out");
  });

  it("does not offer a numbered piece of an archive, an artifact or an image", async () => {
    const pieces = [DISK.subarray(0, 400 << 10), DISK.subarray(400 << 10)];
    const titled = (bytes, at) => ({
      bytes,
      diffId: "",
      mediaType: "application/octet-stream",
      annotations: { "org.opencontainers.image.title": `disk.img.00${at}` },
    });
    const cwd = folderOf("split -b 400k disk.img piece.; tar -cf archive piece.*", {
      artifact: ociArchive(buildArtifact(pieces.map(titled))),
      image: ociArchive(buildImage([buildLayer(pieces.map((bytes, at) => file(`disk/disk.img.00${at}`, bytes)))])),
    });
    for (const source of ["archive", "oci-archive:artifact", "oci-archive:image"])
      assert.match(await refusal(cwd, source), /^(?!.*--member).*a piece of a split file/s);
  });

  it("offers whole images that are named like pieces", async () => {
    const names = ["vm-part1.qcow2", "vm-part2.qcow2"];
    const cwd = folderOf(`image qcow2 ${names[0]}; cp ${names.join(" ")}; tar -cf out vm-*`);
    assert.match(await refusal(cwd, "out"), /"\. Select one with --member/);
    await cure(cwd, `--member ${names[1]} out`);
    const layer = buildLayer(names.map((name) => file(`disk/${name}`, fs.readFileSync(`${cwd}/${name}`))));
    fs.writeFileSync(`${cwd}/saved`, ociArchive(buildImage([layer])));
    fs.rmSync(`${cwd}/result`);
    assert.match(await refusal(cwd, "oci-archive:saved"), /If they are separate disks.* with --member/);
    await cure(cwd, `--member ${names[1]} oci-archive:saved`);
  });

  it("offers no member if a later one lacks a header, although its name ends like a disk's", async () => {
    const split = "split -n2 --numeric-suffixes=1 -a1 --additional-suffix=.img disk.img d.part";
    const said = await refusal(folderOf(`${split}; tar -cf out d.part?.img`), "out");
    assert.match(said, /"d.part1.img" is named like a piece of a split file/);
    assert.doesNotMatch(said, /--member/);
  });

  it("offers files that may be pieces only if they are separate disks", async () => {
    const cwd = folderOf("cp disk.img d.1; cp disk.img d.2; tar -cf out d.1 d.2");
    assert.match(await refusal(cwd, "out"), /If they are separate disks.* with --member/);
    await cure(cwd, "--member d.2 out");
  });

  it("of a tar in the OCI layout names oci-archive:", async () => {
    const layers = [file("etc/os-release", "ID=a"), file("disk/disk.img", DISK)].map((one) => buildLayer([one]));
    const cwd = folderOf("gzip -k saved", { saved: ociArchive(buildImage(layers)) });
    for (const args of ["saved", "saved.gz", "--member disk.img saved"])
      assert.match(await refusal(cwd, args), /Give it as oci-archive:FILE/);
    await cure(cwd, "oci-archive:saved");
  });
});

describe("advice for a user of qemu-img or curl", { skip }, () => {
  for (const [name, size] of Object.entries({ resize: 20 * 2 ** 30, create: 20 * 2 ** 30, commit: DISK.length }))
    it(`does what ${name} is for`, async () => {
      const cwd = folderOf("image qcow2 IMAGE");
      await runDecant(/decant (convert .*? DISK)/.exec(adviceForCommand(name))[1].split(" "), { cwd });
      assert.equal(fs.statSync(`${cwd}/DISK`).size, size);
    });

  it("finds a truncated image, as check does", async () => {
    const args = /decant (convert .*? null:)/.exec(adviceForCommand("check"))[1].split(" ");
    assert.equal((await runDecant(args, { cwd: folderOf("image qcow2 IMAGE") })).status, 0);
    assert.equal((await runDecant(args, { cwd: folderOf("image qcow2 IMAGE; truncate -s -64k IMAGE") })).status, 3);
  });

  it("names only options that exist", async () => {
    const help = await runDecant(["convert", "--help"]);
    const texts = ["-C", "--target-is-zero", "-k", "-H", "-u"].map(adviceFor);
    const job = Object.values(OPTION).map((option) => wordRemedy(option, "job"));
    const jobHelp = await runDecant(["import", "--help"]);
    for (const [advice, { stdout }] of [
      [texts, help],
      [job, jobHelp],
    ] as const)
      for (const [name] of advice.join(" ").matchAll(/--[a-z-]+/g)) assert.match(stdout, new RegExp(`${name}\\b`));
  });
});

describe("a worker's advice", { skip }, () => {
  /** `cure` turns the pattern's groups into the worker's variables or arguments. */
  function followInJob(line, env, pattern, cure) {
    const cwd = folderOf(line);
    const place = workerPlace(cwd);
    return withNginx(cwd, {}, async ({ port }) => {
      const base = { IMPORTER_ENDPOINT: `http://127.0.0.1:${port}/out`, IMPORTER_SOURCE: "http", ...env };
      const { message } = await runWorker(place, { env: base, args: ["--standalone"] });
      const { env: more, args = [] } = cure(...(pattern.exec(message) ?? assert.fail(message)).slice(1));
      const cured = await runWorker(place, { env: { ...base, ...more }, args: ["--standalone", ...args] });
      assert.equal(cured.status, 0, cured.message);
      return place.data;
    });
  }

  it("selects one of two disks", async () => {
    const line = "cp disk.img b.img; tar -cf out disk.img b.img";
    assertDisk(
      `${await followInJob(line, {}, /one with (\w+) or/, (name) => ({ env: { [name]: "b.img" } }))}/disk.img`,
    );
  });

  it("unpacks a tar of files", async () => {
    const pattern = /(IMPORTER_\w+)=(\w+)/;
    const data = await followInJob("echo a > a; echo b > b; tar -cf out a b", {}, pattern, (name, value) => ({
      env: { [name]: value },
    }));
    assert.equal(fs.readFileSync(`${data}/b`, "utf8"), "b\n");
  });

  it("names a size of PVC that is enough", async () => {
    const cwd = folderOf("image qcow2 out");
    await withNginx(cwd, {}, async ({ port }) => {
      const env = { IMPORTER_ENDPOINT: `http://127.0.0.1:${port}/out`, IMPORTER_SOURCE: "http" };
      const sized = (size) => runWorker(workerPlace(cwd), { env: { ...env, IMPORTER_IMAGE_SIZE: size } });
      const [, size] = /a PVC of (\w+) would work/.exec((await sized("512Ki")).message);
      assert.equal((await sized(size)).status, 0);
    });
  });

  it("drops a size that is too small", async () => {
    const [env, pattern] = [{ IMPORTER_IMAGE_SIZE: "512Ki" }, /Raise (\w+) or .*unset it/];
    assertDisk(`${await followInJob("image qcow2 out", env, pattern, (name) => ({ env: { [name]: "" } }))}/disk.img`);
  });
});
