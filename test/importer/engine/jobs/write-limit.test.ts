import assert from "node:assert/strict";
import fs from "node:fs";
import { performance } from "node:perf_hooks";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { waitToWrite, writeLimit } from "../../../../importer/engine/jobs/write-limit.ts";
import { startDecant, until } from "../../../support/process/start-decant.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";

describe("a limit on writes", () => {
  it("is shared by all threads, and saves up only a tenth of a second", (context) => {
    let now = 0;
    context.mock.method(performance, "now", () => now);
    context.mock.method(Atomics, "wait", (...args) => (now += Math.max(args[3], 0.01)) && "timed-out");
    const limit = writeLimit(MIB);
    for (const copy of [limit, structuredClone(limit), limit]) waitToWrite(copy, MIB);
    assert.equal(Math.round(now), 2900);
  });

  it("holds back a compressed image under -r, until Ctrl-C", () =>
    withTemporaryFolder(async (cwd) => {
      fs.writeFileSync(`${cwd}/image`, gzipSync(Buffer.alloc(7 * MIB, 1)));
      const { child, ended } = startDecant(["convert", "-r", "64K", "image", "disk"], { cwd });
      const written = () => fs.statSync(`${cwd}/.disk.decant-partial`, { throwIfNoEntry: false })?.blocks * 512;
      await until(() => written() > 0 || child.exitCode !== null);
      assert.ok(written() < 4 * MIB);
      child.kill("SIGINT");
      assert.equal((await ended).status, 130);
    }));
});
