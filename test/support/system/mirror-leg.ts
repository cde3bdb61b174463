/**
 * A loop device that reads as zeros, with a second leg in memory that holds old data and is never read. Every request of this
 * thread reaches both legs, and queued direct writes complete in random order.
 */
import fs from "node:fs";
import { loadKernel } from "../../../importer/system/kernel.ts";
import { WriteQueue } from "../../../importer/targets/writer/write-queue.ts";
import { dice } from "../builders/mutated-images.ts";
import { inlineLimit } from "./inline-writes.ts";
import { withLoopDevice } from "./loop-device.ts";

export const OLD = 0xee;

export async function withMirror({ size, sectorSize = 512, canUnmap = false, seed = 1, fill = "zeros" }, use) {
  return await withLoopDevice({ size, sectorSize, fill }, async (device) => {
    const [leg, roll, { rdev }] = [Buffer.alloc(size, OLD), dice(seed), fs.statSync(device)];
    const inFlight = [];
    const complete = (left) => {
      while (inFlight.length > left) leg.set(...inFlight.splice(roll(inFlight.length), 1)[0]);
    };
    const zero = (errno, offset, length) => errno ?? void leg.fill(0, offset, offset + length);
    using patches = new DisposableStack();
    patches.use(inlineLimit(Infinity));
    // A mock of node:test would keep every buffer.
    const wrap = (object, name, wrapper) => {
      const real = object[name];
      object[name] = function (...args) {
        return wrapper(() => real.apply(this, args), ...args);
      };
      patches.defer(() => void (object[name] = real));
    };
    wrap(fs, "writeSync", (real, fd, bytes, from, _, offset) => {
      const count = real();
      if (fs.fstatSync(fd).rdev === rdev) leg.set(bytes.subarray(from, from + count), offset);
      return count;
    });
    wrap(WriteQueue.prototype, "write", (real, bytes, offset) => {
      complete(64);
      real();
      inFlight.push([Buffer.from(bytes), offset]);
    });
    for (const name of ["drain", "close"]) {
      wrap(WriteQueue.prototype, name, (real) => {
        complete(0);
        real();
      });
    }
    wrap(loadKernel(), "fallocate", (real, _fd, _mode, ...range) => zero(canUnmap ? real() : "EOPNOTSUPP", ...range));
    wrap(loadKernel(), "blockZeroOut", (real, _, ...range) => zero(real(), ...range));
    return await use(device, leg);
  });
}
