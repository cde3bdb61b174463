import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../../../controller/api/names.ts";
import { ownClaim, ownPopulatedClaim, statusPass } from "../../../../support/cluster/status-pass.ts";

const worker = (reason: string, isRunning = false) => ({
  [ANNOTATIONS.running]: String(isRunning),
  [ANNOTATIONS.runningReason]: reason,
});
const RUNNING = worker("Pod is running", true);
const DONE = { ...worker("Completed"), [ANNOTATIONS.podPhase]: "Succeeded" };
const NOT_PROVISIONED = { [ANNOTATIONS.provisioningError]: "no such class" };
const stopped = (reason: string, message: string) => ({ ...worker(reason), [ANNOTATIONS.runningMessage]: message });
const finishedWith = (codes: string) =>
  ownClaim({ status: { phase: "Bound" }, annotations: { ...DONE, [ANNOTATIONS.warnings]: codes } });
const pending = (annotations = {}) => ownPopulatedClaim({ annotations });

describe("status.reason", () => {
  for (const [what, target, problem, reason] of [
    ["a spec without a valid PVC", undefined, "ErrClaimNotValid", "ErrClaimNotValid"],
    ["a clone whose source is in use", pending(), "CloneSourceInUse", "CloneSourceInUse"],
    ["a problem beside an earlier worker's state", pending(RUNNING), "ErrClaimLost", "ErrClaimLost"],
    ["a refused handover", pending(DONE), "ErrHandingOver", "ErrHandingOver"],
    ["a volume that is not provisioned", pending(NOT_PROVISIONED), undefined, "ProvisioningFailed"],
    [
      "a pod that waits for that volume",
      pending({ ...NOT_PROVISIONED, ...worker("Unschedulable") }),
      undefined,
      "ProvisioningFailed",
    ],
    ["a pod that fits no node", pending(worker("Unschedulable")), undefined, "Unschedulable"],
    [
      "a worker that fails after a provisioning error",
      pending({ ...NOT_PROVISIONED, ...worker("Error") }),
      undefined,
      "Error",
    ],
    ["a lost volume", ownClaim({ status: { phase: "Lost" }, annotations: RUNNING }), undefined, "ClaimLost"],
    ["a running import", pending(RUNNING), undefined, "Pod is running"],
    ["a finished import", ownClaim({ status: { phase: "Bound" }, annotations: DONE }), undefined, "Completed"],
    ["a disk with a warning", finishedWith("RAW_SHORTER_THAN_LAYOUT"), undefined, "DiskHasWarnings"],
    ["a disk with only a note", finishedWith("RAW_UNRECOGNISED"), undefined, "Completed"],
    ["a PVC that is merely pending", pending(), undefined, undefined],
  ] as const) {
    it(`is ${reason ?? "absent"} for ${what}`, () => {
      const { status } = statusPass({ target }, { problem: problem && { reason: problem, message: "why" } });
      assert.equal(status.reason, reason);
    });
  }

  for (const [ofCondition, message, reason] of [
    ["Error", "404 Not Found [SOURCE_NOT_FOUND]", "SourceNotFound"],
    ["Error", "unknown CA [SOURCE_TLS]", "SourceTls"],
    ["Error", "no room [TARGET_TOO_SMALL]. Give a size", "TargetTooSmall"],
    ["Error", "member [SOURCE_TLS]. is cut off [FORMAT_CORRUPT]", "FormatCorrupt"],
    ["Error", "[NO_SUCH_CODE]", "Error"],
    ["ImagePullFailed", "failed to pull image [SOURCE_DENIED]", "SourceDenied"],
    ["ChecksumError", "checksum mismatch [SOURCE_CHECKSUM]", "ChecksumError"],
    ["ContainerCreating", 'secret "login" not found', "PodNotStarting"],
    ["PodInitializing", 'configmap "ca" not found', "PodNotStarting"],
    ["ContainerCreating", "", "ContainerCreating"],
  ] as const) {
    it(`is ${reason} for ${ofCondition}: ${message}`, () => {
      const { status } = statusPass({ target: pending(stopped(ofCondition, message)) });
      const running = status.conditions.find(({ type }) => type === "Running");
      assert.deepEqual([status.reason, running.reason], [reason, ofCondition]);
    });
  }

  it("names the error of the pod that measures an image, before there is a PVC", () => {
    const problem = { reason: "Error", message: "403 [SOURCE_DENIED]", condition: "Running" } as const;
    assert.equal(statusPass({ target: undefined }, { problem }).status.reason, "SourceDenied");
  });
});
