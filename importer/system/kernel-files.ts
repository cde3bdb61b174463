/**
 * Reads /proc and /sys. Any entry may be missing: a sandbox hides it, its process has ended, or it is another user's.
 */
import fs from "node:fs";
import path from "node:path";

export function readOrEmpty(...segments: string[]): string {
  try {
    return fs.readFileSync(path.join(...segments), "utf8");
  } catch {
    return "";
  }
}

export function listOrEmpty(folder: string): string[] {
  try {
    return fs.readdirSync(folder);
  } catch {
    return [];
  }
}

/** The number on the line that starts with `name`. */
export function fieldOf(text: string, name: string): number | undefined {
  const digits = new RegExp(`^${name}:?[ \\t]+(\\d+)`, "m").exec(text)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
