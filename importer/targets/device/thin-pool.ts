/**
 * Reads from device-mapper whether a thin volume's pool zeroes new chunks. This needs root. The table formats are in
 * the kernel's Documentation/admin-guide/device-mapper/thin-provisioning.rst.
 */
import { spawnSync } from "node:child_process";
import fs from "node:fs";

const DMSETUP_TIMEOUT_MS = 30_000;

/**
 * @param device as `major:minor`
 * @returns undefined if it is not a plain thin volume, such as one under DRBD or encryption, or if the tables cannot be
 *   read
 */
export function poolZeroesChunks(device: string, tableOf = readTable): boolean | undefined {
  const pool = /^0 \d+ thin (\d+:\d+) \d+$/.exec(tableOf(device))?.[1];
  const table = pool === undefined ? [] : tableOf(pool).split(" ");
  return table[2] === "thin-pool" ? !table.includes("skip_block_zeroing") : undefined;
}

function readTable(device: string): string {
  if (process.geteuid?.() !== 0 || !fs.existsSync(`/sys/dev/block/${device}/dm`)) return "";
  const [major = "", minor = ""] = device.split(":");
  const { status, stdout } = spawnSync("dmsetup", ["table", "-j", major, "-m", minor], {
    // dmsetup is in these directories, which the PATH of cron and of su lacks.
    env: { PATH: "/usr/sbin:/sbin" },
    encoding: "latin1",
    timeout: DMSETUP_TIMEOUT_MS,
  });
  return status === 0 ? stdout.trim() : "";
}
