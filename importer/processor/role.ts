/**
 * The part that one run of the phase machine plays in an import of several runs: attempts, overlays or disks. No user sets it.
 */
import type { DiskSums } from "../engine/disk-sums.ts";

/** What was checked of an overlay before the import. */
export interface OverlayHeader {
  readonly virtualSize: number;
  /** The backing file name. Untrusted. */
  readonly parent: string | undefined;
}

export interface Role {
  /** The source is an overlay: the target has the disk below it in its final size, and the chain aborts the target. */
  readonly overlay?: OverlayHeader;
  /** What follows before the commit, which is then left to the caller. */
  readonly followedBy?: "overlay" | "other disks" | undefined;
  /** The run only decodes the source again, into these sums. */
  readonly sums?: DiskSums;
  /** Passes a stream's buffer from one successful run to the next, since V8 is slow to free shared memory. */
  readonly reused?: { slab?: SharedArrayBuffer };
  /** What earlier attempts have shown: range requests fail, or are needed to do without a spill file. */
  readonly ranges?: "unusable" | "needed" | undefined;
  /** An earlier attempt saw the remote file change, so it must be left alone for longer to count as complete. */
  readonly hasChanged?: boolean;
}
