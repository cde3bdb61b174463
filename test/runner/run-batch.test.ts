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
      `--test-reporter=${import.meta.resolve("./progress-reporter.ts")}`,
      writeBatch(cwd, "batch", files),
    ];
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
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
    assert.match(stdout, /pass 2\n/);
  });

  for (const [what, body] of Object.entries({
    test: `describe("suite", () => it("fails", ${FAILS}));`,
    hook: `describe("suite", () => { before(${FAILS}); ${PASSES} });`,
    import: `(${FAILS})();`,
  })) {
    it(`cleans up, reports and ends after a failed ${what} that leaves a timer behind`, async () => {
      const { code, stdout } = await run(PASSES, `after(() => console.error("cleaned up")); ${body}`, PASSES);
      assert.equal(code, 1);
      for (const text of [/cleaned up/, /Error: the cause/, /not run: 2\.mjs\n/, /pass 1\n/])
        assert.match(stdout, text);
      assert.doesNotMatch(stdout, /still alive/);
    });
  }
});
