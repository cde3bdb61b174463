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
  it("is shared by all threads, and saves up only a tenth of a second", () => {
    const [limit, stopped] = [writeLimit(10 * MIB), new Int32Array(new SharedArrayBuffer(4))];
    const started = performance.now();
    for (const copy of [limit, structuredClone(limit), limit]) waitToWrite(copy, MIB, stopped);
    assert.ok(performance.now() - started > 199);
  });

  it("reserves the time of each write, but does not wait once the jobs are stopped", () => {
    const [limit, stopped] = [writeLimit(1), new Int32Array(new SharedArrayBuffer(4)).fill(1)];
    waitToWrite(limit, MIB, stopped);
    const [before] = limit.usedUntil;
    waitToWrite(limit, 3, stopped);
    assert.equal(Math.round(limit.usedUntil[0] - before), 3000);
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
