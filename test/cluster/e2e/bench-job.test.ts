/**
 * The example Job that benchmarks a storage class.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { after, describe, it } from "node:test";
import { load } from "js-yaml";
import { DEFAULT_RESOURCES } from "../../../controller/plan/common/config-values.ts";
import { ROOT } from "../../support/process/run-decant.ts";
import { openCluster, requireRunningCluster } from "../cluster.ts";

const MAX_RUN_MS = 8 * 60_000;

describe("deploy/examples/bench.yaml", { skip: requireRunningCluster() }, () => {
  const cluster = openCluster();
  after(() => cluster.close());

  it("measures a volume in a restricted namespace with a worker's limits, and leaves no PVC", async (t) => {
    const text = fs.readFileSync(path.join(ROOT, "deploy/examples/bench.yaml"), "utf8");
    const job = load(text.replaceAll("DECANT_IMAGE", "decant:test").replaceAll("my-class", "csi-immediate"));
    const [container] = job.spec.template.spec.containers;
    assert.deepEqual(container.resources, DEFAULT_RESOURCES);
    container.args.push("--runs=1");
    // With a worker's request, the pod would get almost no CPU time beside the other tests.
    container.resources.requests.cpu = container.resources.limits.cpu;
    await cluster.loadDecantImage();
    await cluster.withNamespace(async (namespace) => {
      const kubectl = (...args) => cluster.kubectl(["-n", namespace, ...args]);
      await kubectl("label", "--overwrite", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted");
      const jobs = `/apis/batch/v1/namespaces/${namespace}/jobs`;
      await cluster.api.request("POST", jobs, job);
      const hasEnded = (found) => (found?.status.succeeded ?? found?.status.failed) > 0;
      const { status } = await cluster.api.until(`${jobs}/decant-bench`, hasEnded, MAX_RUN_MS);
      const log = await kubectl("logs", "job/decant-bench");
      t.diagnostic(log);
      assert.equal(status.succeeded, 1);
      assert.equal(log.match(/^ {2}(?:source alone|decoding to null:|whole import) +[\d.]+ MB\/s/gm)?.length, 6);
      assert.match(log, /CPU\slimit\s0\.75/);
      await kubectl("delete", "job/decant-bench", "--cascade=foreground");
      assert.equal(await kubectl("get", "pvc", "-o", "name"), "");
    });
  });
});
