/**
 * The worker under decant's controller, which distinguishes terminal errors from retryable ones.
 */
import { reportsTerminalErrors, type Environment } from "../../contract/config.ts";
import { errorCode, WORKER_FAILED } from "../../contract/outcome.ts";
import type { SettingName } from "../../contract/settings.ts";
import { failureEnding } from "../../contract/termination.ts";
import type { Mode } from "./mode.ts";
import { VOLUME_POLICIES } from "./volume-policy.ts";

export function underDecant(env: Environment): Mode {
  return {
    audience: "cluster",
    trustsInput: false,
    hidesNodeIdentity: true,
    waitsForSidecar: true,
    volumePolicy: VOLUME_POLICIES.new,
    resumesOn: ["filesystem", "block"],
    reportsDetails: true,
    failure(error, site, secrets) {
      // A rejected login is always terminal: each restart would repeat the wrong password, and could lock the account.
      const exitsZeroIfTerminal = errorCode(error) === "SOURCE_LOGIN" || reportsTerminalErrors(env);
      const hasCheckpoint = Boolean(env["IMPORTER_CURRENT_CHECKPOINT" satisfies SettingName]);
      return failureEnding(error, { ...site, leadsWithCause: true, hasCheckpoint }, { exitsZeroIfTerminal, secrets });
    },
    exitWithoutMessage: WORKER_FAILED,
  };
}
