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
    ["a PVC that is merely pending", pending(), undefined, undefined],
  ] as const) {
    it(`is ${reason ?? "absent"} for ${what}`, () => {
      const { status } = statusPass({ target }, { problem: problem && { reason: problem, message: "why" } });
      assert.equal(status.reason, reason);
    });
  }
});
