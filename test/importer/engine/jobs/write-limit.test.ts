import assert from "node:assert/strict";
import fs from "node:fs";
import { performance } from "node:perf_hooks";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { limited } from "../../../../importer/engine/jobs/write-limit.ts";
import { startDecant, until } from "../../../support/process/start-decant.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";

describe("a limit on writes", () => {
  it("saves up only a tenth of a second, writes in short steps, and counts a compressed block in full", async () => {
    const lengths = [];
    const put = async (pieces) => (lengths.push(...pieces.map(({ bytes }) => bytes.length)), { bytesShared: 0 });
    const putSlowly = limited(put, 16 * MIB, new AbortController().signal, 2 * MIB);
    const started = performance.now();
    await Promise.all([
      putSlowly([{ offset: 0, bytes: Buffer.alloc(3 * MIB) }]),
      putSlowly([{ offset: 4 * MIB, bytes: Buffer.alloc(9), isCompressed: true }]),
    ]);
    assert.ok(performance.now() - started > 199);
    assert.deepEqual(lengths, [2 * MIB, MIB, 9]);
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
