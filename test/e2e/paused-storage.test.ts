/**
 * strace holds one call on the target for as long as a test needs, as storage does during a failover.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../formats/helpers/bytes.ts";
import { startDecant, until } from "../support/process/start-decant.ts";
import { diskIn, send, withTransferSite } from "../support/process/transfer-workers.ts";
import { startWorker } from "../support/process/worker.ts";
import { startHaltingServer } from "../support/servers/halting-server.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { requireLoopDevices, requirePtrace, requireTools } from "../support/tools.ts";

const DISK = randomBytes(48 * MIB).fill(1, 0, 4096);
const WAITING = /waiting for the target for (?:[3-9]\d|\d{3}) s/;

/** Options to start a process whose threads each wait in their `number`th such call. */
function pausing(call, number = 1, ...more) {
  const inject = `inject=${call}:delay_enter=1000s:when=${number}`;
  return { under: ["strace", "-Df", "-o", "/dev/null", "-e", `trace=${call}`, "-e", inject, ...more], maxMs: 300_000 };
}

function startConvert(site, args, options) {
  const { child, ended } = startDecant(["convert", "--threads", "1", ...args], { cwd: site.folder, ...options });
  let log = "";
  child.stderr.on("data", (text) => (log += text));
  return { child, ended, log: () => log };
}

/** Ends the pause once it has been reported, and `meanwhile` has run. */
async function outlast({ child, ended, log }, meanwhile) {
  await until(() => WAITING.test(log()) || (child.exitCode ?? child.signalCode) !== null, Infinity);
  assert.match(log(), WAITING);
  try {
    await meanwhile?.();
  } finally {
    const [, tracer] = /TracerPid:\s+([1-9]\d*)/.exec(fs.readFileSync(`/proc/${child.pid}/status`, "utf8"));
    process.kill(Number(tracer), "SIGKILL");
  }
  return (await ended).status;
}

function test(title, body, skip = false) {
  void it(title, { skip }, () =>
    withTransferSite(async (site) => {
      fs.writeFileSync(`${site.folder}/disk.img`, DISK);
      await body(site, (name) => assert.ok(fs.readFileSync(`${site.folder}/${name}`).equals(DISK)));
    }),
  );
}

const skip = requirePtrace() || requireTools("openssl", "tar");

describe("a pause of the target is reported, and outlasted,", { concurrency: true, skip }, () => {
  for (const [title, pause, ...args] of [
    ["in a write", pausing("pwrite64", 3)],
    ["in the writeback", pausing("sync_file_range", 3)],
    ["in the last flush", pausing("fsync"), "--verify"],
    ["in preallocating", pausing("fallocate"), "--preallocate", "falloc"],
  ])
    test(title, async (site, assertDisk) => {
      assert.equal(await outlast(startConvert(site, [...args, "disk.img", "out"], pause)), 0);
      assertDisk("out");
    });

  test(
    "in zeroing a device",
    (site) =>
      withLoopDevice({ size: 64 * MIB }, async (device) => {
        assert.equal(await outlast(startConvert(site, ["blank:64Mi", device], pausing("fallocate", 2))), 0);
        assert.ok(fs.readFileSync(device).equals(Buffer.alloc(64 * MIB)));
      }),
    requireLoopDevices(),
  );

  test("in the copy of a download, which does not count as stalled", async (site, assertDisk) => {
    using server = await startHaltingServer(gzipSync(DISK, { level: 0 }));
    const args = ["--resume", "--stall-timeout", "20", `http://127.0.0.1:${server.port}/disk`, "out"];
    const run = startConvert(site, args, pausing("pwrite64", 10, "-P", `${site.folder}/.out.decant-copy`));
    assert.equal(await outlast(run), 0);
    assert.doesNotMatch(run.log(), /retrying|limited by the source/);
    assertDisk("out");
  });

  test("by a worker, whose verdict so far names the target", async (site) => {
    using server = await startHaltingServer(DISK);
    const [place, args] = [site.place(), ["--standalone", `http://127.0.0.1:${server.port}/disk`]];
    const worker = startWorker(place, { ...pausing("pwrite64", 3), args });
    assert.equal(await outlast(worker, () => until(() => /"bottleneck":"target".*so far/.test(worker.log()))), 0);
    assert.match(worker.log(), /mostly by one wait of \d+ s/);
    assert.doesNotMatch(worker.log(), /faster storage/);
    assert.ok(diskIn(place).equals(DISK));
  });

  test("by a worker that unpacks an archive", async (site) => {
    using server = await startHaltingServer(
      execFileSync("tar", ["c", "disk.img"], { cwd: site.folder, maxBuffer: 1e8 }),
    );
    const env = {
      IMPORTER_SOURCE: "http",
      IMPORTER_CONTENTTYPE: "archive",
      IMPORTER_ENDPOINT: `http://127.0.0.1:${server.port}/tar`,
    };
    const place = site.place();
    assert.equal(await outlast(startWorker(place, { ...pausing("pwrite64", 3), env })), 0);
    assert.ok(diskIn(place).equals(DISK));
  });

  test("by an upload", async (site) => {
    const worker = await site.upload(site.place(), pausing("pwrite64", 3));
    const [reply, status] = await Promise.all([send(worker.endpoint, DISK), outlast(worker)]);
    assert.deepEqual([reply.status, status, diskIn(worker.place).equals(DISK)], [200, 0, true]);
  });

  test("by a clone", async (site) => {
    const [place, task] = [site.place(), ["clone", "--source", site.folder, "--content", "disk"]];
    assert.equal(await outlast(site.start(place, task, pausing("pwrite64", 3))), 0);
    assert.ok(diskIn(place).equals(DISK));
  });

  test("after SIGTERM to the worker of a blank disk", async (site) => {
    const env = { IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: "64Mi", PREALLOCATION: "true" };
    const worker = startWorker(site.place(), { ...pausing("fallocate"), env });
    const status = await outlast(worker, async () => {
      worker.child.kill("SIGTERM");
      await until(() => worker.log().includes("is still pending"));
    });
    assert.equal(status, 143);
  });

  test("after Ctrl-C, which removes nothing until the write has returned", async (site) => {
    const run = startConvert(site, ["disk.img", "out"], pausing("pwrite64", 3));
    const outputs = () => fs.readdirSync(site.folder).filter((name) => /\bout\b/.test(name));
    const status = await outlast(run, async () => {
      run.child.kill("SIGINT");
      await until(() => run.log().includes("a write to out is still pending"));
      assert.match(run.log(), /a second signal would skip the cleanup/);
      assert.deepEqual(outputs(), [".out.decant-partial"]);
    });
    assert.deepEqual([status, outputs()], [130, []]);
  });
});
