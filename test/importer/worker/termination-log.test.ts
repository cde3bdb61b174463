import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { writeTerminationLog } from "../../../importer/worker/termination-log.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

describe("writeTerminationLog", () => {
  it("creates the file with mode 0600 and overwrites an earlier message", async () => {
    await withTemporaryFolder(async (folder) => {
      const log = path.join(folder, "log");
      writeTerminationLog(log, "a long message of an earlier attempt");
      assert.equal(fs.statSync(log).mode & 0o777, 0o600);
      writeTerminationLog(log, "short");
      assert.equal(fs.readFileSync(log, "utf8"), "short");
    });
  });

  it("creates no file without a message", async () => {
    await withTemporaryFolder(async (folder) => {
      const log = path.join(folder, "log");
      writeTerminationLog(log, undefined);
      assert.equal(fs.existsSync(log), false);
    });
  });

  it("throws if the file cannot be written", () => {
    assert.throws(() => writeTerminationLog("/nowhere/log", "x"), /ENOENT/);
  });
});
