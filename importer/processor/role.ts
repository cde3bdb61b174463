/**
 * The part that one run of the phase machine plays in an import of several runs: attempts, overlays or disks. No user
 * sets it.
 */
import type { DiskSums } from "../engine/disk-sums.ts";

/** The header fields of an overlay that were checked before the import. */
export interface OverlayHeader {
  readonly virtualSize: number;
  /** The backing file name. Untrusted. */
  readonly parent: string | undefined;
}

export interface Role {
  /**
   * Set if the source is an overlay. The target then already holds the disk below at its final size, and after a
   * failure `ChainImport` aborts the target, not this run.
   */
  readonly overlay?: OverlayHeader;
  /** Set if an overlay or other disks follow this run. The run then leaves the commit to its caller. */
  readonly followedBy?: "overlay" | "other disks" | undefined;
  /** If set, the run writes nothing: it only decodes the source again and adds the data to these sums. */
  readonly sums?: DiskSums;
  /** Passes a stream's buffer from one successful run to the next, since V8 is slow to free shared memory. */
  readonly reused?: { slab?: SharedArrayBuffer };
  /** What earlier attempts have shown: range requests fail (`unusable`), or would avoid a spill file (`needed`). */
  readonly ranges?: "unusable" | "needed" | undefined;
  /** An earlier attempt saw the remote file change, so the file must stay unchanged for longer to count as complete. */
  readonly hasChanged?: boolean;
}
