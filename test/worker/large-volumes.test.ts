/**
 * What it costs to clone or upload a large, mostly empty disk to a block volume, by the kernel's count of requests.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { GIB, KIB, MIB } from "../../formats/helpers/bytes.ts";
import { noise } from "../support/builders/noise.ts";
import {
  CLONE_COMPLETE,
  UPLOAD_COMPLETE,
  assertEnding,
  send,
  withTransferSite,
} from "../support/process/transfer-workers.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { memoryFolder } from "../support/system/temporary-folder.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";

const SIZE = 32 * GIB;
/** More than the limit on commands, so that a command for each hole fails the test. */
const ISLANDS = 128;

const TRANSFERS = {
  async "a local clone"(site, disk, place) {
    const worker = site.start(place, ["clone", "--source", path.dirname(disk), "--content", "disk"]);
    assertEnding(await worker.ended, CLONE_COMPLETE);
  },
  async "a clone over TLS"(site, disk, place) {
    const sender = await site.sender(path.dirname(disk), "disk");
    assertEnding(await site.receiver(place, sender.port).ended, CLONE_COMPLETE);
  },
  async "an upload"(site, disk, place) {
    execFileSync("qemu-img", ["convert", "-f", "raw", "-O", "qcow2", disk, `${disk}.qcow2`]);
    const worker = await site.upload(place);
    assert.equal((await send(worker.endpoint, fs.readFileSync(`${disk}.qcow2`))).status, 200);
    assertEnding(await worker.ended, UPLOAD_COMPLETE);
  },
};

function writeIslands(file: string, start: number): void {
  const fd = fs.openSync(file, fs.constants.O_WRONLY | fs.constants.O_CREAT);
  fs.ftruncateSync(fd, SIZE);
  for (let at = start; at < SIZE; at += SIZE / ISLANDS) fs.writeSync(fd, noise(at / MIB, 4 * KIB), 0, 4 * KIB, at);
  fs.closeSync(fd);
}

/** The kernel counts a zeroing command as a write. */
function writesTo(device: string): number {
  return Number(
    fs
      .readFileSync(`/sys/block/${path.basename(device)}/stat`, "latin1")
      .trim()
      .split(/ +/)[4],
  );
}

describe("a mostly empty disk of 32 GiB", { skip: requireLoopDevices() || requireTools("openssl", "qemu-img") }, () => {
  for (const [title, transfer] of Object.entries(TRANSFERS)) {
    it(`replaces old data with at most 100 requests besides its own data: ${title}`, () =>
      withTransferSite((site) =>
        withLoopDevice({ size: SIZE, fill: "zeros", folder: memoryFolder() }, async (device, backing) => {
          const disk = path.join(site.directory(), "disk.img");
          writeIslands(disk, 0);
          writeIslands(backing, 3 * MIB);
          const before = writesTo(device);
          await transfer(site, disk, site.place({ device }));
          const requests = writesTo(device) - before - ISLANDS;
          assert.ok(requests > 0 && requests <= 100, `${requests} requests`);
          execFileSync("qemu-img", ["compare", "-q", "-f", "raw", "-F", "raw", disk, backing]);
        }),
      ));
  }
});
