/**
 * A worker's CPU limit under real admission, and its rate limit.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { clusterWithController } from "./controller.ts";
import { eventually } from "./eventually.ts";
import type { Imports } from "./imports.ts";
import { withServedImages } from "./served-images.ts";

const skip = requireRunningCluster() || requireTools("nginx");
const DISK = baseDisk(4 * 1024 * 1024);
const ADMISSION = "/apis/admissionregistration.k8s.io/v1";
const POLICY_KINDS = ["validatingadmissionpolicies", "validatingadmissionpolicybindings"];

describe("a worker", { skip, concurrency: 3 }, () => {
  const cluster = clusterWithController();

  async function addQuota(imports: Imports, hard: object): Promise<void> {
    await imports.create("resourcequotas", { metadata: { name: "cpu" }, spec: { hard } });
    await imports.untilObject<any>("resourcequotas", "cpu", ({ status }) => status?.used !== undefined);
  }

  const addRange = (imports: Imports, limit: object) =>
    imports.create("limitranges", { metadata: { name: "cpu" }, spec: { limits: [{ type: "Container", ...limit }] } });

  async function addPolicy({ namespace }: Imports, cleanUp: AsyncDisposableStack): Promise<void> {
    const rule = { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] };
    const expression = `object.spec.containers.all(c, c.name != 'importer' || c.resources.?limits.?cpu.hasValue())`;
    const matchResources = { namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": namespace } } };
    const specs = [
      { matchConstraints: { resourceRules: [rule] }, validations: [{ expression }] },
      { policyName: namespace, validationActions: ["Deny"], matchResources },
    ];
    for (const [at, plural] of POLICY_KINDS.entries()) {
      await cluster.api.request("POST", `${ADMISSION}/${plural}`, { metadata: { name: namespace }, spec: specs[at] });
      cleanUp.defer(async () => void (await cluster.api.request("DELETE", `${ADMISSION}/${plural}/${namespace}`)));
    }
    const pod = { metadata: { name: "probe" }, spec: { containers: [{ name: "importer", image: "a" }] } };
    const probe = () => cluster.api.request("POST", `/api/v1/namespaces/${namespace}/pods?dryRun=All`, pod);
    await eventually(async () => await assert.rejects(probe, /ValidatingAdmissionPolicy/));
  }

  for (const [what, prepare, expected] of [
    ["a quota on requests.cpu", (imports) => addQuota(imports, { "requests.cpu": "1" }), undefined],
    ["a quota on limits.cpu", (imports) => addQuota(imports, { "limits.cpu": "1" }), "750m"],
    ["a LimitRange's default", (imports) => addRange(imports, { default: { cpu: "200m" } }), "750m"],
    [
      "a LimitRange's maximum",
      (imports) => addRange(imports, { max: { cpu: "1" }, defaultRequest: { cpu: "10m" } }),
      "750m",
    ],
    ["a LimitRange's lower maximum", (imports) => addRange(imports, { max: { cpu: "500m" } }), "500m"],
    ["a policy that demands limits", addPolicy, "750m"],
  ] as const) {
    it(`has ${expected ?? "no"} CPU limit under ${what}`, async () => {
      await withServedImages(cluster, async ({ imports, urlOf, write }) => {
        await using cleanUp = new AsyncDisposableStack();
        await prepare(imports, cleanUp);
        write("disk", DISK);
        const annotations = { "cdi.kubevirt.io/storage.pod.retainAfterCompletion": "true" };
        await imports.start("disk", { http: { url: urlOf("disk") } }, { annotations });
        const { spec } = await imports.untilWorker("disk");
        assert.equal(spec.containers[0].resources.limits.cpu, expected);
        await imports.untilSucceeded("disk");
        assert.doesNotMatch((await imports.events("disk")).join("\n"), /ErrStartingPod|ErrExceededQuota/);
      });
    });
  }

  it("keeps to decant.dev/limit-rate, and shows its rate and the time left", async () => {
    await withServedImages(cluster, async ({ imports, urlOf, write }) => {
      write("disk", DISK);
      await imports.start(
        "disk",
        { http: { url: urlOf("disk") } },
        { annotations: { "decant.dev/limit-rate": "200k" } },
      );
      await imports.until("disk", ({ status }) =>
        (status?.conditions ?? []).some(({ message = "" }) => /^0\.\d\d MB\/s, .* left$/.test(message)),
      );
      await imports.untilSucceeded("disk");
      await imports.holds("disk", DISK);
    });
  });
});
