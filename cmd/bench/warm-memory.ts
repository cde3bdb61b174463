/**
 * A virtual machine returns free memory to its host within seconds, and the next program to use it pays for the host's page
 * faults. Idle pages of the page cache may go the same way. Which contender pays depends on their order and their durations.
 */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import type { Machine } from "../../importer/system/machine/machine.ts";

/** Touches and frees so much memory, but at most half of what is available. The kernel hands out those pages first. */
export function warmMemory(bytes: number, { freeMemory }: Machine): void {
  const length = Math.floor(Math.min(bytes, freeMemory / 2));
  if (length === 0) return;
  spawnSync("dd", ["if=/dev/zero", "of=/dev/null", `bs=${length}`, "count=1", "iflag=fullblock"], { stdio: "ignore" });
}

/** Reads a regular file into the page cache, unless it is too large to stay there. */
export function warmPageCache(file: string, { freeMemory }: Machine): void {
  const stats = fs.statSync(file, { throwIfNoEntry: false });
  if (stats?.isFile() === true && stats.size <= freeMemory / 2) spawnSync("cat", ["--", file], { stdio: "ignore" });
}
