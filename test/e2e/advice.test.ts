/**
 * Takes a command from a refusal or from the manual, runs it as it stands, and checks the result.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { inputBuilder, partitionedDisk, skip as skipTools } from "../inputs/input-builder.ts";
import { NAME, withUploadCluster } from "../support/cluster/upload-cluster.ts";
import { ROOT, runDecant } from "../support/process/run-decant.ts";
import { requireTools } from "../support/tools.ts";

const skip = skipTools || requireTools("openssl");
const DISK = partitionedDisk(1 << 20, 300 << 10);
const make = inputBuilder(DISK);
const folderOf = (line) => path.dirname(make(`${line}; touch -d yesterday *`));

function shell(cwd, line) {
  const env = { ...process.env, PATH: `${ROOT}/bin:${process.env["PATH"]}` };
  return spawnSync("sh", ["-c", line], { cwd, env, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

async function advised(cwd, file, pattern) {
  const { status, stderr } = await runDecant(["convert", "--no-join", file, "null:"], { cwd });
  assert.notEqual(status, 0);
  return (pattern.exec(stderr) ?? assert.fail(stderr))[0];
}

describe("an advised command", { skip }, () => {
  const QEMU_IMG = /qemu-img convert .*? NEW/;
  const LUKS =
    "printf secret > KEY; image qcow2 --object secret,id=k,file=KEY -o encrypt.format=aes,encrypt.key-secret=k FILE";

  for (const [title, line, file, pattern, result] of [
    ["qcow version 1", "image qcow FILE", "FILE", QEMU_IMG, "NEW"],
    ["an external data file", "image qcow2 -o data_file=data FILE", "FILE", QEMU_IMG, "NEW"],
    ["an encrypted qcow2", LUKS, "FILE", QEMU_IMG, "NEW"],
    ["an encrypted qcow version 1", LUKS.replace("qcow2", "qcow"), "FILE", QEMU_IMG, "NEW"],
    [
      "a later volume of a tar",
      "tar -cM -L 600 -f FIRST -f SECOND disk.img; rm disk.img",
      "SECOND",
      /tar -xkM .*SECOND/,
      "disk.img",
    ],
    [
      "a 7z with another method",
      "7zz a -m0=PPMd FILE.7z disk.img; mv FILE.7z FILE; rm disk.img",
      "FILE",
      /7z x FILE/,
      "disk.img",
    ],
    [
      "zstd with a dictionary",
      "split -b 4k disk.img part; zstd -q --train part* -o DICTIONARY; zstd -q --rm -D DICTIONARY disk.img -o FILE.zst",
      "FILE.zst",
      /zstd -d -D DICTIONARY FILE\.zst/,
      "FILE",
    ],
    [
      "a zip in several parts",
      "zip -q -s 64k FILE.zip disk.img; rm disk.img",
      "FILE.z01",
      /7z x FILE\.zip/,
      "disk.img",
    ],
    [
      "over 100 volumes of a 7z",
      "7zz a -v2k FILE.7z disk.img; rm disk.img",
      "FILE.7z.001",
      /7z x FILE\.7z\.001/,
      "disk.img",
    ],
  ])
    it(`gives the disk of ${title}`, async () => {
      const cwd = folderOf(line);
      // Debian 12 calls the program 7zz.
      const command = (await advised(cwd, file, pattern)).replace(/^7z /, "7zz ");
      const { status, stderr } = shell(cwd, `${command} && decant convert ${result} result`);
      assert.equal(status, 0, stderr);
      assert.ok(fs.readFileSync(`${cwd}/result`).equals(DISK));
    });

  for (const options of ["--format=gnu", "--format=gnu --label=backup", "--format=posix"])
    it(`replaces --join for the volumes of tar ${options}, whose headers would end up in the disk`, () => {
      const cwd = folderOf(
        `truncate -s 1100k disk.img; tar -cM ${options} -L 600 -f a.tar.001 -f a.tar.002 disk.img; mv disk.img original`,
      );
      const { status, stderr } = shell(cwd, "decant convert --join a.tar.001 result");
      assert.equal(status, 3, stderr);
      const command = /tar -xkM .*SECOND/.exec(stderr)[0].replace("FIRST", "a.tar.001").replace("SECOND", "a.tar.002");
      assert.equal(shell(cwd, `echo other > disk.img; ${command}; cat disk.img`).stdout, "other\n");
      assert.equal(shell(cwd, `rm disk.img; ${command} && cmp disk.img original`).status, 0);
    });

  for (const codec of ["gzip", "xz", "zstd", "zstd --long=30"])
    it(`replaces --join for volumes that were each compressed with ${codec}`, () => {
      const volumes = "truncate -s 1100k disk.img; tar -cM -L 600 -f 1 -f 2 disk.img";
      const cwd = folderOf(`${volumes}; for n in 1 2; do cat $n | ${codec} > a.00$n; done`);
      assert.match(
        shell(cwd, "decant convert --join --memory-limit 1025Mi a.001 result").stderr,
        /each uncompressed volume: tar -xkM/,
      );
    });

  it("is not needed for a named member that ends in the first volume of a tar", () => {
    const disks = "cp disk.img b.img; truncate -s +1M b.img; size=$(($(stat -c %s disk.img) / 1024))";
    const cwd = folderOf(`${disks}; tar -cM -L $((size * 3 / 2 + 600)) -f a.001 -f a.002 disk.img b.img`);
    const whole = shell(cwd, "decant convert --join --member disk.img a.001 result && cmp result disk.img");
    assert.equal(whole.status, 0, whole.stderr);
    assert.match(whole.stderr, /only a.001 was read.* snapshot.*tar -xkM/);
    const checksum = "--member disk.img --checksum $(cat a.00? | sha256sum | cut -c -64)";
    for (const flags of ["", "--member b.img", checksum])
      assert.match(shell(cwd, `decant convert --join ${flags} a.001 other`).stderr, /continued from .*tar -xkM/);
  });

  it("never joins uneven pieces with cat, since they may be volumes of a tar or sort out of order", () => {
    const cwd = folderOf(
      "tar -cM -L 400 -f 1 -f 2 -f 3 disk.img; for n in 1 2 3; do cat $n | zstd --long=30 > a.00$n; done",
    );
    const { stderr } = shell(cwd, "decant convert --join a.001 result");
    assert.match(stderr, /but the first piece has/);
    assert.doesNotMatch(stderr, /\bcat\b/);
  });

  it("packs a linked disk itself", async () => {
    const cwd = folderOf("ln -s disk.img link.img; mkdir old; cp disk.img old/link.img; tar -cf FILE link.img old");
    const [command] = /tar -h/.exec(shell(cwd, "decant convert --member link.img FILE result").stderr);
    const { status, stderr } = shell(cwd, `${command} -cf NEW link.img && decant convert NEW result`);
    assert.equal(status, 0, stderr);
    assert.ok(fs.readFileSync(`${cwd}/result`).equals(DISK));
  });

  it("extracts an internal snapshot", async () => {
    const cwd = folderOf("image qcow2 FILE; qemu-img snapshot -c old FILE; qemu-io -c 'write 0 1M' FILE");
    const [command] = /qemu-img convert -l/.exec(shell(cwd, "decant convert -l old FILE result").stderr);
    shell(cwd, `${command} old FILE result`);
    assert.ok(fs.readFileSync(`${cwd}/result`).equals(DISK));
  });

  it("reads an archive of docker save", { skip: requireTools("skopeo") }, () => {
    const cwd = folderOf(`mkdir disk; mv disk.img disk; tar -cf layer.tar disk
      echo '{"os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:'$(sha256sum < layer.tar | cut -c-64)'"]}}' > config.json
      echo '[{"Config":"config.json","Layers":["layer.tar"]}]' > manifest.json; tar -cf FILE *.json layer.tar`);
    const [command] = /skopeo copy .*NEW/.exec(shell(cwd, "decant convert docker-archive:FILE result").stderr);
    const { status, stderr } = shell(cwd, `${command} && decant convert oci-archive:NEW result`);
    assert.equal(status, 0, stderr);
    assert.ok(fs.readFileSync(`${cwd}/result`).equals(DISK));
  });

  it("opens a client's key that has a passphrase", () => {
    const cwd = folderOf("openssl req -x509 -newkey ed25519 -passout pass:secret -subj /CN=me -keyout FILE -out CERT");
    const convert = "decant convert --cert CERT disk.img result";
    const [key] = /--key <\(.*?\)/.exec(shell(cwd, `${convert} --key FILE`).stderr);
    const { status, stderr } = shell(cwd, `bash -c '${convert} ${key.replace(")", " -passin pass:secret)")}'`);
    assert.equal(status, 0, stderr);
  });

  it("fails on a compressed image instead of copying its bytes", async () => {
    const cwd = folderOf(`image qcow2 -o data_file=data FILE; gzip FILE; mv FILE.gz FILE`);
    await advised(cwd, "FILE", /unpack it first/);
    assert.match(shell(cwd, await advised(cwd, "FILE", QEMU_IMG)).stderr, /not in qcow2 format/);
  });
});

describe("decant upload", { skip }, () => {
  it("advises only options that it has, or names the command that has them", () =>
    withUploadCluster(async (cluster) => {
      const help = (await runDecant(["upload", "--help"])).stdout;
      for (const line of [
        `echo '<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1"/>' > out`,
        "image qcow2 base; qemu-img create -f qcow2 -b base -F qcow2 out",
        "image vmdk -o subformat=twoGbMaxExtentSparse a.vmdk; mv a.vmdk out",
        "7zz a -v64k a.7z disk.img; mv a.7z.001 out",
        "cp disk.img other.img; tar -cf out disk.img other.img",
        "echo '<html></html>' > out",
      ]) {
        const { status, stderr } = await cluster.decant("upload", make(line), NAME).ended;
        assert.equal(status, 3, stderr);
        for (const [flag] of stderr.matchAll(/(?<!decant convert )--[a-z-]+/g))
          assert.ok(help.includes(`${flag} `), stderr);
      }
    }));

  it("says which options an existing DataVolume does not meet", () =>
    withUploadCluster(async (cluster) => {
      const upload = (file, ...flags) =>
        cluster.decant("upload", "--volume-mode", "block", ...flags, make(file), NAME).ended;
      await upload("image qcow2 out; truncate -s -64k out");
      const { stderr } = await upload(
        "cp disk.img out",
        ..."--size 1Gi --storage-class other --scratch-size 1Gi --progress none".split(" "),
      );
      assert.deepEqual(
        stderr.match(/--[a-z-]+(?= does not apply)/g),
        ["--size", "--storage-class", "--scratch-size"],
        stderr,
      );
    }));

  it("names its options for a PVC that cannot be created", () =>
    withUploadCluster(async (cluster) => {
      const file = make("cp disk.img out");
      const message = "Cannot create the PVC: PVC spec is missing accessMode and no storageClass to choose profile";
      const conditions = [{ status: "False", reason: "ErrClaimNotValid", message }];
      cluster.dataVolume = { spec: { source: { upload: {} } }, status: { conditions } };
      const { stderr } = await cluster.decant("upload", file, NAME).ended;
      const [, flag] = /--size.*(--access-mode).*upload to another name/.exec(stderr);
      assert.doesNotMatch(stderr, /delete/);
      const metadata = { namespace: "images", name: NAME, annotations: { "decant.dev/made-by-upload": "true" } };
      Object.assign(cluster.dataVolume, { apiVersion: "cdi.kubevirt.io/v1beta1", kind: "DataVolume", metadata });
      assert.equal((await cluster.decant("upload", flag, "ReadWriteOnce", file, NAME).ended).status, 0);
      assert.deepEqual(cluster.dataVolume.spec.storage.accessModes, ["ReadWriteOnce"]);

      cluster.createClaim();
      cluster.dataVolume.status = { conditions };
      assert.doesNotMatch((await cluster.decant("upload", file, NAME).ended).stderr, /delete/, "a PVC may hold a disk");
    }));

  it("takes virtctl's --force-bind and --volume-mode block", () =>
    withUploadCluster(async (cluster) => {
      const args = ["--force-bind", "--volume-mode", "block", make("cp disk.img out"), NAME];
      assert.equal((await cluster.decant("upload", ...args).ended).status, 0);
      assert.equal(cluster.dataVolume.spec.storage.volumeMode, "Block");
      assert.match(JSON.stringify(cluster.dataVolume.metadata.annotations), /bind\.immediate/);
    }));
});

describe("the manual's check", { skip }, () => {
  const page = ["tasks/check", "advisories"].map((name) => fs.readFileSync(`${ROOT}/docs/${name}.md`, "utf8")).join("");
  const found = (pattern) => pattern.exec(page)[1];
  const COMPARE = found(/(decant compare -F .*) disk.qcow2 copy.raw/) + " IMAGE DISK";
  const comparing = (command) => `said=$(${command}) && ! echo "$said" | grep '${found(/the longer one "([^"]+)"/)}'`;
  const TREE = "mkdir -p DIRECTORY VOLUME/lost+found; cp disk.img DIRECTORY; cp disk.img VOLUME";
  const MOSTLY_ZEROS = "cp disk.img IMAGE; truncate -s 2M IMAGE";

  for (const [title, check, good, bad] of [
    ["a raw disk", comparing(COMPARE), `${MOSTLY_ZEROS}; cat IMAGE IMAGE > DISK`, `${MOSTLY_ZEROS}; cp disk.img DISK`],
    [
      "a qcow2",
      comparing(COMPARE.replace("-F raw", found(/give `(-F \w+)`/))),
      "cp disk.img IMAGE; image qcow2 DISK",
      "truncate -s 1M IMAGE; truncate -s 256k DISK",
    ],
    ["unpacked files", found(/`(diff -r [^`]+)`/), TREE, `${TREE}; touch VOLUME/surplus`],
    [
      "an image's warnings",
      found(/(decant convert --strict .*)/),
      "cp disk.img IMAGE",
      "head -c 512k disk.img > IMAGE",
    ],
    [
      "a file that is no disk",
      found(/(decant convert --strict .*)/),
      "cp disk.img IMAGE",
      "tar -cf IMAGE -T /dev/null",
    ],
  ])
    it(`passes a good case and fails a bad one: ${title}`, () => {
      const [passed, failed] = [good, bad].map((line) => shell(folderOf(line), check));
      assert.deepEqual([passed.status, failed.status === 0], [0, false], passed.stderr + failed.stdout);
    });

  it("repairs a disk by copying it, and leaves nothing behind if there is no room", () => {
    const repair = found(/(cp -a --reflink=never .*)/);
    for (const [limit, isCopied] of [
      ["unlimited", true],
      ["100", false],
    ]) {
      const cwd = folderOf("true");
      const { ino } = fs.statSync(`${cwd}/disk.img`);
      assert.equal(shell(cwd, `trap '' XFSZ; ulimit -f ${limit}; ${repair}`).status === 0, isCopied);
      assert.deepEqual([fs.readdirSync(cwd), fs.statSync(`${cwd}/disk.img`).ino !== ino], [["disk.img"], isCopied]);
      assert.ok(fs.readFileSync(`${cwd}/disk.img`).equals(DISK));
    }
  });
});
