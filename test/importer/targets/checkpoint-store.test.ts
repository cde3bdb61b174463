import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { CheckpointStore } from "../../../importer/targets/checkpoint-store.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

const VIRTUAL_SIZE = 4096;
const CHECKPOINT = { jobs: 3, plan: "plan", data: "data" };

describe("CheckpointStore", () => {
  for (const [what, length, isRestored] of [
    ["restores a checkpoint if the target is as long as the disk", VIRTUAL_SIZE, true],
    ["ignores a checkpoint if the target is shorter than the disk", VIRTUAL_SIZE - 1, false],
  ] as const) {
    it(what, async () => {
      await withTemporaryFolder(async (folder) => {
        await using disk = await fs.promises.open(path.join(folder, "disk"), "w");
        const file = path.join(folder, "checkpoint");
        const target = { name: "disk", fd: disk.fd, length: VIRTUAL_SIZE, id: () => "id", notes: [] };
        const first = new CheckpointStore(file, target);
        first.restore("source", VIRTUAL_SIZE);
        await first.save(CHECKPOINT);

        const second = new CheckpointStore(file, { ...target, length });
        assert.equal(second.restore("source", VIRTUAL_SIZE)?.jobs, isRestored ? CHECKPOINT.jobs : undefined);
        assert.equal(second.isRestored, isRestored);
      });
    });
  }
});
