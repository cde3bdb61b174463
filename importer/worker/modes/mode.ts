/**
 * Everything that depends on who runs the worker: CDI's controller, decant's, or none. It is chosen once, at start-up.
 */
import type { Audience } from "../../../formats/remedy.ts";
import type { ConvertOptions } from "../../api/types.ts";
import type { Environment, WorkerConfig } from "../../contract/config.ts";
import type { FailureSite } from "../../contract/failure-text.ts";
import type { Volume } from "../../contract/target-size.ts";
import type { Ending } from "../../contract/termination.ts";
import type { SourceTypeName } from "../../sources/registry.ts";

export interface Mode {
  /** Who reads the worker's advice. */
  readonly audience: Audience;
  /** Logged at start-up. */
  readonly warnings?: readonly string[];
  /** Options of `convert` that have no variable. */
  readonly options?: ConvertOptions;
  /** Warnings about the settings that have no effect on this import. */
  unusedSettings?(env: Environment, config: WorkerConfig, volume: Volume["kind"]): readonly string[];
  /** A warning about the size of a finished disk.img. */
  sizeAdvice?(size: number): string | undefined;
  /** Adds the variables that this mode need not set. @throws UsageError */
  withDefaults?(env: Environment): Environment;
  /** @throws UsageError for a source that this mode may not read */
  readonly sourceOf: (config: WorkerConfig) => SourceTypeName | "none";
  /** Whether a vi:// endpoint names the VM itself. */
  readonly takesVmUrl?: boolean;
  /** Whether S3 sources are denied the node's cloud identity unless DECANT_ALLOW_NODE_IDENTITY is set. */
  readonly hidesNodeIdentity?: boolean;
  /** Whether a tar without a disk image is imported as a raw disk, since a raw disk may begin with a tar. */
  readonly keepsTar?: boolean;
  /** Whether the wait for a node pull has no time limit. */
  readonly waitsForSidecar?: boolean;
  /**
   * What happens to a disk that is already on the volume. `delete`: a controller has checked that the volume is new, so
   * the disk is a leftover. `replace`: it stays until the new disk is complete. `keep`: the run succeeds without
   * an import.
   */
  readonly existingDisk: "delete" | "refuse" | "replace" | "keep";
  /** The kinds of volume on which the next run continues a failed download. */
  readonly resumesOn: readonly Volume["kind"][];
  /** Whether an error that no retry can mend removes the partial disk, since nobody else would. */
  readonly cleansUp?: boolean;
  /** Whether a success reports the disk's fit, firmware and throughput. */
  readonly reportsDetails?: boolean;
  failure(error: unknown, site: FailureSite, secrets: readonly string[]): Ending;
  /** Turns a request for scratch space into a refusal, if nobody would grant it. */
  refuseScratch?(request: Error, directory: string): Error;
  /** The exit status of a success whose termination message cannot be written. */
  readonly exitWithoutMessage: number;
}
