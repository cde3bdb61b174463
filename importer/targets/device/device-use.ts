/**
 * Finds what uses a block device, for error messages: mounts of it or its partitions, and devices stacked on it.
 *
 * The exclusive open is the authoritative check; this module only names what uses the device.
 */
import fs from "node:fs";
import { deviceFolder, deviceNumber } from "../../system/kernel.ts";
import { listOrEmpty, readOrEmpty } from "../../system/kernel-files.ts";

/**
 * Returns a phrase such as `mounted at /data`, or undefined if no use is found.
 * @param rdev from fs.Stats
 */
export function deviceUse(rdev: number): string | undefined {
  const folder = deviceFolder(rdev);
  const numbers = [deviceNumber(rdev), ...partitionsOf(folder)];
  const mounted = mountPointOf(numbers);
  if (mounted !== undefined) return `mounted at ${mounted}`;
  const holder = listOrEmpty(`${folder}/holders`)[0];
  return holder === undefined ? undefined : `part of ${holder}`;
}

/** The `major:minor` of each partition that the kernel knows. @param folder the device's directory in sysfs */
export function partitionsOf(folder: string): string[] {
  return listOrEmpty(folder)
    .filter((name) => fs.existsSync(`${folder}/${name}/partition`))
    .map((name) => fs.readFileSync(`${folder}/${name}/dev`, "latin1").trim());
}

/** From /proc/self/mountinfo (proc(5)): field 3 is the device, field 5 the mount point. */
function mountPointOf(numbers: readonly string[]): string | undefined {
  for (const line of readOrEmpty("/proc/self/mountinfo").split("\n")) {
    const fields = line.split(" ");
    if (fields[2] !== undefined && numbers.includes(fields[2])) return unescaped(fields[4] ?? "");
  }
  return undefined;
}

/** mountinfo escapes spaces and backslashes in octal, as in `\040`. */
function unescaped(text: string): string {
  return text.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
