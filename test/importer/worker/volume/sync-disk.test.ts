import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { TargetError } from "../../../../importer/errors.ts";
import { openWorkerLog } from "../../../../importer/worker/log.ts";
import { syncDisk } from "../../../../importer/worker/volume/sync-disk.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";

describe("syncDisk", () => {
  it("syncs a file or directory and logs CDI's message, and fails for a missing one", async () => {
    await withTemporaryFolder(async (folder) => {
      const lines: string[] = [];
      const log = openWorkerLog({ verbosity: 3, write: (line) => void lines.push(line), now: () => new Date(0) });
      const file = path.join(folder, "disk.img");
      fs.writeFileSync(file, "x");
      for (const place of [file, folder]) {
        syncDisk(place, log);
        assert.ok(lines.pop()?.includes(`"Successfully completed fsync(${place}) syscall, committed to disk"`));
      }
      assert.throws(
        () => syncDisk(path.join(folder, "nothing"), log),
        (error) => error instanceof TargetError,
      );
      assert.deepEqual(lines, []);
    });
  });
});
