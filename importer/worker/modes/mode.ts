/**
 * The policy that depends on who runs the worker: CDI's controller, decant's, or none. It is chosen once, at start-up.
 */
import type { Audience } from "../../../formats/remedy.ts";
import type { Environment, ParsedSettings } from "../../contract/config.ts";
import type { FailureSite } from "../../contract/failure-text.ts";
import type { Volume } from "../../contract/target-size.ts";
import type { Ending, ImportResult } from "../../contract/termination.ts";
import type { VolumePolicy } from "./volume-policy.ts";

export interface Mode {
  /** Who reads the worker's advice. */
  readonly audience: Audience;
  /** Logged at start-up. */
  readonly warnings?: readonly string[];
  /**
   * Whether the request's author also chose the pod's mounts, as a Job's author does. Only then may it name local files,
   * a vi:// URL or options of `convert`. A DataVolume's author is not trusted.
   */
  readonly trustsInput: boolean;
  /** Whether to warn of settings that have no effect. A controller sets many of those. */
  readonly warnsOfUnusedSettings?: boolean;
  /** Default: always. */
  servesMetrics?(env: Environment): boolean;
  /** A warning about the size of a finished disk.img. */
  sizeAdvice?(size: number): string | undefined;
  /** Supplies defaults for the variables that a controller would set. @throws UsageError */
  withDefaults?(env: Environment, parsed?: ParsedSettings): Environment;
  /** Whether S3 sources are denied the node's cloud identity unless DECANT_ALLOW_NODE_IDENTITY is set. */
  readonly hidesNodeIdentity?: boolean;
  /** Whether a tar without a disk image is imported as a raw disk, since a raw disk may begin with a tar. */
  readonly keepsTar?: boolean;
  /** Whether the wait for a node pull has no time limit. */
  readonly waitsForSidecar?: boolean;
  readonly volumePolicy: VolumePolicy;
  /** The kinds of volume on which the next run continues a failed download by default. */
  readonly resumesOn: readonly Volume["kind"][];
  /** Whether an error that no retry can mend removes the partial disk, unless the request asks to resume. */
  readonly cleansUp?: boolean;
  /** Whether a success reports the disk's fit, firmware and throughput. */
  readonly reportsDetails?: boolean;
  /** Replaces `successEnding`. */
  readonly success?: (result: ImportResult) => Ending;
  failure(error: unknown, site: FailureSite, secrets: readonly string[]): Ending;
  /** Turns a request for scratch space into a refusal, if nobody would grant it. */
  refuseScratch?(request: Error, directory: string): Error;
  /** The exit status of a success whose termination message cannot be written. */
  readonly exitWithoutMessage: number;
}
