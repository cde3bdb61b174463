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
import { diskFormats } from "../../../formats/registry.ts";
import { advise } from "../../../formats/remedy.ts";
import type { RemoteFile } from "../../download/remote-file.ts";
import { ResumingReader } from "../../download/resuming-reader.ts";
import { driveParser } from "../../io/drive-parser.ts";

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

/**
 * The ID of the volume that a delta must follow. Removing a snapshot merges two volumes under the ID of the lower one,
 * so the VM's snapshot decides, if the last stage has recorded it. Call it while the transfer locks the disk.
 * @param vmSnapshotOf looks up the VM's snapshot that a volume belongs to
 * @throws UsageError, SourceError, FormatError
 */
export async function expectedParent(
  { checkpoint, stage }: BaseDisk,
  file: RemoteFile,
  vmSnapshotOf: (volume: string) => Promise<string | undefined>,
): Promise<string> {
  if (stage?.vmSnapshot === undefined) return checkpoint;
  const parent = await parentOf(file);
  if (parent !== undefined && (await vmSnapshotOf(parent)) === stage.vmSnapshot) return parent;
  // `openVolume` refuses any other parent.
  if (parent !== checkpoint) return checkpoint;
  const message = `the volume ${quoted(checkpoint)} has other data than in the last stage, because a snapshot of the VM was removed`;
  throw new UsageError(message, {
    remedy: advise`Keep oVirt's snapshots until the migration has ended. ${START_OVER}`,
  });
}

async function parentOf(file: RemoteFile): Promise<string | undefined> {
  const { size } = file.representation;
  const readAt = async (into: Uint8Array, offset: number): Promise<number> => {
    const end = Math.min(offset + into.length, size ?? Infinity);
    const bytes = end > offset ? await new ResumingReader(file, offset, end).readAll() : [];
    into.set(bytes);
    return bytes.length;
  };
  const qcow2 = diskFormats.find(({ name }) => name === "qcow2");
  const { parent } = await driveParser(openOverlay(qcow2, size), { readAt });
  return parent && path.basename(parent);
}

/** @throws UsageError unless the volume is a delta of the volume `previous`; FormatError */
export function* openVolume(format: DiskFormat, hostSize: number | undefined, previous: string): Parsing<DiskImage> {
  const { image, parent } = yield* openOverlay(format, hostSize);
  if (parent !== undefined && path.basename(parent) === previous) return image;
  const found = parent === undefined ? "no snapshot" : quoted(path.basename(parent));
  throw new UsageError(`the snapshot follows ${found}, but the previous checkpoint is ${quoted(previous)}`, {
    remedy: advise`Each snapshot of the disk needs its own checkpoint, oldest first. If a snapshot was removed, no delta may fit any more. ${START_OVER}`,
  });
}

function openOverlay(
  format: DiskFormat | undefined,
  hostSize: number | undefined,
): ReturnType<NonNullable<DiskFormat["openOverlay"]>> {
  if (format?.openOverlay === undefined) throw new Error(`a delta was opened as ${format?.name}`);
  return format.openOverlay(hostSize);
}
