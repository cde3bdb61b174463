/**
 * A real QEMU process as the other user of an image.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";

/** Runs `body` while qemu-io has an image open. @param args its options and the image */
export async function whileQemuHolds<T>(args: readonly string[], body: () => T | Promise<T>): Promise<T> {
  const child = spawn("qemu-io", args, { stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(child, "close");
  try {
    // The prompt comes once the image is open.
    await Promise.race([once(child.stdout, "data"), ended]);
    if (child.exitCode !== null) throw new Error(`qemu-io ${args.join(" ")} has ended`);
    return await body();
  } finally {
    child.stdin.end();
    await ended;
  }
}

/** Whether a lock keeps qemu-io from opening an image. */
export function isQemuLockedOut(...args: string[]): boolean {
  const { status, stderr } = spawnSync("qemu-io", ["-c", "length", ...args], { encoding: "utf8" });
  if (status !== 0 && !/Failed to get .*lock/.test(stderr)) throw new Error(stderr);
  return status !== 0;
}
