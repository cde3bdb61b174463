/**
 * A folder with one disk, in which real tools make inputs from it.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { after } from "node:test";
import { noise } from "../support/builders/noise.ts";
import { memoryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

export const skip = requireTools("qemu-img", "bzip2", "xz", "zstd", "lz4", "lzop", "zip", "7zz", "tar");

/** A partition with LVM's signature, noise, text and holes. */
export function partitionedDisk(size: number, noiseLength = size / 32): Buffer {
  const disk = Buffer.alloc(size);
  disk.write("800000008300000001000000", 446, "hex");
  disk.writeUInt32LE(size / 512 - 1, 458);
  disk.write("55aa", 510, "hex");
  disk.write("LABELONE", 1024);
  disk.fill("ordinary text ", size / 2, (size * 5) / 8);
  noise(0, noiseLength).copy(disk, size / 8);
  noise(5, 64).copy(disk, size - 64);
  return disk;
}

export interface InputBuilder {
  /** Runs a shell line in a new folder that holds `disk.img` and `files`; returns the path of `out` there. */
  (line: string, files?: Readonly<Record<string, string | Uint8Array>>): string;
}

/** For the top of a test file or a `describe`. */
export function inputBuilder(disk: Buffer): InputBuilder {
  let folder: string | undefined;
  const remove = () => folder !== undefined && fs.rmSync(folder, { recursive: true, force: true });
  after(remove);
  return (line, files = {}) => {
    remove();
    folder = fs.mkdtempSync(path.join(memoryFolder(256 << 20), "decant-test-"));
    for (const [name, content] of Object.entries({ "disk.img": disk, ...files }))
      fs.writeFileSync(path.join(folder, name), content);
    const tools = `image() { f=$1; shift; qemu-img convert -f raw -O $f disk.img "$@"; }
      sevenzip() { 7zz a out. -t7z "$@"; }; zip7() { 7zz a out. -tzip "$@"; }; infozip() { zip -q out.zip "$@" && mv out.zip out; }`;
    execFileSync("sh", ["-ec", `${tools}\n${line}`], { cwd: folder, stdio: "pipe" });
    return path.join(folder, "out");
  };
}
