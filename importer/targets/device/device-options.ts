/**
 * How a block device is written.
 */
import type { Kernel } from "../../system/kernel.ts";
import type { BaseTarget, Preallocation } from "../target.ts";

export interface BlockDeviceOptions {
  readonly preallocate: Preallocation;
  readonly direct: boolean;
  readonly assumeZero: boolean;
  /** The storage keeps unwritten ranges zero. */
  readonly unwrittenIsZero: boolean;
  /** Advice for the user on keeping a thin volume thin. It replaces the default advice to set `unwrittenIsZero`. */
  readonly thinAdvice?: string;
  /**
   * The target of the previous, aborted attempt. If that attempt erased the device's backup GPT header, this target
   * takes over the saved header so that it can restore it.
   */
  readonly aborted?: BaseTarget | undefined;
  /** Keep a checkpoint in this directory, and resume from a checkpoint found there. */
  readonly stateFolder?: string | undefined;
  /** The checkpoint's path in `stateFolder`. By default it is named after the device's number. */
  readonly checkpointFile?: string | undefined;
  /**
   * Have the kernel reread the partitions at commit. Off in a pod, because the node's kernel must not parse a tenant's
   * partition table.
   */
  readonly rereadsPartitions?: boolean;
  /** A controller has made the volume for this import, so whatever is on it is decant's. */
  readonly isOwnVolume?: boolean;
  /** The user has allowed the loss of the device's data. */
  readonly force?: boolean;
  /** Undefined if native calls are unavailable. */
  readonly kernel: Kernel | undefined;
}
