import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { bytesStream } from "../../../formats/helpers/byte-stream.ts";
import { openDirectoryTarget, removeUnfinishedArchive, userFiles } from "../../../importer/extract/directory-target.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

const entryOf = (name) =>
  name.endsWith("/")
    ? { name, type: "5", patch: (block) => block.set(Buffer.from("0000750"), 100) }
    : { name, content: Buffer.from("new") };
const namesIn = (volume) => fs.readdirSync(volume, { recursive: true, encoding: "utf8" }).sort();
const read = (file) => fs.readFileSync(file, "utf8");

async function stage(volume, merges, ...names) {
  const target = openDirectoryTarget(volume, merges);
  await target.unpack(bytesStream(buildTar(names.map(entryOf))), new AbortController().signal);
  return target;
}

/** Leaves the volume as a kill does after the last file was moved into place. */
async function killLate(context, volume, ...names) {
  const target = await stage(volume, true, ...names);
  for (const call of ["unlinkSync", "rmdirSync"]) context.mock.method(fs, call, () => assert.fail("killed"));
  assert.throws(() => target.commit());
  target.abort();
  context.mock.restoreAll();
}

describe("a directory target", () => {
  it("merges with the volume's lost+found, and ignores decant's own leftovers", () =>
    withTemporaryFolder(async (volume) => {
      fs.mkdirSync(`${volume}/lost+found/old`, { recursive: true });
      fs.writeFileSync(`${volume}/.disk.img.decant-partial`, "");
      (await stage(volume, false, "lost+found/new")).commit();
      assert.deepEqual(namesIn(volume), [".disk.img.decant-partial", "lost+found", "lost+found/new", "lost+found/old"]);
    }));

  it("does not replace a file that appears meanwhile", () =>
    withTemporaryFolder(async (volume) => {
      const target = await stage(volume, false, "disk.img");
      fs.writeFileSync(`${volume}/disk.img`, "mine");
      assert.throws(() => target.commit(), { code: "TARGET_BUSY" });
      target.abort();
      assert.deepEqual([namesIn(volume), read(`${volume}/disk.img`)], [["disk.img"], "mine"]);
    }));

  it("neither commits nor removes the files of a process that has taken its lock", () =>
    withTemporaryFolder(async (volume) => {
      const first = await stage(volume, true, "a");
      assert.throws(() => openDirectoryTarget(volume, true), { code: "TARGET_BUSY" });
      fs.rmSync(`${volume}/.archive.decant-partial`);
      const second = await stage(volume, true, "b");
      assert.throws(() => first.commit(), { code: "TARGET_BUSY" });
      first.abort();
      second.commit();
      assert.deepEqual(namesIn(volume), ["b"]);
    }));

  it("replaces files only at commit, and sets only the modes that the archive gives", () =>
    withTemporaryFolder(async (volume) => {
      for (const name of ["listed", "implied"]) fs.mkdirSync(`${volume}/${name}`, 0o700);
      fs.writeFileSync(`${volume}/listed/a`, "mine");
      const names = ["listed/", "listed/a", "implied/b"];
      (await stage(volume, true, ...names)).abort();
      assert.equal(read(`${volume}/listed/a`), "mine");
      (await stage(volume, true, ...names)).commit();
      const modes = ["listed", "implied"].map((name) => fs.statSync(`${volume}/${name}`).mode & 0o777);
      assert.deepEqual([read(`${volume}/listed/a`), modes], ["new", [0o750, 0o700]]);
    }));

  it("replaces nothing if a file cannot take a directory's place", () =>
    withTemporaryFolder(async (volume) => {
      fs.mkdirSync(`${volume}/b/c`, { recursive: true });
      fs.writeFileSync(`${volume}/a`, "mine");
      const target = await stage(volume, true, "a", "b");
      assert.throws(() => target.commit(), /not empty/);
      target.abort();
      assert.equal(read(`${volume}/a`), "mine");
    }));

  it("does not move files through a link on the volume", () =>
    withTemporaryFolder(async (folder) => {
      for (const name of ["volume", "outside"]) fs.mkdirSync(`${folder}/${name}`);
      fs.symlinkSync("../outside", `${folder}/volume/link`);
      (await stage(`${folder}/volume`, true, "link/", "link/a")).commit();
      assert.deepEqual(namesIn(folder), ["outside", "volume", "volume/link", "volume/link/a"]);
    }));

  for (const [what, short] of Object.entries({ room: { bavail: 0 }, inodes: { ffree: 1 } }))
    it(`frees the files that it replaces once the volume has no ${what} for both versions`, (context) =>
      withTemporaryFolder(async (volume) => {
        (await stage(volume, true, "d/a", "d/b", "d/other")).commit();
        let calls = 0;
        context.mock.method(fs, "statfsSync", () => ({
          bavail: 2 ** 40,
          bsize: 1,
          files: 999,
          ffree: 999,
          ...(++calls > 2 && short),
        }));
        const target = await stage(volume, true, "d/a", "d/b");
        assert.deepEqual(namesIn(`${volume}/d`), ["other"]);
        target.commit();
        assert.deepEqual(namesIn(`${volume}/d`), ["a", "b", "other"]);
      }));

  it("keeps the files that somebody added or changed after a kill", (context) =>
    withTemporaryFolder(async (volume) => {
      fs.mkdirSync(`${volume}/before`);
      await killLate(context, volume, "a", "before/a", "changed", "d/a");
      assert.deepEqual(userFiles(volume), ["before"]);
      for (const name of ["changed", "d/added"]) fs.writeFileSync(`${volume}/${name}`, "NEW");
      assert.deepEqual(userFiles(volume), ["before", "changed", "d"]);
      assert.ok(removeUnfinishedArchive(volume));
      assert.deepEqual(namesIn(volume), ["before", "changed", "d", "d/added"]);
    }));

  it("keeps a file that has replaced one of the user's", (context) =>
    withTemporaryFolder(async (volume) => {
      fs.writeFileSync(`${volume}/a`, "mine");
      await killLate(context, volume, "a", "b");
      removeUnfinishedArchive(volume);
      assert.deepEqual(namesIn(volume), ["a"]);
    }));

  it("replaces nothing if one of the volume's directories is not writable, and names it", (context) =>
    withTemporaryFolder(async (volume) => {
      fs.mkdirSync(`${volume}/data`);
      fs.writeFileSync(`${volume}/a`, "mine");
      const target = await stage(volume, true, "a", "data/f");
      context.mock.method(fs, "accessSync", (name) => {
        if (fs.realpathSync(name).endsWith("/data")) throw Object.assign(new Error("denied"), { code: "EACCES" });
      });
      assert.throws(() => target.commit(), /"\.\/data"/);
      target.abort();
      assert.equal(read(`${volume}/a`), "mine");
    }));

  it("warns of an archive that ends between two files", () =>
    withTemporaryFolder(async (volume) => {
      const tar = buildTar(["a", "b"].map(entryOf));
      for (const [bytes, count] of [
        [tar, 0],
        [tar.subarray(0, 1024), 1],
      ]) {
        const target = openDirectoryTarget(volume, true);
        const { warnings } = await target.unpack(bytesStream(bytes), new AbortController().signal);
        target.abort();
        assert.equal(warnings.length, count);
      }
    }));

  it("skips entries that the next run would take for its own records", () =>
    withTemporaryFolder(async (volume) => {
      (await stage(volume, true, "./.decant-incomplete", ".decant-moving", ".decant-unpacking/a", "a")).commit();
      assert.deepEqual(namesIn(volume), ["a"]);
    }));

  it("removes what 0.7.0 left unfinished, but only on a controller's volume", () =>
    withTemporaryFolder(async (volume) => {
      for (const name of [".decant-incomplete", "half"]) fs.writeFileSync(`${volume}/${name}`, "");
      assert.throws(() => openDirectoryTarget(volume, false), { code: "TARGET_BUSY" });
      (await stage(volume, true, "a")).commit();
      assert.deepEqual(namesIn(volume), ["a"]);
    }));
});
