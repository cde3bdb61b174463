import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, API_VERSION } from "../../../../controller/api/names.ts";
import { POD_ROLES } from "../../../../controller/api/pods.ts";
import { ClusterCache } from "../../../../controller/kube/cache.ts";
import { ActionList } from "../../../../controller/plan/common/action-list.ts";
import { confirmDigest, planPoll } from "../../../../controller/plan/data-import-cron/poll.ts";
import { observeCron } from "../../../../controller/reconcile/observe-cron.ts";
import { clusterFacts } from "../../../../controller/reconcile/observe.ts";
import { NAMESPACE, settings } from "../../../support/cluster/objects.ts";

const NOW = new Date("2026-09-01T12:00:00Z");
const DIGEST = `sha256:${"1".repeat(64)}`;
const IMAGE = "registry.example.org/os/disk:latest";

function cronWith(schedule: string, pullMethod = "pod") {
  const template = { spec: { source: { registry: { url: `docker://${IMAGE}`, pullMethod } } } };
  const metadata = { namespace: NAMESPACE, name: "cron", uid: "cron-uid" };
  return { apiVersion: API_VERSION, kind: "DataImportCron", metadata, spec: { template, schedule } };
}

/** One pass. `pod` is the one that it creates. */
function poll(cron, { existing, status = {}, now = NOW } = {}) {
  const cache = new ClusterCache();
  const metadata = { ...existing?.metadata, uid: "pod-uid", creationTimestamp: NOW.toISOString() };
  if (existing !== undefined) cache.apply({ ...existing, metadata, status });
  const list = new ActionList();
  const rest = { now, rejected: undefined, cluster: clusterFacts(cache, settings()) };
  const annotations = planPoll(list, observeCron(cache, cron, rest));
  return { annotations, pod: list.actions.find((action) => action.do === "create")?.object };
}

describe("planPoll", () => {
  it("polls only once for a stored cron whose schedule is invalid", () => {
    const cron = cronWith("61 * * * *");
    const terminated = { exitCode: 0, message: JSON.stringify({ message: DIGEST }) };
    const status = { containerStatuses: [{ name: POD_ROLES.poll, state: { terminated } }] };
    const { annotations } = poll(cron, { existing: poll(cron).pod, status });
    assert.equal(annotations[ANNOTATIONS.desiredDigest], DIGEST);
    assert.match(annotations[ANNOTATIONS.pollError], /^The schedule is not valid: .*61/);
    const polled = { ...cron, metadata: { ...cron.metadata, annotations } };
    assert.equal(poll(polled, { now: new Date("2030-01-01T00:00:00Z") }).pod, undefined);
  });

  it("starts the copied image server in a node-pulled image, and reads the digest from its status", () => {
    const cron = cronWith("@daily", "node");
    const { pod } = poll(cron);
    const {
      containers: [pull],
      initContainers: [init],
      volumes,
    } = pod.spec;
    assert.deepEqual([pull.image, pull.imagePullPolicy, pull.command], [IMAGE, "Always", ["/shared/server", "-h"]]);
    assert.deepEqual([init.image, init.imagePullPolicy], [settings().workerImage, settings().imagePullPolicy]);
    assert.equal(init.command.at(-1), "cp /usr/bin/cdi-containerimage-server /shared/server");
    assert.deepEqual(volumes, [{ name: "shared-volume", emptyDir: {} }]);
    for (const { volumeMounts, securityContext } of [init, pull]) {
      assert.deepEqual(volumeMounts, [{ name: "shared-volume", mountPath: "/shared" }]);
      assert.equal(securityContext.runAsUser, 107);
    }

    const after = (more) =>
      poll(cron, { existing: pod, status: { containerStatuses: [{ name: pull.name, ...more }] } });
    assert.deepEqual(after({ imageID: "", state: { waiting: { reason: "PodInitializing" } } }).annotations, {});
    const ended = { imageID: `registry.example.org/os/disk@${DIGEST}`, state: { terminated: { exitCode: 0 } } };
    assert.equal(after(ended).annotations[ANNOTATIONS.desiredDigest], DIGEST);
  });
});

describe("confirmDigest", () => {
  const ago = (seconds) => new Date(NOW.getTime() - seconds * 1000).toISOString();
  const HTTP = { http: { url: "http://images.example.org/os" } };
  /** Times are in seconds before now. @returns whether the import may start, and whether a poll is requested */
  function confirm({ polled, created = 9999, imported = 9999, source = HTTP, schedule = "@daily", error }: any) {
    const annotations = {
      [ANNOTATIONS.lastCronTime]: ago(polled),
      [ANNOTATIONS.nextCronTime]: ago(-3600),
      [ANNOTATIONS.pollError]: error,
    };
    const { metadata, ...rest } = cronWith(schedule);
    const cron = {
      ...rest,
      metadata: { ...metadata, creationTimestamp: ago(created), annotations },
      spec: { schedule, template: { spec: { source } } },
      status: { lastImportTimestamp: ago(imported) },
    };
    const list = new ActionList();
    return [confirmDigest(list, { cron, now: NOW } as any, annotations), list.actions.length > 0];
  }

  const CASES = [
    ["imports what has just been polled", { polled: 0, created: 0 }, [true, false]],
    ["retries a refused import without a poll", { polled: 60 }, [true, false]],
    ["polls again after a restore", { polled: 60, created: 1 }, [false, true]],
    ["polls again if the import was deleted", { polled: 60, imported: 30 }, [false, true]],
    ["polls again after a long wait", { polled: 600 }, [false, true]],
    ["imports a digest that the poll has failed to check", { polled: 0, error: "no validator" }, [true, false]],
    ["needs no poll for a registry", { polled: 600, source: { registry: {} } }, [true, false]],
    ["needs no poll without a schedule", { polled: 600, schedule: "" }, [true, false]],
    ["needs no poll with an invalid schedule", { polled: 0, schedule: "61 * * * *", error: "61" }, [true, false]],
  ] as const;
  for (const [title, given, expected] of CASES) it(title, () => assert.deepEqual(confirm(given), expected));
});
