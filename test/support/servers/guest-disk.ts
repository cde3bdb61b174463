/**
 * The disk of a running VM, as a qcow2 file that QEMU's tools write and read.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";

/** Finer than a cluster, as a guest's filesystem is. */
const BLOCK = 4096;

/** Writes, zeroes and trims. The same seed makes the same changes. The disk's third quarter stays as it is. */
export function changeRandomly(file: string, size: number, seed: string, count = 24): void {
  const commands = Array.from({ length: count }, (_, index) => {
    const random = createHash("sha256").update(`${seed} ${index}`).digest();
    const quarter = size / 4;
    const length = Math.min(quarter, BLOCK * (1 + (random.readUInt32BE(0) % (index % 3 === 0 ? 256 : 16))));
    const within = BLOCK * (random.readUInt32BE(4) % Math.floor((quarter - length) / BLOCK + 1));
    const range = `${[0, 1, 3][random.readUInt8(8) % 3]! * quarter + within} ${length}`;
    const write = `write -P ${1 + (random.readUInt8(9) % 255)} ${range}`;
    return [write, write, `write -z ${range}`, `discard ${range}`][index % 4]!;
  });
  runCommands(file, commands);
}

/** @param commands of qemu-io */
export function runCommands(file: string, commands: readonly string[]): void {
  execFileSync("qemu-io", [
    "-f",
    "qcow2",
    "-t",
    "unsafe",
    "--discard=unmap",
    ...commands.flatMap((one) => ["-c", one]),
    file,
  ]);
}

/** Creates a disk whose first three quarters have data that no other seed gives. */
export function createDisk(file: string, size: number, seed: string): void {
  const data = createHash("shake128", { outputLength: (size / 4) * 3 })
    .update(seed)
    .digest();
  fs.writeFileSync(`${file}.raw`, data);
  fs.truncateSync(`${file}.raw`, size);
  qemuImg("convert", "-f", "raw", "-O", "qcow2", `${file}.raw`, file);
  fs.rmSync(`${file}.raw`);
}

/** Replaces `raw` with the disk's content. */
export function flatten(file: string, raw: string): void {
  qemuImg("convert", "-f", "qcow2", "-O", "raw", file, `${raw}.new`);
  fs.renameSync(`${raw}.new`, raw);
}

export function qemuImg(...args: string[]): void {
  execFileSync("qemu-img", args);
}
