/**
 * Counts the running copies of this program, such as those of a batch script.
 */
import fs from "node:fs";

/** The visible processes with the same executable and script, including this one. */
export function countProcessCopies(): number {
  const script = process.argv[1] ?? "";
  const isCopy = (id: string): boolean => {
    try {
      // Check the executable first, because reading the command line of a hung process can block.
      if (!/^\d+$/.test(id) || fs.readlinkSync(`/proc/${id}/exe`) !== process.execPath) return false;
      return fs.readFileSync(`/proc/${id}/cmdline`, "utf8").includes(`\0${script}\0`);
    } catch {
      return false; // another user's process, or one that has just ended
    }
  };
  return Math.max(1, fs.existsSync("/proc") ? fs.readdirSync("/proc").filter(isCopy).length : 0);
}
