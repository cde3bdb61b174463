import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { writeBatch } from "./batches.ts";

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
      writeBatch(cwd, "batch", files),
    ];
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, CI: "true", DECANT_TEST_NO_SKIPS: undefined };
    const { code = 0, stdout } = await promisify(execFile)(process.execPath, args, { cwd, env }).catch(
      (error) => error,
    );
    return { code, stdout };
  });
}

describe("a batch", { concurrency: true }, () => {
  it("runs every file if none fails", async () => {
    const { code, stdout } = await run(PASSES, 'it.skip("is skipped");', PASSES);
    assert.equal(code, 0);
    assert.match(stdout, /^2 passed, 0 failed, 1 skipped in/m);
  });

  for (const [what, body] of Object.entries({
    test: `describe("suite", () => it("fails", ${FAILS}));`,
    hook: `describe("suite", () => { before(${FAILS}); ${PASSES} });`,
    import: `(${FAILS})();`,
  })) {
    it(`cleans up, reports and ends after a failed ${what} that leaves a timer behind`, async () => {
      const { code, stdout } = await run(PASSES, `after(() => console.error("cleaned up")); ${body}`, PASSES);
      assert.equal(code, 1);
      for (const text of [/cleaned up/, /Error: the cause/, /not run: 2\.mjs\n/, /^1 passed, [12] failed/m])
        assert.match(stdout, text);
      assert.match(stdout, /the cause.*failing tests:/s);
      assert.doesNotMatch(stdout, /still alive/);
    });
  }
});

describe("tests that lack what they need", { concurrency: true }, () => {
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
