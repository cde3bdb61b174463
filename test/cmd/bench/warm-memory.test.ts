import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import { it } from "node:test";
import { warmMemory, warmPageCache } from "../../../cmd/bench/warm-memory.ts";

/** The page faults of this process's finished children. */
const childFaults = (): number => Number(fs.readFileSync("/proc/self/stat", "latin1").split(") ")[1].split(" ")[8]);

it("warmMemory touches memory in another process, but at most half of what is available", () => {
  const before = childFaults();
  warmMemory(0, { freeMemory: 2 ** 24 });
  assert.equal(childFaults(), before);
  warmMemory(os.totalmem(), { freeMemory: 2 ** 24 });
  const faults = childFaults() - before;
  assert.ok(faults > 0 && faults < 2 ** 24 / 4096, `${faults} faults`);
});

/** The bytes that this process and its finished children have read. */
const bytesRead = (): number => Number(/^rchar: (\d+)/.exec(fs.readFileSync("/proc/self/io", "latin1"))?.[1]);

it("warmPageCache reads a regular file whole, unless it exceeds half of the available memory", () => {
  const { size } = fs.statSync(process.execPath);
  const readFor = (file: string, available: number): number => {
    const before = bytesRead();
    warmPageCache(file, { freeMemory: available });
    return bytesRead() - before;
  };
  assert.ok(readFor(process.execPath, 2 * size) >= size);
  assert.ok(readFor(process.execPath, 2 * size - 1) < size);
  assert.ok(readFor("/dev/zero", 2 * size) < size);
  assert.ok(readFor("/no/such/file", 2 * size) < size);
});
