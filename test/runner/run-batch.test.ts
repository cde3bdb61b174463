import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { runBatches } from "./batches.ts";

const PASSES = 'it("passes", () => {});';
/** The timer keeps the process alive, as a server would. */
const FAILS = '() => { setTimeout(() => console.error("still alive"), 30_000); throw new Error("the cause"); }';

async function run(...bodies: string[]) {
  return await withTemporaryFolder(async (cwd) => {
    const files = bodies.map((body, at) => {
      fs.writeFileSync(path.join(cwd, `${at}.mjs`), `import { after, before, describe, it } from "node:test"; ${body}`);
      return `${at}.mjs`;
    });
    const args = [
      "--test",
      ...["progress", "summary"].flatMap((name) => [
        `--test-reporter=${import.meta.resolve(`./${name}-reporter.ts`)}`,
        "--test-reporter-destination=stdout",
      ]),
    ];
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, CI: "true", DECANT_TEST_NO_SKIPS: undefined };
    let stdout = "";
    const code = runBatches([files], cwd, (scripts) => {
      const round = spawnSync(process.execPath, [...args, ...scripts], { cwd, env, encoding: "utf8" });
      stdout += round.stdout;
      return round.status;
    });
    return { code, stdout };
  });
}

describe("a batch", () => {
  it("runs every file if none fails", async () => {
    const { code, stdout } = await run(PASSES, 'it.skip("is skipped");', PASSES);
    assert.equal(code, 0);
    assert.match(stdout, /^2 passed, 0 failed, 1 skipped in/m);
  });

  it("prints each file's CPU time, with that of its children", { skip: process.platform !== "linux" }, async () => {
    const spin = "while (process.cpuUsage().user + process.cpuUsage().system < 500_000);";
    const spends = `import { execFileSync } from "node:child_process"; execFileSync(process.execPath, ["-e", "${spin}"]);`;
    const { stdout } = await run(PASSES, spends + PASSES, PASSES);
    const [, withChild, last] = stdout
      .matchAll(/^✔ \d\.mjs \([\d.]+ s, CPU ([\d.]+) s\)$/gm)
      .map(([, cpu]) => Number(cpu));
    assert.ok(withChild >= 0.48 && last < withChild, stdout);
  });

  for (const crash of ["process.exit(0)", 'process.kill(process.pid, "SIGKILL")']) {
    it(`fails, and runs the next file after ${crash}`, async () => {
      const { code, stdout } = await run(crash, PASSES);
      assert.equal(code, 1);
      assert.match(stdout, /✔ 1\.mjs/);
    });
  }

  for (const [what, body] of Object.entries({
    test: `describe("suite", () => it("fails", ${FAILS}));`,
    hook: `describe("suite", () => { before(${FAILS}); ${PASSES} });`,
    import: `(${FAILS})();`,
  })) {
    it(`cleans up, reports, and runs the next file after a failed ${what} that leaves a timer behind`, async () => {
      const { code, stdout } = await run(PASSES, `after(() => console.error("cleaned up")); ${body}`, PASSES);
      assert.equal(code, 1);
      for (const text of [/cleaned up/, /Error: the cause/, /✖ 1\.mjs.*✔ 2\.mjs/s, /^1 passed, [12] failed/m])
        assert.match(stdout, text);
      assert.match(stdout, /the cause.*failing tests:/s);
      assert.doesNotMatch(stdout, /still alive/);
    });
  }
});

describe("tests that lack what they need", () => {
  const LACKING = `
    import * as tools from ${JSON.stringify(import.meta.resolve("../support/tools.ts"))};
    process.env.PATH = "/nowhere";
    process.getuid = () => 0;
    it("a", { skip: tools.requireTools("zip", "xz") });
    describe("b", { skip: tools.requireTools("xz", "lz4") });
    it("c", { skip: tools.requireRoot() });
    it("d", { skip: tools.requireLoopDevices() });`;

  it("are skipped, also as root and with CI=true, and each reason is given once", async () => {
    const { code, stdout } = await run(PASSES, LACKING);
    assert.equal(code, 0);
    assert.match(stdout, /^1 passed, 0 failed, 4 skipped \(whole suites: 1\)/m);
    assert.deepEqual(stdout.match(/\d+ skipped: .*/g), [
      "2 skipped: needs packages: apt-get install lz4 xz-utils zip",
      "2 skipped: needs root, to act as other users",
    ]);
  });

  it("fail with DECANT_TEST_NO_SKIPS=1", async () => {
    const { code, stdout } = await run(`process.env.DECANT_TEST_NO_SKIPS = "1"; ${LACKING}`);
    assert.equal(code, 1);
    assert.match(stdout, /allows no skipped test, and this one needs packages/);
  });
});
