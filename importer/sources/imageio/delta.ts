/**
 * An oVirt delta: the qcow2 volume that a VM wrote between two snapshots. Its backing file is named after the earlier one.
 */
import path from "node:path";
import { quoted } from "../../../formats/archives/shown-names.ts";
import type { DiskFormat, DiskImage, Parsing } from "../../../formats/disk-format.ts";
import { readFully } from "../../../formats/helpers/byte-stream.ts";
import { isZero } from "../../../formats/helpers/bytes.ts";
import { UsageError } from "../../errors.ts";
import { BOOT_AREA } from "../../targets/target.ts";
import { START_OVER, type BaseDisk } from "../delta.ts";
import type { Source } from "../source.ts";

/**
 * A device that starts with zeros may be new, or an import may have been aborted on it. Unless a controller has seen the
 * last stage finish, that stage's snapshot must start with zeros too.
 * @throws UsageError, SourceError, TargetError, Interrupted
 */
export async function requireCopied(base: BaseDisk, openSnapshot: () => Promise<Source>): Promise<void> {
  if (base.stage !== undefined || !isZero(base.read({ start: 0, end: BOOT_AREA }))) return;
  const [snapshot, head] = [await openSnapshot(), new Uint8Array(BOOT_AREA)];
  try {
    await readFully(snapshot.stream(), head);
  } finally {
    await snapshot.finish?.(false);
  }
  if (isZero(head)) return;
  const message = `the volume does not hold the snapshot ${quoted(base.checkpoint)}, so a delta cannot be applied`;
  throw new UsageError(message, { remedy: START_OVER });
}

/** @throws UsageError unless the volume is a delta of `base`; FormatError */
export function* openVolume(format: DiskFormat, hostSize: number | undefined, base: BaseDisk): Parsing<DiskImage> {
  if (format.openOverlay === undefined) throw new Error(`a delta was opened as ${format.name}`);
  const { image, parent } = yield* format.openOverlay(hostSize);
  if (parent !== undefined && path.basename(parent) === base.checkpoint) return image;
  const found = parent === undefined ? "no snapshot" : quoted(path.basename(parent));
  throw new UsageError(`the snapshot follows ${found}, but the previous checkpoint is ${quoted(base.checkpoint)}`, {
    remedy: "Each snapshot of the disk needs its own checkpoint, oldest first.",
  });
}
