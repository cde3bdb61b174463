/**
 * Protects what is already on a volume that no controller has checked.
 */
import fs from "node:fs";
import path from "node:path";
import { isZero } from "../../../formats/helpers/bytes.ts";
import { advise, OPTION } from "../../../formats/remedy.ts";
import { unpacksArchive } from "../../contract/config.ts";
import type { WorkerConfig } from "../../contract/config.ts";
import type { Volume } from "../../contract/target-size.ts";
import { targetCall, UsageError } from "../../errors.ts";
import { userFiles } from "../../extract/directory-target.ts";
import { DirectReads } from "../../io/direct-reads.ts";
import { readSome } from "../../io/read-descriptor.ts";
import { BOOT_AREA } from "../../targets/target.ts";
import { DISK_NAME } from "../paths.ts";
import type { Worker } from "../worker.ts";
import { requireDeviceAccess } from "./volume.ts";

/**
 * Refuses a volume that is missing or holds a disk. An unfinished import does not count, since the disk gets its name,
 * or a device its first MiB, only when it is complete.
 * @throws UsageError, TargetError
 */
export function checkVolume(kind: Volume["kind"], { paths, mode }: Worker, config: WorkerConfig): void {
  if (mode.existingDisk === "delete") return;
  if (kind === "filesystem" && !fs.existsSync(paths.data)) {
    throw new UsageError(`there is neither a directory ${paths.data} nor a device ${paths.device}`, {
      remedy: "Put the volume at one of these paths, or name it with DECANT_DATA_DIR or DECANT_BLOCK_DEVICE.",
    });
  }
  const name = kind === "block" ? paths.device : paths.data;
  if (kind === "filesystem" && unpacksArchive(config) && targetCall("read", name, () => userFiles(name).length > 0))
    throw new UsageError(`${name} already holds files, and was left unchanged`, {
      remedy: "An archive needs an empty volume.",
    });
  if (mode.existingDisk === "replace" || !targetCall("read", name, () => holdsDisk(kind, name))) return;
  throw new UsageError(`${name} already holds a disk, and was left unchanged`, {
    remedy: advise`Use a new volume. With ${OPTION.force} it is overwritten, and whatever a VM has written to it is lost.`,
  });
}

function holdsDisk(kind: Volume["kind"], name: string): boolean {
  if (kind === "block") return !isZero(readHead(name));
  return fs.lstatSync(path.join(name, DISK_NAME), { throwIfNoEntry: false }) !== undefined;
}

/** Bypasses the page cache, because another node may have written the volume. */
function readHead(device: string): Uint8Array {
  requireDeviceAccess(device, "target");
  const head = new Uint8Array(BOOT_AREA);
  const opened = new DirectReads().open(device, fs.constants.O_RDONLY, device);
  try {
    readSome(opened, head, 0);
    return head;
  } finally {
    fs.closeSync(opened.fd);
  }
}
