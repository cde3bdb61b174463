/**
 * The Complete phase: checks the source and the written disk, and then commits the disk. An import of several disks
 * calls `checkSource` and commits by itself, once for all of them.
 */
import type { Warning } from "../../../formats/disk-format.ts";
import { CATALOG_LENGTH, catalogOffset } from "../../../formats/partitions/el-torito.ts";
import { firmwareOf, TABLE_LENGTH, type Firmware } from "../../../formats/partitions/firmware.ts";
import type { ChecksummedStream } from "../../io/checksum.ts";
import { confirmUnchanged, type ChangeCheck } from "../../sources/changes/changes.ts";
import type { Source } from "../../sources/source.ts";
import { throwIfInterrupted } from "../../system/or-interrupted.ts";
import type { BaseTarget, Target } from "../../targets/target.ts";
import { checkLateManifest, digestTarget } from "../digest.ts";
import { writtenEvidence } from "../layout.ts";
import { encodeStaged } from "../encode-staged.ts";
import type { Completion } from "../report.ts";
import { sectorSizeWarnings } from "../sector-size.ts";
import type { Before, Context, Input } from "../state.ts";
import { verifiedSize, verifyTarget } from "../verify.ts";
import { notesOf, reflinkWarnings, refuseCutDownload, sourceNotes, uncertainEndWarnings } from "../warnings.ts";
import { givesSameDisk } from "../same-disk.ts";

export async function complete(context: Context, state: Before<"Complete">): Promise<Completion> {
  const { options, role, source, target, signal, meter } = context;
  const { input, writing, virtualSize, finalSize, spilledBytes } = state;
  await input.layout.run(() => writtenEvidence(target, virtualSize, writing.head));
  // `role.sums` marks a run that only computes checksums. It need not check whether the source changed meanwhile.
  const check =
    role.sums === undefined ? changeCheck(context, input, (again) => givesSameDisk(context, state, again)) : undefined;
  const ofSource = await checkSource(source, input.checksummed, input.unwrapped.wrappers, check);
  refuseCutDownload(context, input.unwrapped);
  const totals = { ...writing.outlet.pool.counters };
  const resumedBytes = writing.outlet.ledger?.skippedBytes ?? input.frozenCopy?.keptBytes ?? 0;
  context.warnings.add(...sourceNotes(source, resumedBytes));
  context.warnings
    .scope()
    .add(
      ...ofSource,
      ...(options.checksum === undefined
        ? uncertainEndWarnings(source, input.unwrapped, input.image, virtualSize)
        : []),
      ...(target.guestSectorSize === undefined ? [] : await sectorSizeWarnings(target, virtualSize)),
      ...(target.warningsFor?.(finalSize) ?? []),
      ...reflinkWarnings(options, totals),
      ...notesOf(input, virtualSize, finalSize, context, totals.bytesWritten + resumedBytes === 0),
    );
  options.warnings.check(options);
  await meter.timeTarget("flush", async () => {
    throwIfInterrupted(signal);
    if (role.followedBy !== "overlay") await target.flush(options.verify);
  });
  const hashed = input.lateManifests.reduce((sum, { length }) => sum + length, 0);
  const staged = role.followedBy === "overlay" ? undefined : target.staged;
  const passes = Number(options.digest || staged !== undefined);
  meter.expectChecks(hashed + (options.verify ? verifiedSize(state) : 0) + passes * finalSize);
  if (options.verify && staged === undefined) await verifyTarget(context, state);
  for (const late of input.lateManifests) await checkLateManifest(context, late);
  let digest =
    options.digest && staged === undefined ? await digestTarget(context, finalSize, input.secondReading) : undefined;
  const firmware = await firmwareOn(target, virtualSize);
  if (target.guestSectorSize === undefined)
    context.warnings.scope().add(...(await sectorSizeWarnings(target, virtualSize, writing.head)));
  // Check again, because flushing and verifying may have added warnings.
  options.warnings.check(options);
  if (staged !== undefined) {
    digest = await staged.encode((file) => encodeStaged(context, writing, file));
    await meter.timeTarget("flush", () => target.flush(options.verify));
    if (options.verify) await verifyTarget(context, state);
    options.warnings.check(options);
  }
  const { wrappers } = input.unwrapped;
  const disk = { wrappers, format: input.image.format, virtualSize, size: finalSize, firmware, digest };
  await options.beforeCommit?.(source, disk);
  dropCopy(context);
  await meter.timeTarget("flush", context.commit);
  return {
    ...disk,
    bytesWritten: totals.bytesWritten + target.zeros.writtenBytes,
    spilledBytes: spilledBytes + (input.unwrapped.spilledBytes ?? 0),
    resumedBytes,
    totals,
  };
}

/**
 * Confirms that the source was read intact: by the user's checksum, or else by checking that it did not change
 * meanwhile.
 * @returns warnings that the source can give only after it has been read
 * @throws SourceError
 */
export async function checkSource(
  source: Source,
  checksummed: ChecksummedStream | undefined,
  wrappers: readonly string[],
  check: ChangeCheck | undefined,
): Promise<readonly Warning[]> {
  if (checksummed !== undefined) await checksummed.verify(wrappers);
  else if (check !== undefined) await confirmUnchanged(source, check);
  return (await source.confirm?.()) ?? [];
}

/** Precedes the commit, because no later run would remove a copy that a crash has left beside a finished disk. */
export function dropCopy({ options, signal }: Context<BaseTarget>): void {
  throwIfInterrupted(signal);
  options.saved?.copy?.discard();
}

export function changeCheck(
  context: Context<BaseTarget>,
  input: Input,
  isSame?: (again: Source) => Promise<boolean>,
): ChangeCheck {
  const { format, wrappers, warnings } = input.unwrapped;
  // `doubt` rates the risk that the source is incomplete. For example, a program may set a file's full length first,
  // and still be copying data into it. There is no doubt about a compressed file or zip, which would fail its own
  // checksum. A tar or a bare image has no such checksum.
  let doubt: ChangeCheck["doubt"] = wrappers.some((wrapper) => wrapper !== "tar") ? "none" : "usual";
  if (format.name === "raw" && warnings.all.some(({ code }) => code === "RAW_SHORTER_THAN_LAYOUT")) doubt = "short";
  if (context.role.hasChanged === true) doubt = "changed";
  const { options, signal } = context;
  return { strict: options.strict, signal, doubt, ...(isSame && { givesSameDisk: isSame }) };
}

async function firmwareOn(target: Target, virtualSize: number): Promise<Firmware> {
  if (!target.keepsData) return "unknown";
  const read = async (offset: number, length: number): Promise<Uint8Array> => {
    const bytes = new Uint8Array(Math.min(length, virtualSize - offset));
    return bytes.subarray(0, await target.readAt(bytes, offset));
  };
  const head = await read(0, TABLE_LENGTH);
  const offset = catalogOffset(head) ?? Infinity;
  return firmwareOf(head, offset < virtualSize ? await read(offset, CATALOG_LENGTH) : undefined);
}
