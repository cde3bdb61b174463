import assert from "node:assert/strict";
import fs from "node:fs";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { bytesStream } from "../../../formats/helpers/byte-stream.ts";
import { DiskDirectory } from "../../../importer/api/all-disks/disk-directory.ts";
import { openDirectoryTarget } from "../../../importer/extract/directory-target.ts";
import { convert } from "../../../importer/index.ts";
import { commit } from "../../../importer/targets/owner.ts";
import { copyPath } from "../../../importer/targets/file/partial-file.ts";
import { openTarget } from "../../../importer/targets/open-target.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { until } from "../../support/process/start-decant.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { Warnings } from "../../../importer/warnings.ts";

const BUSY = { code: "TARGET_BUSY" };
const SIZE = 4096;
const { signal } = new AbortController();

function recreate(folder) {
  fs.rmSync(folder, { recursive: true });
  fs.mkdirSync(folder);
}

async function written(name, fill, options) {
  const target = openTarget(name, options);
  target.checkpoints?.restore(["source"], SIZE);
  await target.begin(SIZE);
  await target.writer.write(Buffer.alloc(SIZE, fill), 0);
  return target;
}

describe("a run whose directory a retry has recreated", () => {
  for (const options of [{}, { force: true }, { direct: true }, { outputFormat: "qcow2" }]) {
    it(`neither publishes nor removes the retry's file, with ${JSON.stringify(options)}`, () =>
      withTemporaryFolder(async (folder) => {
        const first = await written(`${folder}/disk`, "a", options);
        recreate(folder);
        const second = await written(`${folder}/disk`, "b");
        if (first.writer.spec.storage.direct) assert.throws(() => first.readAt(Buffer.alloc(1), 0), BUSY);
        assert.throws(() => first.commit(), BUSY);
        first.abort();
        assert.deepEqual(fs.readdirSync(folder), [".disk.decant-partial"]);
        second.commit();
        assert.equal(fs.readFileSync(`${folder}/disk`, "latin1"), "b".repeat(SIZE));
      }));
  }

  it("neither replaces nor removes the retry's checkpoint", () =>
    withTemporaryFolder(async (folder) => {
      const first = await written(`${folder}/disk`, "a", { resume: true });
      recreate(folder);
      const second = await written(`${folder}/disk`, "b", { resume: true });
      await second.checkpoints.save({ jobs: 2, plan: "", data: "" });
      await first.checkpoints.save({ jobs: 1, plan: "", data: "" });
      await assert.rejects(() => first.begin(SIZE), BUSY);
      assert.throws(() => first.commit(), BUSY);
      for (const target of [first, second]) target.abort();
      assert.equal(JSON.parse(fs.readFileSync(`${folder}/.disk.decant-resume`)).jobs, 2);
    }));

  it("keeps the retry's saved download", () =>
    withTemporaryFolder(async (folder) => {
      const copy = copyPath(`${folder}/disk`);
      async function* stalled() {
        await until(() => fs.readdirSync(folder).length > 0);
        recreate(folder);
        fs.writeFileSync(copy, "saved");
        yield Buffer.alloc(SIZE);
      }
      await assert.rejects(convert(Readable.from(stalled()), `${folder}/disk`, { threads: 1 }), BUSY);
      assert.ok(fs.existsSync(copy));
    }));

  it("unpacks nothing into the retry's archive", () =>
    withTemporaryFolder(async (folder) => {
      const first = openDirectoryTarget(folder, false);
      recreate(folder);
      const second = openDirectoryTarget(folder, false);
      const archive = bytesStream(buildTar([{ name: "stray", content: Buffer.from("a") }]));
      await assert.rejects(first.unpack(archive, signal), BUSY);
      first.abort();
      second.commit();
      assert.deepEqual(fs.readdirSync(folder), []);
    }));

  it("writes no further disk of a VM", () =>
    withTemporaryFolder(async (folder) => {
      using output = new DiskDirectory(folder, { threads: 1 }, new Warnings());
      output.prepare(2, []);
      await output.convert(0, "disk", "blank:1M", {}, {});
      recreate(folder);
      await assert.rejects(output.convert(1, "disk", "blank:1M", {}, {}), BUSY);
      assert.deepEqual(fs.readdirSync(folder), []);
    }));
});

describe("a run that has lost one of several disks", () => {
  for (const options of [{}, { outputFormat: "qcow2" }, { outputFormat: "qcow2", compression: "zlib" }]) {
    it(`commits none, with ${JSON.stringify(options)}`, () =>
      withTemporaryFolder((folder) => {
        const targets = ["disk1", "disk2"].map((name) => openTarget(`${folder}/${name}`, options));
        fs.rmSync(`${folder}/.disk2.decant-partial`);
        assert.throws(() => commit(targets, signal), BUSY);
        for (const target of targets) target.abort();
        assert.deepEqual(fs.readdirSync(folder), []);
      }));
  }
});
