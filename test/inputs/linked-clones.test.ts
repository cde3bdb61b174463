/**
 * qcow2 chains as Proxmox, OpenStack and libvirt lay them out.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { execFileSync } from "node:child_process";
import { convert, inspect } from "../../importer/index.ts";
import { ROOT, runDecant } from "../support/process/run-decant.ts";
import { inputBuilder, partitionedDisk, skip } from "./input-builder.ts";

const DISK = partitionedDisk(256 << 10);
const make = inputBuilder(DISK);
const overlay = (name: string, backing: string) => `qemu-img create -f qcow2 -u -F raw -b "${backing}" ${name} 256k`;
const codesOf = ({ warnings }) => warnings.map(({ code }) => code);

describe("a parent in another directory", { skip }, () => {
  for (const [what, place, recorded, warnings] of [
    ["a relative path", "it's 9000", "../it's 9000/disk.img", []],
    ["an absolute path", "_base", "$PWD/_base/disk.img", []],
    ["the path of a tree that has moved", "_base", "$PWD/gone/_base/disk.img", ["PARENT_NOT_VERIFIED"]],
    ["the path of a copied folder", "vm", "$PWD/gone/disk.img", ["PARENT_NOT_VERIFIED"]],
  ] as const) {
    it(`with ${what} converts by the command that the refusal prints`, async () => {
      const cwd = path.dirname(make(`mkdir -p vm "${place}"; mv disk.img "${place}"; ${overlay("vm/top", recorded)}`));
      const { status, stderr } = await runDecant(["convert", "--follow", "vm/top", "out"], { cwd });
      assert.equal(status, 3, stderr);
      const command = `"$0"/bin/${stderr.trim().split("\n").at(-1).trim()} --json`;
      assert.deepEqual(
        codesOf(JSON.parse(execFileSync("sh", ["-c", command, ROOT], { cwd, encoding: "utf8" }))),
        warnings,
      );
      assert.ok(fs.readFileSync(`${cwd}/out`).equals(DISK));
    });
  }

  for (const place of ["vm", "_base"]) {
    it(`is the copy in ${place} of a backup whose original has changed`, async () => {
      const out = make(`mkdir -p live/vm live/${place}; mv disk.img live/${place}
        ${overlay("live/vm/top", `$PWD/live/${place}/disk.img`)}; cp -r live out; echo changed > live/${place}/disk.img
        touch -d yesterday out/vm/top; touch -d 2020-01-01 out/${place}/disk.img; touch live/vm/top`);
      const [top, root] = [`${out}/vm/top`, path.dirname(out)];
      const both = { context: {}, remedy: new RegExp(` backup .*out/${place}".*live/${place}"`) };
      for (const options of [{ follow: true }, { followDir: out }])
        await assert.rejects(convert(top, "null:", options), both);
      await convert(top, `${root}/result`, { followDir: `${out}/${place}` });
      assert.ok(fs.readFileSync(`${root}/result`).equals(DISK));
      const refusal = { code: "FORMAT_INVALID", message: /by its recorded path, but may be .*\[PARENT_NOT_VERIFIED]$/ };
      for (const followDir of [root, `${root}/live/${place}`])
        await assert.rejects(convert(top, "null:", { followDir }), refusal);
      // A backup that was copied again without its dates is newer than the original's parent.
      fs.utimesSync(`${root}/live/${place}/disk.img`, 1e9, 1e9);
      await assert.rejects(convert(top, "null:", { followDir: root }), refusal);
      assert.deepEqual(codesOf(await convert(`${root}/live/vm/top`, "null:", { followDir: root })), []);
    });
  }

  it("is the recorded one beside an unchanged copy, or if the user names its directory and it is older", async () => {
    const out = make(`mkdir live out; touch -d yesterday disk.img; cp -a disk.img live; cp -a disk.img out
      ${overlay("out/top", "$PWD/live/disk.img")}`);
    assert.deepEqual(codesOf(await convert(`${out}/top`, "null:", { followDir: path.dirname(out) })), []);
    fs.writeFileSync(`${out}/disk.img`, "a namesake");
    const named = await convert(`${out}/top`, "null:", { followDir: `${out}/../live` });
    assert.deepEqual(codesOf(named), ["PARENT_NOT_VERIFIED"]);
  });

  it("gives a warning if it changed after a backup that has no copy of it", async () => {
    const out = make(
      `mkdir live out; mv disk.img live; ${overlay("out/top", "$PWD/live/disk.img")}; touch -d yesterday out/top`,
    );
    const options = { followDir: `${out}/../live` };
    assert.deepEqual(codesOf(await convert(`${out}/top`, "null:", options)), ["PARENT_MODIFIED"]);
    await assert.rejects(convert(`${out}/top`, "null:", { ...options, strict: true }), /PARENT_MODIFIED/);
  });

  it("gives a warning if it is newer than a layer below a freshly copied backup", async () => {
    const out =
      make(`mkdir live out; mv disk.img live; ${overlay("live/mid", "$PWD/live/disk.img")}; touch -d yesterday live/mid
      qemu-img create -f qcow2 -F qcow2 -b "$PWD/live/mid" out/top`);
    assert.deepEqual(codesOf(await convert(`${out}/top`, "null:", { followDir: `${out}/../live` })), [
      "PARENT_MODIFIED",
    ]);
  });

  it("is trusted below the image's own directory, even with a namesake nearby", async () => {
    const out = make(`mkdir -p out/base; mv disk.img out/base; touch out/disk.img
      ${overlay("out/top", "$PWD/out/base/disk.img")}`);
    await convert(`${out}/top`, `${out}.raw`, { follow: true, strict: true });
    assert.ok(fs.readFileSync(`${out}.raw`).equals(DISK));
  });

  it("is not taken from another generation of backups", async () => {
    const out = make(`mkdir out images; mv disk.img out; touch images/disk.img
      ${overlay("out/top", "$PWD/gone/images/disk.img")}`);
    await assert.rejects(convert(`${out}/top`, "null:", { follow: true }), { context: { followDir: out } });
    await convert(`${out}/top`, `${out}.raw`, { followDir: path.dirname(out) });
    assert.ok(fs.readFileSync(`${out}.raw`).equals(DISK));
  });

  it("is not skipped for a template of the same name", async () => {
    const out = make(`mkdir vm out; mv disk.img out; qemu-img create -f qcow2 -F raw -b $PWD/out/disk.img vm/disk.img
      qemu-img create -f qcow2 -u -F qcow2 -b $PWD/gone/disk.img vm/top 256k`);
    const vm = path.join(out, "../vm");
    await assert.rejects(convert(`${vm}/top`, "null:", { followDir: out }), /several files/);
    assert.equal((await inspect(`${vm}/top`, { followDir: [out, vm] })).chain.length, 3);
  });

  it("is refused behind a link out of the allowed directory, or if two files have its name", async () => {
    const out = make(`mkdir -p vm out/a out/b; ln -s ../disk.img out/link; touch out/a/base out/b/base
      ${overlay("vm/one", "../out/link")}; ${overlay("vm/two", "$PWD/gone/base")}`);
    await assert.rejects(convert(`${out}/../vm/one`, "null:", { followDir: [out] }), /outside/);
    await assert.rejects(convert(`${out}/../vm/two`, "null:", { followDir: [out] }), /several files/);
    await assert.rejects(convert(`${out}/../vm/two`, "null:", { followDir: `${out}/link` }), { code: "USAGE" });
  });
});

describe("libvirt's external snapshot", { skip }, () => {
  const accept = "SOURCE_HAS_SNAPSHOT";
  for (const [name, backing, warnings] of [
    ["disk.1700000000", "$PWD/disk.img", ["SOURCE_HAS_SNAPSHOT"]],
    ["disk-snap1.qcow2", "$PWD/gone/disk.img", ["SOURCE_HAS_SNAPSHOT"]],
    ["snap1.qcow2", "disk.img", ["SOURCE_HAS_SNAPSHOT"]],
    ["clone.qcow2", "disk.img", []],
    ["snapcraft.qcow2", "disk.img", []],
    ["disk.snapshot1", "other.img", []],
  ] as const) {
    it(`${name} on ${backing} gives [${warnings.join()}], in a folder and in archives`, async () => {
      const out = make(`${overlay(name, backing)}; tar czf out disk.img ${name}; zip -q out.zip ${name} disk.img`);
      assert.deepEqual(codesOf(await convert(out.replace(/out$/, "disk.img"), "null:", { accept })), warnings);
      for (const archive of [out, `${out}.zip`])
        assert.deepEqual(codesOf(await convert(archive, "null:", { member: "disk.img", accept })), warnings);
    });
  }
});
