import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { GIB } from "../../../formats/helpers/bytes.ts";
import { loadKernel } from "../../../importer/system/kernel.ts";
import { openTarget } from "../../../importer/targets/open-target.ts";
import { PendingWrites } from "../../../importer/system/threads/pending-writes.ts";
import { CheckpointStore } from "../../../importer/targets/checkpoint-store.ts";
import { requireKoffi } from "../../support/system/capabilities.ts";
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
        const target = {
          name: "disk",
          fd: disk.fd,
          length: VIRTUAL_SIZE,
          id: () => "id",
          pendingWrites: new PendingWrites(),
        };
        const first = new CheckpointStore(file, target);
        first.restore(["source"], VIRTUAL_SIZE);
        await first.save(CHECKPOINT);
        assert.equal(first.isRestored, false, "its own checkpoint would make a new file's holes suspect");

        const second = new CheckpointStore(file, { ...target, length });
        assert.equal(second.restore(["source"], VIRTUAL_SIZE)?.jobs, isRestored ? CHECKPOINT.jobs : undefined);
        assert.equal(second.isRestored, isRestored);
      });
    });
  }
});

describe("a partial file that shows no holes", () => {
  for (const [size, jobs, isRemounted, resumes] of [
    [4, 30, true, true],
    [20, 30, true, false],
    [20, 2000, true, true],
    [20, 30, false, true],
  ]) {
    const when = `${size} GiB, ${jobs} jobs and ${isRemounted ? "a" : "no"} remount`;
    it(`${resumes ? "continues, with its holes in the progress" : "starts again"}, given ${when}`, (context) =>
      withTemporaryFolder(async (folder) => {
        const open = () => openTarget(`${folder}/disk`, { resume: true, kernelCalls: false });
        const [first, file] = [open(), `${folder}/.disk.decant-resume`];
        first.checkpoints.restore(["source"], size * GIB);
        await first.begin(size * GIB);
        await first.checkpoints.save({ ...CHECKPOINT, jobs });
        first.abort();
        if (isRemounted) fs.writeFileSync(file, fs.readFileSync(file, "utf8").replace('"target":"', "$&1"));
        const second = open();
        assert.equal(second.checkpoints.restore(["source"], size * GIB) !== undefined, resumes);
        await second.zeros.expect(size * GIB);
        assert.equal(second.zeros.addTo({ done: 0, total: 1 }).total, resumes ? size * GIB : 1);
        const read = context.mock.method(second, "readAt");
        for (const offset of [0, GIB]) second.zeros.add(offset, 65_536);
        await second.zeros.finish();
        const buffers = new Set(read.mock.calls.map((call) => call.arguments[0].buffer));
        assert.equal(buffers.size, resumes ? 1 : 0, "all holes are read into one buffer");
        second.abort();
      }));
  }
});

it("an abort unlocks a partial file that is still held open, as by a flush", { skip: requireKoffi() }, () =>
  withTemporaryFolder(async (folder) => {
    const target = openTarget(`${folder}/disk`, { resume: true });
    await using next = await fs.promises.open(`${folder}/.disk.decant-partial`);
    using _ = spawn("sleep", ["60"], { stdio: [target.writer.spec.storage.fd, "ignore", "ignore"] });
    assert.equal(loadKernel().lock(next.fd), "EAGAIN");
    target.abort();
    assert.equal(loadKernel().lock(next.fd), undefined);
  }),
);
