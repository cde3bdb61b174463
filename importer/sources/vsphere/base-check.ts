/**
 * Checks before a delta that the export and the target hold the same disk. Neither NBD nor vSphere can tell which disk
 * is behind a port, but the two must agree wherever nothing has changed.
 */
import { alignDown, KIB, MIB } from "../../../formats/helpers/bytes.ts";
import { advise } from "../../../formats/remedy.ts";
import { SourceError } from "../../errors.ts";
import type { PieceRange } from "../../io/piece-queue.ts";
import { START_OVER, type BaseDisk } from "../delta.ts";
import type { NbdExport } from "../nbd/nbd-client.ts";
import type { ChangedBlocks } from "./changed-blocks.ts";

const SAMPLE_LENGTH = 64 * KIB;

/** A disk's identifiers lie here: in its partition table, and at the start of its first partition. */
const HEAD_LENGTH = MIB + 2 * SAMPLE_LENGTH;

const SPREAD_SAMPLES = 29;

/** @throws SourceError SOURCE_CHANGED, or that of a read; TargetError */
export async function requireSameBase(client: NbdExport, changed: ChangedBlocks, base: BaseDisk): Promise<void> {
  const compare = async ({ start, end: unchangedEnd }: PieceRange): Promise<void> => {
    const end = Math.min(unchangedEnd, start + Math.min(SAMPLE_LENGTH, client.maxReadLength));
    const exported = await client.read(start, end - start);
    if (exported.equals(base.read({ start, end }))) return;
    const message = `${client.name} and the volume hold different disks: they differ at ${start}, where vSphere reports no change`;
    throw new SourceError("SOURCE_CHANGED", message, {
      remedy: advise`First make sure that the NBD address is this disk's, and correct it if needed. If it was right, the previous checkpoint or the volume is wrong. ${START_OVER}`,
    });
  };
  await Promise.all(
    regionsOf(client.size)
      .flatMap((region) => changed.ranges(false, region).next().value ?? [])
      .map(compare),
  );
}

/** Each gives its first unchanged bytes as a sample: the blocks of the disk's head, equal parts of the disk, and its last block. */
function regionsOf(size: number): PieceRange[] {
  const split = (length: number, count: number): PieceRange[] =>
    Array.from({ length: count }, (_, at) => ({ start: (at * length) / count, end: ((at + 1) * length) / count }));
  const last = { start: alignDown(Math.max(0, size - 1), SAMPLE_LENGTH), end: size };
  return [...split(HEAD_LENGTH, HEAD_LENGTH / SAMPLE_LENGTH), ...split(size, SPREAD_SAMPLES), last];
}
