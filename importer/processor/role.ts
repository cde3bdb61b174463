/**
 * Tells one run of the state machine how it relates to the other runs of its import, such as retries, overlays or
 * further disks. These settings are internal, not user options.
 */
import type { DiskSums } from "../engine/disk-sums.ts";

/** The header fields of an overlay that were checked before the import. */
export interface OverlayHeader {
  readonly virtualSize: number;
  /** The backing file name. Untrusted. */
  readonly parent: string | undefined;
}

/** What earlier attempts of the same run have shown. */
interface Lessons {
  /** Range requests fail (`unusable`), or would avoid a spill file (`needed`). */
  readonly ranges?: "unusable" | "needed" | undefined;
  /**
   * An earlier attempt saw the remote file change, so it may still be being uploaded. This attempt watches it for
   * longer before trusting that it is complete.
   */
  readonly hasChanged?: boolean;
}

export interface Role extends Lessons {
  /**
   * Set if the source is an overlay. The target then already holds the earlier images, and has its final size. After a
   * failure this run leaves it to the caller (`ChainImport`) to abort the target.
   */
  readonly overlay?: OverlayHeader;
  /** Set if an overlay or other disks follow this run. The run then leaves the commit to its caller. */
  readonly followedBy?: "overlay" | "other disks" | undefined;
  /** If set, the run writes nothing. It only decodes the source again and computes the disk's checksums in `sums`. */
  readonly sums?: DiskSums;
  /** Lets the next run reuse a successful run's stream buffer (`slab`), since V8 is slow to free shared memory. */
  readonly reused?: { slab?: SharedArrayBuffer };
}
