/**
 * Disks that fdisk has partitioned.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { withFolder } from "../system/loop-device.ts";

/** An 8 MiB disk, unless `size` is given, with one partition from 1 MiB to 5 MiB. */
export async function partitionedDisk(scheme: "mbr" | "gpt", sectorSize: number, size = 8 * 2 ** 20): Promise<Buffer> {
  return await withFolder((folder) => {
    const file = path.join(folder, "disk");
    fs.writeFileSync(file, "");
    fs.truncateSync(file, size);
    const [first, last] = [2 ** 20 / sectorSize, (5 * 2 ** 20) / sectorSize - 1];
    const input = `${scheme === "gpt" ? "g\nn" : "o\nn\np"}\n1\n${first}\n${last}\nw\n`;
    execFileSync("fdisk", ["--sector-size", String(sectorSize), file], { input, stdio: "pipe" });
    return fs.readFileSync(file);
  });
}
