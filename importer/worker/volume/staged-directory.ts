/**
 * Fills a volume through a hidden directory, so that its files appear only when all are complete, and a retry deletes
 * nothing but that directory.
 */
import fs from "node:fs";
import path from "node:path";
import { targetCall, TargetError } from "../../errors.ts";
import { clearFolder } from "../../extract/clear-folder.ts";
import { storageFolders } from "../../extract/storage-folders.ts";
import { loadKernel } from "../../system/kernel.ts";

const STAGING = ".decant-unpacking";
const OWNER_ACCESS = 0o700;

/** Whether the volume has files other than those of an unfinished attempt. @throws errors of node:fs */
export function holdsFiles(volume: string): boolean {
  const ignored = [STAGING, ...storageFolders(volume)];
  return fs.readdirSync(volume).some((name) => !ignored.includes(name));
}

/** @throws TargetError, and what `fill` throws */
export async function fillStaged<T>(volume: string, fill: (directory: string) => Promise<T>): Promise<T> {
  const staging = path.join(volume, STAGING);
  using stack = new DisposableStack();
  const fd = stack.adopt(
    targetCall("open", volume, () => fs.openSync(volume, "r")),
    fs.closeSync,
  );
  if (loadKernel()?.lock(fd) === "EAGAIN") throw new TargetError("TARGET_BUSY", `another process is writing ${volume}`);
  stack.defer(() => discard(staging));
  discard(staging);
  targetCall("write to", volume, () => fs.mkdirSync(staging));
  const result = await fill(staging);
  targetCall("finish", volume, () => publish(staging, volume));
  return result;
}

function publish(staging: string, volume: string): void {
  if (holdsFiles(volume)) throw new TargetError("TARGET_BUSY", `another process has written to ${volume}`);
  moveEntries(Buffer.from(staging), Buffer.from(volume));
}

function moveEntries(source: Buffer, target: Buffer): void {
  fs.chmodSync(source, OWNER_ACCESS);
  for (const name of fs.readdirSync(source, "buffer")) {
    const within = (directory: Buffer): Buffer => Buffer.concat([directory, Buffer.from("/"), name]);
    const [from, to] = [within(source), within(target)];
    const stat = fs.lstatSync(from);
    // The volume may have a directory of its own under this name, such as lost+found.
    if (stat.isDirectory() && fs.lstatSync(to, { throwIfNoEntry: false })?.isDirectory() === true) {
      moveEntries(from, to);
      continue;
    }
    // Moving a directory needs write permission on it.
    const isReadOnly = stat.isDirectory() && (stat.mode & fs.constants.S_IWUSR) === 0;
    if (isReadOnly) fs.chmodSync(from, OWNER_ACCESS);
    fs.renameSync(from, to);
    if (isReadOnly) fs.chmodSync(to, stat.mode);
  }
}

function discard(staging: string): void {
  try {
    if (!fs.lstatSync(staging).isDirectory()) return;
    fs.chmodSync(staging, OWNER_ACCESS);
    clearFolder(staging);
    fs.rmdirSync(staging);
  } catch {
    // It is missing, or the next attempt fails to create it and says why.
  }
}
