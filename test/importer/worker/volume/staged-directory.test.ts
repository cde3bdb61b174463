import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import { fillStaged } from "../../../../importer/worker/volume/staged-directory.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";

it("merges with the volume's lost+found, and keeps a directory read-only", () =>
  withTemporaryFolder(async (volume) => {
    fs.mkdirSync(`${volume}/lost+found/old`, { recursive: true });
    await fillStaged(volume, async (staging) => {
      fs.mkdirSync(`${staging}/lost+found/new`, { recursive: true });
      fs.mkdirSync(`${staging}/sealed`, 0o500);
    });
    assert.deepEqual(fs.readdirSync(volume, { recursive: true, encoding: "utf8" }).sort(), [
      "lost+found",
      "lost+found/new",
      "lost+found/old",
      "sealed",
    ]);
    assert.equal(fs.statSync(`${volume}/sealed`).mode & 0o777, 0o500);
  }));

it("does not replace a file that appears meanwhile", () =>
  withTemporaryFolder(async (volume) => {
    const fill = async (staging) => {
      for (const folder of [staging, volume]) fs.writeFileSync(`${folder}/disk.img`, folder);
    };
    await assert.rejects(fillStaged(volume, fill), { code: "TARGET_BUSY" });
    assert.equal(fs.readFileSync(`${volume}/disk.img`, "utf8"), volume);
  }));
