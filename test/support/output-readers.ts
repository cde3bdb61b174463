/**
 * Other programs' verdicts on the files that decant writes.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import { qemuImg } from "./builders/qcow2.ts";
import { readRangesWith, requireDissect } from "./process/python-readers.ts";
import { withTemporaryFolder } from "./system/temporary-folder.ts";
import { requireLibraries, requireTools } from "./tools.ts";

/** By the format's name. qemu-img alone reads any other. */
const SECOND_READERS = {
  qcow2: "dissect-qcow2",
  vdi: "dissect-vdi-ranges",
  vhdx: "libvhdi",
  vmdk: "libvmdk",
  vpc: "libvhdi",
};

/** qemu-img's exit code for a format that it cannot check. */
const NO_CHECKS = 63;

export function requireOutputReaders() {
  return (
    requireTools("qemu-img", "qemu-io") || requireLibraries("python3-libvhdi", "python3-libvmdk") || requireDissect()
  );
}

export function inFolder(use) {
  return withTemporaryFolder((folder) => use((name) => `${folder}/${name}`, folder));
}

/** An old file, since decant waits for one that was modified just now. */
export function put(file, bytes) {
  fs.writeFileSync(file, bytes);
  fs.utimesSync(file, 1e9, 1e9);
  return file;
}

/** Fails if a read finds another pattern. */
export function qemuIoAs({ name }, file, commands) {
  execFileSync("qemu-io", ["-f", name, ...commands.flatMap((command) => ["-c", command]), file]);
}

/** @returns what qemu-img info says */
export function assertValid(file, { name }, size) {
  const info = JSON.parse(execFileSync("qemu-img", ["info", "--output=json", "-f", name, file], { encoding: "utf8" }));
  assert.equal(info["virtual-size"], size);
  const { status, stderr } = spawnSync("qemu-img", ["check", "-f", name, file], { encoding: "utf8" });
  assert.ok(status === 0 || status === NO_CHECKS, stderr);
  return info;
}

/** @param ranges those that the second reader reads; default: all */
export function assertHolds(file, { name }, raw, size, ranges = [[0, size]]) {
  const info = assertValid(file, { name }, size);
  qemuImg("compare", "-f", name, "-F", "raw", file, raw);
  if (!(name in SECOND_READERS)) return info;
  const read = readRangesWith(SECOND_READERS[name], file, ranges);
  const fd = fs.openSync(raw, "r");
  const expected = ranges.map(([offset, length]) => {
    const bytes = Buffer.alloc(length);
    fs.readSync(fd, bytes, 0, length, offset);
    return bytes;
  });
  fs.closeSync(fd);
  assert.equal(read.size, size);
  assert.ok(read.bytes.equals(Buffer.concat(expected)), `${SECOND_READERS[name]} reads another disk`);
  return info;
}
