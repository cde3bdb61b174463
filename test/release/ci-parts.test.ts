/**
 * The parts of .ci/run, with a script in the place of npm.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { TIERS } from "../runner/tiers.ts";
import { withReleaseTree } from "./release-tree.ts";

const PARTS = ["static", "data", "cluster", "package"];

async function ci(args: readonly string[], npm = "", requireNodes = ""): Promise<string> {
  return await withReleaseTree(async ({ at, run }) => {
    fs.writeFileSync(at("bin/npm"), `#!/bin/sh\n${npm}\n`, { mode: 0o755 });
    return await run("DECANT_TEST_STOCK_TIMERS=", `REQUIRE_NODES=${requireNodes}`, ".ci/run", ...args);
  });
}

/** The scripts and tiers that ran. */
async function workOf(...parts: string[]): Promise<string[]> {
  const steps = (await ci(parts)).split("\nSummary")[1].replace(/.*--install-only.*/, "");
  return steps.match(/(?<=npm run |--tier=)[\w:]*\w/g).sort();
}

describe(".ci/run", () => {
  it("runs each tier and check in exactly one part", async () => {
    const all = await workOf();
    assert.deepEqual((await Promise.all(PARTS.map((part) => workOf(part)))).flat().sort(), all);
    assert.deepEqual(
      TIERS.filter((tier) => !all.includes(tier) && !all.includes(`test:${tier}`)),
      ["slow", "virtctl"],
    );
  });

  it("refuses an unknown part before it runs anything", async () => {
    await assert.rejects(ci(["data", "dat"]), { code: 2, stdout: "", stderr: /unknown part 'dat'/ });
  });

  for (const [part, step] of [
    ["static", "lint"],
    ["data", "fast --no-build"],
    ["data", "integration --no-build"],
    ["cluster", "cluster:down"],
    ["cluster", "test:cluster"],
    ["package", "package"],
  ]) {
    it(`fails if the step "${step}" of ${part} fails`, async () => {
      for (const args of [[part], []])
        await assert.rejects(ci(args, `case "$*" in *"${step}"*) exit 1; esac`), { code: 1 });
    });
  }

  it("lists the ten files that took the most CPU time", async () => {
    const output = await ci(
      ["data"],
      'for n in $(seq 12); do echo "✔ test/$n.test.ts ($((20 - n)).5 s, CPU $n.50 s)"; done',
    );
    assert.deepEqual(output.match(/\d+(?= s {2}test)/g).map(Number), [12, 11, 10, 9, 8, 7, 6, 5, 4, 3]);
  });

  it("keeps Kubernetes' stock timers only for a release", async () => {
    const npm = 'echo "$2 stock=$DECANT_TEST_STOCK_TIMERS."';
    assert.match(await ci(["cluster"], npm, "true"), /cluster:up stock=1/);
    assert.match(await ci(["cluster"], npm), /cluster:up stock=\./);
  });
});
