/**
 * The worker under CDI's controller, which expects the behaviour of CDI's own importer.
 */
import type { Environment } from "../../contract/config.ts";
import { WORKER_FAILED } from "../../contract/outcome.ts";
import type { SettingName } from "../../contract/settings.ts";
import { failureEnding, successEndingForCdi } from "../../contract/termination.ts";
import type { Mode } from "./mode.ts";
import { VOLUME_POLICIES } from "./volume-policy.ts";

const NO_CONTROLLER = "no controller seems to run this worker: without --standalone it may exit with 0 without a disk";

export function underCdi(env: Environment): Mode {
  // CDI before 1.65 would take a checksum mismatch with exit status 0 for success. CDI sets every variable that it
  // knows, even to an empty value, and 1.65 added IMPORTER_CHECKSUM.
  const defines = (name: SettingName): boolean => env[name] !== undefined;
  const knowsChecksums = defines("IMPORTER_CHECKSUM") || !defines("IMPORTER_FINAL_CHECKPOINT");
  return {
    audience: "underCdi",
    warnings: env["OWNER_UID"] ? [] : [NO_CONTROLLER],
    trustsInput: false,
    keepsTar: true,
    // Only a controller can have checked that the volume is new.
    volumePolicy: env["OWNER_UID"] ? VOLUME_POLICIES.new : VOLUME_POLICIES.refuse,
    // CDI may expect an empty volume after a failure.
    resumesOn: [],
    success: successEndingForCdi,
    failure: (error, site, secrets) =>
      failureEnding(error, site, { exitsZeroIfTerminal: false, knowsChecksums, secrets }),
    exitWithoutMessage: WORKER_FAILED,
  };
}
