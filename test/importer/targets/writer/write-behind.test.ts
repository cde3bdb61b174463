import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { loadKernel } from "../../../../importer/system/kernel.ts";
import { WRITE_BEHIND_WINDOW, WriteBehind } from "../../../../importer/targets/writer/write-behind.ts";
import { withFolder } from "../../../support/system/loop-device.ts";
import { requireKoffi } from "../../../support/system/capabilities.ts";

const MIB = 1024 * 1024;
const skip = requireKoffi();

describe("WriteBehind", () => {
  for (const kernelCalls of [true, false]) {
    it(`starts write-back once a window is written (kernel calls: ${kernelCalls})`, { skip }, (t) => {
      const { mock } = kernelCalls
        ? t.mock.method(loadKernel(), "waitAndStartWriteback", () => undefined)
        : t.mock.method(fs, "fdatasyncSync", () => undefined);
      const writeBehind = new WriteBehind(-1, kernelCalls ? loadKernel() : undefined, true, MIB);
      mock.resetCalls();
      const counts = [WRITE_BEHIND_WINDOW, MIB - 1, 1, MIB].map(
        (length) => (writeBehind.wrote(0, length), mock.callCount()),
      );
      assert.deepEqual(counts, [0, 0, 1, 1]);
    });

    it(`throws a write-back error (kernel calls: ${kernelCalls})`, { skip }, () => {
      const fd = fs.openSync("/dev/null", "r");
      fs.closeSync(fd);
      const writeBehind = new WriteBehind(fd, kernelCalls ? loadKernel() : undefined);
      assert.throws(() => writeBehind.wrote(0, WRITE_BEHIND_WINDOW), { code: "EBADF" });
    });
  }

  /** Records a write of 1 MiB at each offset, and returns the ranges that were submitted early. All are in MiB. */
  function stepsOf(t, offsets: number[], errno?: string, probeErrno?: string): string[] {
    t.mock.method(loadKernel(), "waitAndStartWriteback", () => probeErrno);
    const { mock } = t.mock.method(loadKernel(), "startWriteback", () => errno);
    const writeBehind = new WriteBehind(-1, loadKernel());
    for (const offset of offsets) writeBehind.wrote(offset * MIB, MIB);
    return mock.calls.map(({ arguments: [, offset, length] }) => `${offset / MIB}-${(offset + length) / MIB}`);
  }

  for (const [title, offsets, steps] of [
    ["submits sequential writes early, except for the latest", [0, 1, 2, 3, 4, 5, 6, 7, 8], ["0-4", "4-8"]],
    ["submits writes early that are slightly out of order, or have small gaps", [0, 2, 1, 3, 5], ["0-5"]],
    ["leaves interleaved writes for the page cache to merge", [0, 2, 4, 6, 8, 1, 3, 5, 7, 9], []],
    ["submits sequential writes after scattered ones", [0, 50, 9, 30, 20, 21, 22, 23, 24], ["20-24"]],
  ]) {
    it(title, { skip }, (t) => assert.deepEqual(stepsOf(t, offsets), steps));
  }

  for (const code of ["ENOSPC", "EPERM", "EINVAL", "EOPNOTSUPP", "ENOSYS"]) {
    it(`throws ${code} once the probe has succeeded`, { skip }, (t) => {
      assert.throws(() => stepsOf(t, [0, 1, 2, 3, 4], code), { code });
      const writeBehind = new WriteBehind(-1, loadKernel());
      loadKernel().waitAndStartWriteback.mock.mockImplementation(() => code);
      assert.throws(() => writeBehind.wrote(0, WRITE_BEHIND_WINDOW), { code });
    });
  }

  it("submits nothing early if the probe fails", { skip }, (t) => {
    assert.deepEqual(stepsOf(t, [0, 1, 2, 3, 4, 5, 6, 7, 8], "EPERM", "EPERM"), []);
  });

  it("waits for the whole file after a window, except for the 16 MiB before the latest write", { skip }, (t) => {
    const { mock } = t.mock.method(loadKernel(), "waitAndStartWriteback", () => undefined);
    t.mock.method(loadKernel(), "startWriteback", () => undefined);
    const writeBehind = new WriteBehind(-1, loadKernel());
    mock.resetCalls();
    for (const offset of [100 * MIB, 8 * MIB]) writeBehind.wrote(offset, WRITE_BEHIND_WINDOW);
    const ranges = mock.calls.map(({ arguments: [, offset, length] }) => `${offset / MIB}+${length / MIB || "rest"}`);
    assert.deepEqual(ranges, ["0+84", "100+rest", "8+rest"]);
  });

  it("bounds the dirty pages during a long write", { skip }, async () => {
    await withFolder((folder) => {
      const fd = fs.openSync(path.join(folder, "file"), "w+");
      const writeBehind = new WriteBehind(fd, loadKernel());
      const block = Buffer.alloc(4 * MIB, 1);
      const before = dirtyAndWriteback();
      let most = 0;
      for (let i = 0; i < 96; i++) {
        fs.writeSync(fd, block, 0, block.length, i * block.length);
        writeBehind.wrote(i * block.length, block.length);
        most = Math.max(most, dirtyAndWriteback() - before);
      }
      fs.closeSync(fd);
      // Other processes write too, so the bound is loose: 384 MiB were written.
      assert.ok(most < 256 * MIB, `${most / MIB} MiB were dirty`);
    });
  });
});

function dirtyAndWriteback(): number {
  const text = fs.readFileSync("/proc/meminfo", "latin1");
  const kib = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(text)?.[1]);
  return (kib("Dirty") + kib("Writeback")) * 1024;
}
