import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import * as bench from "../../../cmd/bench/bench.ts";
import { runCommand } from "../../support/process/command-io.ts";
import { ROOT } from "../../support/process/run-decant.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

it(
  "a race of one round times decant and qemu-img, and finds their disks equal",
  { skip: requireTools("qemu-img") },
  () =>
    withTemporaryFolder(async (folder) => {
      const round = ["--runs=1", "--warmup=0", "--threads=1", "--peers=qemu-img"];
      const files = [`--json=${folder}/result`, `--to=${folder}/disk`, `${ROOT}/images/qcow2/two-partitions.qcow2`];
      const { status, stderr } = await runCommand(bench, [...round, ...files], { env: { PATH: process.env["PATH"] } });
      assert.equal(status, 0, stderr);
      const [{ entries }] = JSON.parse(fs.readFileSync(`${folder}/result`, "utf8")).works;
      assert.deepEqual(
        entries.map(({ peer, verdict, runs }) => `${peer} ${verdict} ${runs.length}`),
        ["decant same 1", "qemu-img same 1", "qemu-img same 1"],
      );
      assert.deepEqual(fs.readdirSync(folder), ["result"]);
    }),
);
