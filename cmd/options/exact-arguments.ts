/**
 * Restores the bytes of arguments that are not UTF-8, so that a file name still names its file.
 */
import fs from "node:fs";
import { nameFromBytes } from "../../importer/system/os-path.ts";

const COMMAND_LINE = "/proc/self/cmdline";

/** @param args the last arguments of this process */
export function exactArguments(args: readonly string[]): readonly string[] {
  if (!args.some((arg) => arg.includes("\ufffd")) || !fs.existsSync(COMMAND_LINE)) return args;
  const given = fs
    .readFileSync(COMMAND_LINE, "latin1")
    .split("\0")
    .slice(-args.length - 1, -1);
  return args.map((arg, index) => {
    const bytes = Buffer.from(given[index] ?? "", "latin1");
    return bytes.toString() === arg && !arg.includes("://") ? nameFromBytes(bytes) : arg;
  });
}
