/** The settings of one conversion, made by the library's API or by the worker pod. */
import type { Accepted } from "../../formats/warning-codes.ts";
import type { SizeKnown } from "../contract/target-size.ts";
import type { Budget } from "../../formats/codecs/budget.ts";
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import type { DiskFormat } from "../../formats/disk-format.ts";
import type { Firmware } from "../../formats/partitions/firmware.ts";
import type { Source } from "../sources/source.ts";
import type { Checksum } from "../io/checksum.ts";
import type { Phase } from "../phases.ts";
import type { SavedProgress } from "../resume/saved-progress.ts";
import type { SpillLocation } from "../engine/stream/spill-file.ts";
import type { Warnings } from "../warnings.ts";

/** What results say about a finished disk. */
export interface DiskFacts {
  readonly wrappers: readonly string[];
  readonly format: string;
  readonly virtualSize: number;
  readonly size: number;
  readonly firmware: Firmware;
  readonly digest: string | undefined;
}

export interface RunOptions extends Budget {
  /**
   * Maps a virtual size to the final disk size, which is never smaller. Called before the first write if the virtual
   * size is known, and again at the end. A file or device also asks for the least size, with 0.
   * @throws UsageError, TargetError TARGET_TOO_SMALL
   */
  readonly finalSize: (virtualSize: number) => number;
  readonly format: DiskFormat["name"] | undefined;
  readonly member: string | undefined;
  /** The deployment option of an OVF descriptor. */
  readonly configuration?: string | undefined;
  /** If false, a tar is treated as a raw disk, as in CDI's importer. */
  readonly archives: boolean;
  /** If true, a tar that contains no disk is read again, this time as a raw disk. */
  readonly keepsTar?: boolean;
  /** If false, no compression or archive is removed. */
  readonly unwrap?: boolean | undefined;
  /** A source that is called raw is unwrapped only as far as its name says. */
  readonly unwrapsByName?: boolean;
  readonly checksum: Checksum | undefined;
  /** Read the target back and compare it with the source. */
  readonly verify: boolean;
  /** Compute the SHA-256 of the disk. */
  readonly digest: boolean;
  /** Share blocks with a local image if the filesystem supports it. */
  readonly reflink?: boolean;
  /** Open the files that a local image refers to, such as backing files and VMDK extents. A DataVolume cannot set it. */
  readonly follow?: boolean;
  readonly followDirs?: readonly string[];
  /** Bytes per second. */
  readonly limitWriteRate?: number | undefined;
  readonly fileOrder?: boolean;
  readonly saved?: SavedProgress | undefined;
  /** Called when a phase starts. */
  readonly onPhase?: ((phase: Phase) => void) | undefined;
  /** Called once a disk has passed its checks. */
  readonly beforeCommit?: ((source: Source, disk: DiskFacts) => Promise<void>) | undefined;
  readonly decoders: DecoderChoice;
  /** The collector of the whole import. A run adds to its own scope in it. */
  readonly warnings: Warnings;
  /** Treat warnings about the disk as errors. */
  readonly strict: boolean;
  readonly accept?: Accepted;
  /** Where a stream's spill file goes, if it needs one. */
  readonly spillFolder: SpillLocation;
  /**
   * Called with a lower bound of the disk size, for a stream whose size is unknown until its end.
   * @param known `"exactly"` if it is the size of the source, less a possible VHD footer
   * @throws TargetError TARGET_TOO_SMALL as soon as the disk cannot fit
   */
  readonly checkRoom?: (leastSize: number, known: SizeKnown) => void;
}
