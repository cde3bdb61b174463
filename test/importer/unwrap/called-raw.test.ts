import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import fs from "node:fs";
import { it } from "node:test";
import { convert } from "../../../importer/index.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

it("copies an image that is called raw, and notes what it looks like", { skip: requireTools("qemu-img") }, () =>
  withTemporaryFolder(async (cwd) => {
    for (const kind of ["raw", "qcow2", "vmdk", "vpc -o subformat=fixed"]) {
      execSync(`qemu-img create -qf ${kind} image 1M`, { cwd });
      for (const source of [`${cwd}/image`, fs.createReadStream(`${cwd}/image`)]) {
        const { format, notes } = await convert(source, "null:", {
          format: "raw",
          strict: true,
          accept: "SOURCE_ENDS_IN_SECTOR",
        });
        const [, named = "raw"] =
          /looks like a (\w+) image.* omit the option format /.exec(JSON.stringify(notes)) ?? [];
        assert.deepEqual([format, named], ["raw", kind.split(" ")[0]]);
      }
    }
  }),
);
