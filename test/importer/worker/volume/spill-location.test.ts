import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { ScratchNeeded, spillInto } from "../../../../importer/engine/stream/spill-file.ts";
import { TargetError } from "../../../../importer/errors.ts";
import { openWorkerLog } from "../../../../importer/worker/log.ts";
import { workerPaths } from "../../../../importer/worker/paths.ts";
import { WorkerSpill } from "../../../../importer/worker/volume/spill-location.ts";
import { withTmpfs } from "../../../support/system/loop-device.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireMounts } from "../../../support/tools.ts";

const MIB = 1024 * 1024;

function locationIn(data: string, scratch: string, kind = "filesystem") {
  const lines: string[] = [];
  const log = openWorkerLog({ verbosity: 0, write: (line) => void lines.push(line), now: () => new Date(0) });
  return { lines, location: new WorkerSpill({ paths: { ...workerPaths({}), data, scratch }, log }, kind) };
}

describe("WorkerSpill", { skip: requireMounts() }, () => {
  it("uses the scratch volume if there is one", async () => {
    await withTemporaryFolder(async (scratch) => {
      for (const kind of ["filesystem", "block"] as const) {
        const { location, lines } = locationIn("/nowhere", scratch, kind);
        assert.equal(location.folder(Infinity), scratch);
        assert.match(lines.join(""), /spilling to the scratch volume/);
        assert.deepEqual(fs.readdirSync(scratch), []);
      }
    });
  });

  it("uses a filesystem volume that has the free space asked for", async () => {
    await withTmpfs(7 * MIB, (data) => {
      const { location, lines } = locationIn(data, "/nowhere");
      location.folder(7 * MIB);
      assert.match(lines.join(""), /spilling to the target volume/);
      assert.throws(() => location.folder(7 * MIB + 1, true), ScratchNeeded);
      assert.doesNotMatch(lines.join(""), /may be too small/);
      location.folder(7 * MIB + 1, false);
      assert.match(lines.join(""), /may be too small/);
      assert.throws(() => locationIn(data, "/nowhere", "block").location.folder(0), ScratchNeeded);
    });
  });

  it("asks for scratch space only if the volume that filled up holds both files", async () => {
    await withTemporaryFolder(async (folder) => {
      const [full, broken] = ["TARGET_NO_SPACE", "TARGET_IO"].map((code) => new TargetError(code, code));
      const [beside, apart] = ["/nowhere", folder].map((scratch) => locationIn(folder, scratch).location);
      assert.throws(() => beside.explain(full), full);
      for (const location of [beside, apart]) location.folder(0);
      assert.throws(() => beside.explain(full), ScratchNeeded);
      assert.throws(() => beside.explain(broken), broken);
      assert.throws(() => apart.explain(full), full);
    });
  });

  it("takes no space for zeros", async () => {
    await withTmpfs(MIB, async (data) => {
      const bytes = Buffer.alloc(8 * MIB)
        .fill(1, MIB - 5, MIB + 5)
        .fill(2, 3 * MIB, 3 * MIB + 1);
      const [spill, back] = [spillInto(data), Buffer.alloc(8 * MIB, 9)];
      try {
        await spill.write(bytes, 100);
        await spill.sync();
        spill.read(back, 100);
      } finally {
        spill.close();
      }
      assert.ok(back.equals(bytes));
    });
  });

  it("treats a full scratch volume as absent", async () => {
    await withTmpfs(4 * MIB, (scratch) => {
      fs.writeFileSync(path.join(scratch, "filler"), Buffer.alloc(4 * MIB));
      assert.throws(() => locationIn("/nowhere", scratch, "block").location.folder(0), ScratchNeeded);
    });
  });
});
