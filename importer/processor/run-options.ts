/**
 * The policy of one conversion, as the library or the worker sets it.
 */
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import type { DiskFormat } from "../../formats/disk-format.ts";
import type { Checksum } from "../io/checksum.ts";
import type { Phase } from "../phases.ts";
import type { SpillPlace } from "../engine/spill-file.ts";

export interface RunOptions {
  /**
   * The disk's size at the end for an image of this virtual size; both in bytes. Never less than the image's. Asked before
   * the first byte is written, if it is known then, and at the end.
   * @throws UsageError, TargetError TARGET_TOO_SMALL
   */
  readonly finalSize: (virtualSize: number) => number;
  readonly format: DiskFormat["name"] | undefined;
  readonly member: string | undefined;
  /** False: a tar is a raw disk like any other file, as CDI's importer has it. */
  readonly archives: boolean;
  readonly checksum: Checksum | undefined;
  /** Read the target again and compare it with the source, decoded a second time. */
  readonly verify: boolean;
  /** SHA-256 of the disk. */
  readonly digest: boolean;
  /** The disk shares blocks with a local image where its filesystem can; else they are written. */
  readonly reflink?: boolean;
  /** Open the files that a local image names. Never set by the worker. */
  readonly follow?: boolean;
  /** Ranges have failed. */
  readonly asOneStream?: boolean;
  /** Called when a phase starts. */
  readonly onPhase?: (phase: Phase) => void;
  readonly threads: number;
  readonly decoders: DecoderChoice;
  /** Warnings are errors. */
  readonly strict: boolean;
  /** Bytes that a zstd window or an xz dictionary may take. */
  readonly memoryLimit: number;
  /** Where a stream's spill file goes, should it need one. */
  readonly spillFolder: SpillPlace;
  /**
   * For a stream whose disk's size only its end tells: called with what it is at least.
   * @throws TargetError TARGET_TOO_SMALL as soon as it is certain
   */
  readonly checkRoom?: (leastSize: number) => void;
  /**
   * Path of a folder that exists: the source is a tar, compressed or not, whose tree is unpacked into it. No disk is made, and
   * the target is not used: give it `null:`. Format, member, size, verification and digest mean nothing then. After a wrong
   * checksum the folder is empty; after another failure what was unpacked stays, and the next run replaces it.
   */
  readonly unpackInto?: string | undefined;
}
