/**
 * Decides on a new file's extent size hint, the unit in which XFS allocates its space.
 *
 * With a hint of 1 MiB, a write of 4 KiB allocates a whole MiB. So an optional hint, which neither the user nor the
 * directory asks for, is set only if the disk would also fit without any holes.
 */
import { MIB } from "../../../formats/helpers/bytes.ts";

/** All numbers are bytes, and a hint of 0 means none. */
export interface HintFacts {
  readonly asked: number | undefined;
  /** The hint that a new file in the directory gets by itself. */
  readonly inherited: number;
  /** The file that the disk replaces. */
  readonly old: { readonly hint: number; readonly space: number } | undefined;
  readonly isXfs: boolean;
  /** A write to a shared block would copy a whole unit of the hint. */
  readonly reflinks: boolean;
  /** Under a quota, the free space proves nothing. */
  readonly hasQuota: boolean;
  readonly free: number;
  /** See `WritePlan`. */
  readonly mostSpace: number;
  /** A later run is likely to write a replacement beside this disk. */
  readonly mayRepeat: boolean;
}

/** qemu-img's default. */
const DEFAULT_HINT = MIB;

/** For the extent tree of a fragmented file, and for what XFS reserves during a write. */
const MARGIN = { share: 0.01, bytes: 16 * MIB };

export function chooseHint(facts: HintFacts): number {
  const { asked, inherited, old, free } = facts;
  if (asked !== undefined) return asked;
  if (!facts.isXfs || facts.reflinks || facts.hasQuota) return inherited;
  const wanted = old?.hint || inherited || DEFAULT_HINT;
  const needed = facts.mostSpace * (1 + MARGIN.share) + MARGIN.bytes + wanted;
  const freeAfterwards = free - needed + (old?.space ?? 0);
  return needed <= free && (!facts.mayRepeat || needed <= freeAfterwards) ? wanted : inherited;
}
