/**
 * The manual's local examples print what it shows. Each page starts in a new directory with the files that it assumes.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, it } from "node:test";
import { isolatedEnv } from "./support/isolation.ts";
import { PAGES, testedCommands, withoutMeasurements } from "./support/manual.ts";
import { DECANT_ENTRY, ROOT } from "./support/process/run-decant.ts";
import { withTemporaryFolder } from "./support/system/temporary-folder.ts";
import { requireTools } from "./support/tools.ts";

const MAKE_FILES = `
  ln -s "$ROOT/images" images
  mkdir 101 9000
  for name in disk data full 9000/base-9000-disk-0; do cp images/qcow2/two-partitions.qcow2 $name.qcow2; done
  tar -cf disks.tar disk.qcow2 data.qcow2
  overlay() { qemu-img create -q -f qcow2 -F qcow2 -b $1.qcow2 $2.qcow2; }
  overlay ../9000/base-9000-disk-0 101/vm-101-disk-0
  overlay full mon
  overlay mon tue
`;

describe("the examples", { skip: requireTools("qemu-img", "jq") }, () => {
  const pages = PAGES.filter((page) => testedCommands(page).length > 0);

  it("include the README's", () => assert.ok(pages.includes("README.md")));

  for (const page of pages) {
    it(`of ${page} print what it shows`, async () => {
      await withTemporaryFolder(async (folder) => {
        assert.equal(run(MAKE_FILES, folder), "");
        for (const { command, output } of testedCommands(page)) {
          assert.equal(withoutMeasurements(run(command, folder)), withoutMeasurements(output));
        }
      });
    });
  }
});

function run(command: string, cwd: string): string {
  const script = `exec 2>&1; decant() { "$NODE" "$ROOT/$DECANT_ENTRY" "$@"; }; ${command}`;
  const env = { ...isolatedEnv(), ROOT, DECANT_ENTRY, NODE: process.execPath, PATH: process.env["PATH"] };
  return spawnSync("bash", ["-c", script], { cwd, env, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] }).stdout;
}
