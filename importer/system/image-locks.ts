/**
 * QEMU's image locks, so that decant and QEMU keep out of each other's files and devices.
 *
 * A user of an image holds a shared lock on byte 100 + n for each permission n that it uses, and on byte 200 + n for
 * each that it denies to others. It takes its own locks first, then looks for opposing ones. The locks belong to the
 * open file description, and end when that is closed.
 * @see block/file-posix.c in QEMU
 */
import fs from "node:fs";
import { deviceNumber, type ByteLock, type Kernel } from "./kernel.ts";
import { readOrEmpty } from "./kernel-files.ts";

const USES = 100;
const DENIES = 200;
/** The last byte that QEMU locks. Its versions define up to five permissions. */
const LAST_BYTE = DENIES + 4;

const READ = 0;
const WRITE = 1;
const RESIZE = 3;

/**
 * The permissions that each kind of access uses, and denies to other processes. A writer also denies reading, because
 * the disk is incomplete while it is written.
 */
const CLAIMS = {
  read: { uses: [READ], denies: [WRITE, RESIZE] },
  write: { uses: [READ, WRITE, RESIZE], denies: [READ, WRITE, RESIZE] },
} as const;

export type Access = keyof typeof CLAIMS;

/** `writer` and `reader` hold an exclusive or shared lock that does not follow QEMU's layout. */
export type LockHolder = "qemu" | "writer" | "reader";

/**
 * Takes the locks until `fd` is closed. Without native calls it only checks for conflicting locks, and on a filesystem
 * without locks it does nothing.
 * @param fd open for reading
 * @returns who holds a conflicting lock; undefined if there is none
 */
export function lockImage(fd: number, access: Access, kernel: Kernel | undefined): LockHolder | undefined {
  const { uses, denies } = CLAIMS[access];
  // A failure to lock is ignored. Either locks are unsupported, or somebody holds an exclusive lock, which lockHolder
  // finds.
  for (const byte of bytesOf(uses, denies)) kernel?.shareByte(fd, byte);
  return lockHolder(fd, access, kernel);
}

/** Like `lockImage`, but takes no lock. */
export function lockHolder(fd: number, access: Access, kernel: Kernel | undefined): LockHolder | undefined {
  const { uses, denies } = CLAIMS[access];
  const opposing = bytesOf(denies, uses);
  const found =
    kernel === undefined
      ? listedLocks(fd).filter(({ first, last }) => opposing.some((byte) => first <= byte && byte <= last))
      : opposing.flatMap((byte) => kernel.lockOnByte(fd, byte) ?? []);
  if (found.length === 0) return undefined;
  if (found.some(({ first, last }) => first >= USES && last <= LAST_BYTE)) return "qemu";
  return found.some(({ isExclusive }) => isExclusive) ? "writer" : "reader";
}

function bytesOf(uses: readonly number[], denies: readonly number[]): number[] {
  return [...uses.map((permission) => USES + permission), ...denies.map((permission) => DENIES + permission)];
}

/**
 * This machine's locks on the file, from lines like `1: OFDLCK ADVISORY READ -1 fe:00:1234 100 101` (proc_locks(5)).
 */
function listedLocks(fd: number): ByteLock[] {
  const { dev, ino } = fs.fstatSync(fd, { bigint: true });
  const device = deviceNumber(Number(dev)).replaceAll(/\d+/g, (part) => Number(part).toString(16).padStart(2, "0"));
  const lines = new RegExp(`^\\d+: (?:OFDLCK|POSIX) .* (READ|WRITE) .*${device}:${ino} (\\d+) (\\d+|EOF)$`, "gm");
  return Array.from(readOrEmpty("/proc/locks").matchAll(lines), ([, type, first, last]) => ({
    isExclusive: type === "WRITE",
    first: Number(first),
    last: last === "EOF" ? Infinity : Number(last),
  }));
}
