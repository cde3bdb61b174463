import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { measureStartUp } from "../../bench/start-up.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

describe("measureStartUp", () => {
  it("converts the image the given number of times after one warm-up", async () => {
    await withTemporaryFolder((folder) => {
      const program = path.join(folder, "program");
      fs.writeFileSync(program, `#!/bin/sh\necho "$@" >> "${folder}/starts"\n`, { mode: 0o755 });
      const { seconds, ratio, starts } = measureStartUp(program, "a.qcow2", 3);
      assert.equal(starts, 3);
      assert.ok(seconds > 0 && ratio.value > 0);
      assert.equal(fs.readFileSync(path.join(folder, "starts"), "utf8"), "convert a.qcow2 null:\n".repeat(4));
      return Promise.resolve();
    });
  });

  it("throws when the program fails", () => {
    assert.throws(() => measureStartUp("/bin/false", "a.qcow2", 3));
  });
});
