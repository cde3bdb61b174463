import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../../controller/api/merge-patch.ts";
import { API_VERSION } from "../../../../controller/api/names.ts";
import { VERSION } from "../../../../controller/api/version.ts";
import { healthOf } from "../../../../controller/plan/cdi-config/installation-health.ts";
import { planCdiStatus } from "../../../../controller/plan/cdi-config/plan-cdi-status.ts";

const NOW = new Date("2026-09-01T12:00:00Z");
const OLD = "0.0.1";

function deployment(status = {}, replicas = 2) {
  const counts = { replicas, readyReplicas: replicas, updatedReplicas: replicas };
  return {
    metadata: { generation: 2 },
    spec: { replicas },
    status: { observedGeneration: 2, ...counts, ...progressing("True", "NewReplicaSetAvailable"), ...status },
  };
}

function progressing(status: string, reason: string) {
  return { conditions: [{ type: "Progressing", status, reason }] };
}

function apiService(status: string) {
  return { status: { conditions: [{ type: "Available", status }] } };
}

function cdiWith(status?: object) {
  return { apiVersion: API_VERSION, kind: "CDI", metadata: { name: "cdi", uid: "uid" }, spec: {}, status };
}

const HEALTHY = { controller: deployment(), proxy: deployment(), tokenApi: apiService("True") };
const ROLLING = progressing("True", "ReplicaSetUpdated");

describe("planCdiStatus", () => {
  for (const [state, parts, before, phase, trueConditions, observedVersion] of [
    ["a healthy installation", {}, OLD, "Deployed", "Available", VERSION],
    ["a proxy scaled to zero", { proxy: deployment({}, 0) }, OLD, "Deployed", "Available", VERSION],
    [
      "a first rollout",
      { proxy: deployment({ ...ROLLING, readyReplicas: 0 }), tokenApi: apiService("False") },
      undefined,
      "Deploying",
      "Progressing",
      undefined,
    ],
    ["an upgrade", { controller: deployment(ROLLING) }, OLD, "Upgrading", "Available Progressing", OLD],
    [
      "a change that Kubernetes has not seen",
      { proxy: deployment({ observedGeneration: 1 }) },
      OLD,
      "Upgrading",
      "Available Progressing",
      OLD,
    ],
    [
      "an old pod beside new ones",
      { proxy: deployment({ replicas: 3 }) },
      OLD,
      "Upgrading",
      "Available Progressing",
      OLD,
    ],
    ["a restart", { controller: deployment(ROLLING) }, VERSION, "Deploying", "Available Progressing", VERSION],
    [
      "a stuck upgrade",
      { proxy: deployment(progressing("False", "ProgressDeadlineExceeded")) },
      OLD,
      "Error",
      "Available Degraded",
      OLD,
    ],
    [
      "a lost replica",
      { controller: deployment({ readyReplicas: 1 }) },
      VERSION,
      "Deployed",
      "Available Degraded",
      VERSION,
    ],
    ["a deleted proxy", { proxy: undefined }, VERSION, "Deployed", "Available Degraded", VERSION],
    [
      "a proxy without a ready pod",
      { proxy: deployment({ readyReplicas: undefined }) },
      VERSION,
      "Error",
      "Degraded",
      VERSION,
    ],
    ["an unreachable token API", { tokenApi: apiService("False") }, OLD, "Error", "Degraded", OLD],
  ] as const) {
    it(`reports ${state} as ${phase} with ${trueConditions}, and writes that once`, () => {
      const health = healthOf({ ...HEALTHY, ...parts });
      const cdi = cdiWith(before && { observedVersion: before });
      const [action] = planCdiStatus(cdi, health, NOW);
      assert.equal(action.subresource, "status");
      const after = applyPatch(cdi, action.patch);
      const { conditions, ...status } = after.status;
      const types = conditions.filter((one) => one.status === "True").map(({ type }) => type);
      assert.deepEqual(
        [status.phase, types.join(" "), status.observedVersion, status.targetVersion, conditions.length],
        [phase, trueConditions, observedVersion, VERSION, 3],
      );
      assert.deepEqual(planCdiStatus(after, health, new Date(NOW.getTime() + 60_000)), []);
    });
  }

  it("leaves an object that is being deleted alone", () => {
    const cdi = applyPatch(cdiWith(), { metadata: { deletionTimestamp: NOW.toISOString() } });
    assert.deepEqual(planCdiStatus(cdi, healthOf(HEALTHY), NOW), []);
  });
});
