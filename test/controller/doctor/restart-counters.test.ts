import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { API_SERVICE, CUSTOM_RESOURCE_DEFINITION, DEPLOYMENT } from "../../../controller/api/kinds.ts";
import { TOKEN_API } from "../../../controller/api/names.ts";
import { checkCluster } from "../../../controller/doctor/check-cluster.ts";
import { ApiClient } from "../../../controller/kube/api-client.ts";
import { withFakeCluster } from "../../support/cluster/fake-cluster.ts";

const FLAG = "--restart-terminal-errors";
const [FORKLIFT, TEKTON] = ["plans.forklift.konveyor.io", "tasks.tekton.dev"];

describe(`the doctor's advice on ${FLAG}`, () => {
  for (const [what, crds, args, names, text] of [
    ["is absent without those programs", [], [], [], /^$/],
    [
      "names the flag for Forklift and Tekton",
      [FORKLIFT, TEKTON],
      [],
      ["Forklift", "Tekton"],
      /only if the controller gets/,
    ],
    ["confirms the flag of a controller in any namespace", [TEKTON], [FLAG], ["Tekton"], /the controller has/],
  ] as const) {
    it(what, async () => {
      await withFakeCluster(async ({ server }) => {
        const create = ({ apiVersion, kind }, metadata, spec = {}) =>
          server.create({ apiVersion, kind, metadata, spec });
        const namespace = "elsewhere";
        for (const name of crds) create(CUSTOM_RESOURCE_DEFINITION, { name });
        create(API_SERVICE, { name: TOKEN_API }, { service: { namespace, name: "decant-api" } });
        create(
          DEPLOYMENT,
          { namespace, name: "decant-controller" },
          { template: { spec: { containers: [{ args }] } } },
        );
        const [{ checks }] = await checkCluster(new ApiClient(server.connect()), new Date());
        const advice = checks.filter(({ found }) => found.includes(FLAG));
        assert.deepEqual(
          advice.map(({ name, remedy }) => [name, remedy]),
          names.map((name) => [name, undefined]),
        );
        assert.match(advice[0]?.found ?? "", text);
      });
    });
  }
});
