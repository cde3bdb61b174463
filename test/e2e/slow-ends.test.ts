/** A slow source or slow storage is no pause of the target, and does not delay a stop. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { MIB } from "../../formats/helpers/bytes.ts";
import { startDecant, until } from "../support/process/start-decant.ts";
import { startWorker, workerPlace } from "../support/process/worker.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withFolder } from "../support/system/loop-device.ts";
import { requirePtrace, requireTools } from "../support/tools.ts";

describe("a slow source without a length", { concurrency: true }, () => {
  for (const [title, lengthMib] of [
    ["that the main thread writes", 2],
    ["that starts the target's thread", 12],
  ])
    it(`is not blamed on the target: a disk ${title}`, () =>
      withFolder(async (cwd) => {
        const { child, ended } = startDecant(["convert", "--json", "-", "disk"], { cwd, stdin: "pipe" });
        await new Promise((written) => child.stdin.write(randomBytes(1.5 * MIB).fill(0, 0, 4096), written));
        await sleep(3000);
        child.stdin.end(randomBytes((lengthMib - 1.5) * MIB));
        const { bottleneck, pauseSeconds, size } = JSON.parse((await ended).stdout);
        assert.deepEqual([bottleneck === "target", pauseSeconds, size], [false, undefined, lengthMib * MIB]);
      }));
});

describe("SIGTERM on slow storage", { concurrency: true, skip: requirePtrace() || requireTools("tar") }, () => {
  for (const [title, start] of Object.entries({
    archive: (_, url) => ({ args: ["--standalone", url], env: { IMPORTER_CONTENTTYPE: "archive" } }),
    clone: (folder) => ({ task: ["clone", "--source", `${folder}/source`] }),
  }))
    it(`does not write out the queue of small pieces: ${title}`, () =>
      withFolder(async (folder) => {
        const disk = randomBytes(32 * MIB);
        for (let at = 0; at < disk.length; at += 8192) disk.fill(0, at, at + 4096);
        fs.writeFileSync(`${folder}/full`, disk);
        const line = "mkdir source; cp --sparse=always full source/disk.img; tar -S -C source -cf files.tar disk.img";
        execFileSync("sh", ["-ec", `${line}; touch calls`], { cwd: folder });
        const slow = ["-e", "trace=pwrite64", "-e", "inject=pwrite64:delay_enter=20ms"];
        const under = ["strace", "-Df", "--seccomp-bpf", "-o", `${folder}/calls`, ...slow];
        const writes = () => fs.readFileSync(`${folder}/calls`, "latin1").split("pwrite64(").length - 1;
        await withServer({ bytes: fs.readFileSync(`${folder}/files.tar`) }, async ({ origin }) => {
          const { child, ended } = startWorker(workerPlace(folder), { ...start(folder, origin), under });
          await until(() => writes() > 20);
          child.kill();
          const before = writes();
          const { status, log } = await ended;
          assert.notEqual(status, 0, log);
          assert.ok(writes() - before < 100, `${writes() - before} writes followed the signal`);
        });
      }));
});
