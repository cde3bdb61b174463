/**
 * Finds other descriptors of a file in /proc.
 *
 * `stat` asks a descriptor's filesystem, and waits forever if that has lost its server. So it is called only on descriptors
 * that fdinfo and mountinfo cannot tell from the file. The kernel answers those two from memory.
 */
import fs from "node:fs";
import { orUndefined } from "../../formats/helpers/or-undefined.ts";
import { fieldOf, listOrEmpty, readOrEmpty } from "./kernel-files.ts";
import { osPath } from "./os-path.ts";

/** Whether any visible process has the file open, other than through `fd`. */
export function isOpenElsewhere(fd: number, how?: "for writing"): boolean {
  const { dev, ino } = fs.fstatSync(fd);
  const devices = new Map<number | undefined, string | undefined>();
  const deviceOf = (id: string, info: string): string | undefined => {
    const mount = fieldOf(info, "mnt_id");
    if (!devices.has(mount)) devices.set(mount, mountedDevice("self", mount) ?? mountedDevice(id, mount));
    return devices.get(mount);
  };
  const own = readOrEmpty(`/proc/self/fdinfo/${fd}`);
  for (const id of listOrEmpty("/proc").filter((name) => /^\d+$/.test(name))) {
    for (const descriptor of listOrEmpty(`/proc/${id}/fd`)) {
      if (Number(id) === process.pid && descriptor === String(fd)) continue;
      const info = readOrEmpty(`/proc/${id}/fdinfo/${descriptor}`);
      // The flags are in octal, and their last digit is the access mode.
      if (how !== undefined && !/^flags:\s*\d*[12]$/m.test(info)) continue;
      // fdinfo has the inode only since Linux 5.14, and mountinfo lacks the mounts that were detached. So before
      // 5.14, a file that is open on a hung mount which was detached with `umount -l` still makes this wait.
      if (differ(fieldOf(own, "ino"), fieldOf(info, "ino")) || differ(deviceOf("self", own), deviceOf(id, info)))
        continue;
      const stat = statOrNothing(`/proc/${id}/fd/${descriptor}`);
      if (stat?.ino === ino && stat.dev === dev) return true;
    }
  }
  return false;
}

/** Whether any visible process is writing the file. False if it cannot be opened. */
export function isOpenForWriting(name: string): boolean {
  const fd = orUndefined(() => fs.openSync(osPath(name), "r"));
  if (fd === undefined) return false;
  try {
    return isOpenElsewhere(fd, "for writing");
  } finally {
    fs.closeSync(fd);
  }
}

function differ<T>(a: T | undefined, b: T | undefined): boolean {
  return a !== undefined && b !== undefined && a !== b;
}

/** The `major:minor` of a mount that the process can see. */
function mountedDevice(id: string, mount: number | undefined): string | undefined {
  return new RegExp(`^${mount} \\d+ (\\S+)`, "m").exec(readOrEmpty(`/proc/${id}/mountinfo`))?.[1];
}

function statOrNothing(name: string): fs.Stats | undefined {
  try {
    return fs.statSync(name);
  } catch {
    return undefined; // closed meanwhile
  }
}
