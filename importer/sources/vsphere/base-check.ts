/**
 * Checks before a delta that the export and the target hold the same disk. Neither NBD nor vSphere can tell which disk
 * is behind a port, but the two must agree wherever nothing has changed.
 */
import { alignDown, isZero, KIB, MIB } from "../../../formats/helpers/bytes.ts";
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

const CHECK_ADDRESS = "First make sure that the NBD address is this disk's, and correct it if needed.";

interface Sample {
  readonly start: number;
  readonly isEqual: boolean;
  readonly hasData: boolean;
}

/** @throws SourceError SOURCE_CHANGED, or that of a read; TargetError */
export async function requireSameBase(client: NbdExport, changed: ChangedBlocks, base: BaseDisk): Promise<void> {
  const unchanged = regionsOf(client.size).flatMap((region) => changed.ranges(false, region).next().value ?? []);
  const other = (await compareSamples(client, base, unchanged)).find(({ isEqual }) => !isEqual);
  if (other === undefined) return;
  const message = `${client.name} and the volume hold different disks: they differ at ${other.start}, where vSphere reports no change`;
  throw new SourceError("SOURCE_CHANGED", message, {
    remedy: advise`${CHECK_ADDRESS} If it was right, the previous checkpoint or the volume is wrong. ${START_OVER}`,
  });
}

/**
 * For a delta in which anything may have changed. Some of the volume's data must still be in the export.
 * @throws the same errors as `requireSameBase`
 */
export async function requireRelated(client: NbdExport, base: BaseDisk): Promise<void> {
  const regions = regionsOf(client.size)
    .map(({ start }) => ({ start: alignDown(start, SAMPLE_LENGTH), end: client.size }))
    .filter(({ start, end }) => start < end);
  const samples = (await compareSamples(client, base, regions)).filter(({ hasData }) => hasData);
  // Behind the identifiers in a disk's first block lie a boot loader or ext4's tables, which many disks have in common.
  const telling = samples.filter(({ start }) => start === 0 || start >= HEAD_LENGTH);
  if (samples.length === 0 || (telling.length > 0 ? telling : samples).some(({ isEqual }) => isEqual)) return;
  const message = `${client.name} and the volume seem to hold different disks: vSphere cannot say what has changed, and their samples share no data`;
  throw new SourceError("SOURCE_CHANGED", message, {
    remedy: advise`${CHECK_ADDRESS} If it was right, the guest has rewritten its disk. ${START_OVER}`,
  });
}

/** Compares the start of each range. `hasData` is about the volume. */
function compareSamples(client: NbdExport, base: BaseDisk, ranges: readonly PieceRange[]): Promise<Sample[]> {
  const compare = async ({ start, end: rangeEnd }: PieceRange): Promise<Sample> => {
    const end = Math.min(rangeEnd, start + Math.min(SAMPLE_LENGTH, client.maxReadLength));
    const [exported, stored] = [await client.read(start, end - start), base.read({ start, end })];
    return { start, isEqual: exported.equals(stored), hasData: !isZero(stored) };
  };
  return Promise.all(ranges.map(compare));
}

/** Each gives its first unchanged bytes as a sample: the blocks of the disk's head, equal parts of the disk, and its last block. */
function regionsOf(size: number): PieceRange[] {
  const split = (length: number, count: number): PieceRange[] =>
    Array.from({ length: count }, (_, at) => ({ start: (at * length) / count, end: ((at + 1) * length) / count }));
  const last = { start: alignDown(Math.max(0, size - 1), SAMPLE_LENGTH), end: size };
  return [...split(HEAD_LENGTH, HEAD_LENGTH / SAMPLE_LENGTH), ...split(size, SPREAD_SAMPLES), last];
}
