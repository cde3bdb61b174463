import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { FormatError } from "../../../../formats/errors.ts";
import { explainSpill, spillInto } from "../../../../importer/engine/stream/spill-file.ts";
import { TargetError } from "../../../../importer/errors.ts";
import { withFolder, withTmpfs } from "../../../support/system/loop-device.ts";
import { requireMounts } from "../../../support/tools.ts";

describe("spill file", () => {
  it("reads back writes at any offset, and has no directory entry", async () => {
    await withFolder(async (folder) => {
      const spill = spillInto(folder);
      assert.deepEqual(fs.readdirSync(folder), []);
      const far = 2 ** 40;
      await spill.write(Buffer.from("far"), far);
      await spill.write(Buffer.from("near"), 10);
      await spill.sync();
      const into = Buffer.alloc(3);
      spill.read(into, far);
      assert.equal(into.toString(), "far");
      spill.read(into, 11);
      assert.equal(into.toString(), "ear");
      assert.throws(() => spill.read(into, far + 1), /too short/);
      spill.close();
      assert.deepEqual(fs.readdirSync(folder), []);
    });
  });

  it("fails without a scratch directory or with a missing one", () => {
    assert.throws(
      () => spillInto(undefined),
      (error) => {
        return (
          error instanceof FormatError &&
          error.code === "FORMAT_UNSUPPORTED" &&
          /option scratch/.test(error.remedy ?? "")
        );
      },
    );
    assert.throws(
      () => spillInto(path.join(import.meta.dirname, "no such folder")),
      (error) => error instanceof TargetError && /cannot create a temporary file in/.test(error.message),
    );
  });

  it("fails with TARGET_NO_SPACE if its directory is full", { skip: requireMounts() }, async () => {
    await withTmpfs(1024 * 1024, async (folder) => {
      const spill = spillInto(folder);
      await assert.rejects(
        () => spill.write(Buffer.alloc(2 * 1024 * 1024, 1), 0),
        (error) => error instanceof TargetError && error.code === "TARGET_NO_SPACE" && error.message.includes(folder),
      );
      spill.close();
    });
  });
});

describe("explainSpill", () => {
  it("names the spill file only if there was one and the target is full", () => {
    const [full, broken] = ["TARGET_NO_SPACE", "TARGET_IO"].map(
      (code) => new TargetError(code, "", { remedy: "Act." }),
    );
    assert.throws(() => explainSpill(full, 5e7), { code: full.code, remedy: /^Act\. .* 48 MiB .* option scratch/ });
    assert.throws(() => explainSpill(full, 0), { remedy: "Act." });
    assert.throws(() => explainSpill(broken, 5e7), { remedy: "Act." });
  });
});
