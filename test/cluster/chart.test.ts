/**
 * The chart with real Helm and a real API server, and the documented moves between releases and installers. No pods run here.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { load, loadAll } from "js-yaml";
import * as controller from "../../cmd/controller.ts";
import { API_VERSION } from "../../controller/api/names.ts";
import { manifestFiles } from "../../deploy/manifest-files.ts";
import { PROXY_IDENTITY } from "../../importer/contract/transfer.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { runCommand } from "../support/process/command-io.ts";
import { fromSource } from "../support/manual.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { runKubectl, provideApiServer } from "./api-server.ts";
import type { Api } from "./api.ts";
import { requireControlPlane, type ControlPlane } from "./control-plane.ts";
import { createCrds } from "./crds/good-objects.ts";
import { CHART, OLD_MANIFESTS, helm } from "./helm.ts";
import { helmProgram } from "./programs.ts";

const program = await helmProgram();
const skip = program.skip || (await requireControlPlane());

const read = (file: string) => fs.readFileSync(path.join(ROOT, file), "utf8");
const DIGEST = `sha256:${"a".repeat(64)}`;
const PEERS = [{ namespaceSelector: { matchLabels: { team: "monitoring" } } }];
const PLACEMENT = {
  nodeSelector: { role: "infra" },
  tolerations: [{ key: "infra", operator: "Exists" }],
  affinity: { podAntiAffinity: {} },
  priorityClassName: "system-cluster-critical",
};
const FLAGS = {
  maxImports: 1_000_000,
  maxImportsPerNode: 2,
  maxClones: 0,
  maxMeasuredSize: "2Ti",
  limitRate: "100M",
  uploadScratchSize: 0,
  keepUploadScratch: true,
  restartTerminalErrors: true,
  allowNodeIdentity: true,
  workerImage: "mirror.example.org/decant:1",
  peerNamespaces: ["cdi", "other"],
  verbosity: 2,
};
const GATEWAY = { enabled: true, host: "gateway.example.org", parentRefs: [{ name: "public" }] };
const EVERYTHING = {
  image: { repository: "example.org/decant", digest: DIGEST, pullPolicy: "Always", pullSecrets: ["registry"] },
  controller: { ...PLACEMENT, replicas: 3, flags: FLAGS, resources: { limits: { memory: "1Gi" } } },
  uploadProxy: {
    ...PLACEMENT,
    ingress: { enabled: true, host: "upload.example.org", className: "nginx", tlsSecretName: "upload" },
    route: { enabled: true },
    nodePort: { enabled: true },
    url: "https://upload.example.org:8443",
    gateway: GATEWAY,
    loadBalancer: {
      enabled: true,
      className: "example.org/lb",
      sourceRanges: ["192.0.2.0/24"],
      annotations: { a: "1" },
    },
  },
  monitoring: {
    serviceMonitor: true,
    prometheusRule: true,
    labels: { release: "stack" },
    runbookUrl: "https://example.org/m",
  },
  networkPolicies: { enabled: true, metricsFrom: PEERS, uploadsFrom: PEERS },
};

describe("the chart", { skip }, () => {
  let controlPlane: ControlPlane;
  let api: Api;
  provideApiServer(async (server) => void ({ controlPlane, api } = server));

  const kubectl = (...args: string[]) => runKubectl(controlPlane, args);
  async function render(values: object, namespace = "decant") {
    const args = ["template", "decant", CHART, "-n", namespace, "--kube-version=1.30.0"];
    return loadAll(await helm(controlPlane.kubeconfig, args, values)).filter(Boolean);
  }
  const find = (objects, kind: string, name: string) =>
    objects.find((one) => one.kind === kind && one.metadata.name === name);

  it("passes helm lint, and deploy/ is its default output; otherwise run npm run manifests", async () => {
    assert.match(await helm(controlPlane.kubeconfig, ["lint", "--strict", CHART]), /0 chart\(s\) failed/);
    const files = manifestFiles(program.path);
    for (const [file, text] of files) assert.equal(read(file), text, file);
    assert.deepEqual(
      new Set(load(read("deploy/kustomization.yaml")).resources.map((name) => `deploy/${name}`)),
      new Set(["deploy/namespace.yaml", ...[...files.keys()].filter((file) => path.dirname(file) === "deploy")]),
    );
  });

  it("with every value set gives objects that the API server accepts, in a namespace that looks like a number", async () => {
    const objects = await render(EVERYTHING, "123");
    assert.deepEqual(new Set(JSON.stringify(objects).match(/"namespace":[^,}]+/g)), new Set(['"namespace":"123"']));
    kubectl("create", "namespace", "123");
    const items = objects.filter(({ apiVersion }) => !/coreos|openshift|gateway/.test(apiVersion));
    const list = JSON.stringify({ apiVersion: "v1", kind: "List", items });
    const said = runKubectl(controlPlane, ["create", "--dry-run=server", "--validate=strict", "-f", "-"], list);
    assert.equal(said.match(/ created/g)?.length, objects.length - 5);

    for (const name of ["decant-controller", "decant-upload-proxy"]) {
      assert.partialDeepStrictEqual(find(objects, "Deployment", name).spec.template.spec, {
        ...PLACEMENT,
        imagePullSecrets: [{ name: "registry" }],
        containers: [{ image: `example.org/decant@${DIGEST}`, imagePullPolicy: "Always" }],
      });
      assert.deepEqual(find(objects, "NetworkPolicy", name).spec.ingress[1], { ports: [{ port: 8080 }], from: PEERS });
    }
    assert.equal(find(objects, "NetworkPolicy", "decant-controller").spec.ingress[0].from, undefined);
    assert.partialDeepStrictEqual(find(objects, "Service", "cdi-uploadproxy"), {
      metadata: {
        annotations: {
          a: "1",
          "decant.dev/publish-load-balancer": "true",
          "decant.dev/upload-proxy-url": EVERYTHING.uploadProxy.url,
          "service.beta.openshift.io/serving-cert-secret-name": "decant-upload-proxy-tls",
        },
      },
      spec: { type: "LoadBalancer", loadBalancerClass: "example.org/lb", loadBalancerSourceRanges: ["192.0.2.0/24"] },
    });
    assert.equal(find(objects, "Route", "cdi-uploadproxy").spec.to.name, "cdi-uploadproxy");
    assert.deepEqual(
      find(objects, "ServiceMonitor", "decant").spec.selector.matchLabels,
      find(objects, "Service", "decant-metrics").metadata.labels,
    );
    const rules = read("deploy/chart/alerts.yaml").replaceAll("docs/monitoring.md", "https://example.org/m");
    assert.deepEqual(find(objects, "PrometheusRule", "decant").spec, load(rules));
  });

  it("routes from a Gateway with a verified backend and no timeout, or passes TLS through", async () => {
    const objects = await render({ uploadProxy: { gateway: GATEWAY } });
    const named = (kind: string) => find(objects, kind, "cdi-uploadproxy");
    const { hostname, caCertificateRefs } = named("BackendTLSPolicy").spec.validation;
    assert.equal(hostname, PROXY_IDENTITY);
    assert.ok(find(objects, "ConfigMap", caCertificateRefs[0].name));
    assert.deepEqual(named("HTTPRoute").spec.rules[0].timeouts, { request: "0s" });
    assert.equal(named("Service").metadata.annotations["decant.dev/upload-proxy-url"], "https://gateway.example.org");

    const passed = await render({ uploadProxy: { gateway: { ...GATEWAY, termination: "passthrough" } } });
    const kinds = passed.filter(({ apiVersion }) => apiVersion.startsWith("gateway")).map(({ kind }) => kind);
    assert.deepEqual(kinds, ["TLSRoute"]);
  });

  it("puts the controller on the host's network, with ports that its Services and policy follow", async () => {
    const objects = await render({
      controller: { hostNetwork: true, apiPort: 9443, metricsPort: 9480 },
      networkPolicies: { enabled: true },
    });
    const podOf = (name: string) => find(objects, "Deployment", name).spec.template.spec;
    assert.partialDeepStrictEqual(podOf("decant-controller"), {
      hostNetwork: true,
      containers: [{ args: ["--metrics-port=9480", "--api-port=9443"] }],
    });
    for (const [service, name, port] of [
      ["decant-api", "decant-controller", 9443],
      ["decant-metrics", "decant-controller", 9480],
      ["decant-metrics", "decant-upload-proxy", 9480],
    ] as const) {
      const [{ port: served, targetPort = served }] = find(objects, "Service", service).spec.ports;
      const [{ ports, livenessProbe, readinessProbe }] = podOf(name).containers;
      assert.equal(ports.find((one) => [one.name, one.containerPort].includes(targetPort)).containerPort, port);
      assert.ok(find(objects, "NetworkPolicy", name).spec.ingress.some((rule) => rule.ports[0].port === port));
      assert.deepEqual([livenessProbe.timeoutSeconds, readinessProbe.timeoutSeconds], [5, 5]);
    }
    assert.deepEqual(
      await render({ controller: { hostNetwork: null, apiPort: null, metricsPort: null } }),
      await render({}),
    );
  });

  it("takes reused values that lack the gateway and the load balancer", async () => {
    assert.deepEqual(await render({ uploadProxy: { url: null, gateway: null, loadBalancer: null } }), await render({}));
  });

  it("gives uploads the time that is set to finish, or ten minutes if reused values lack it", async () => {
    for (const seconds of [undefined, null, 3600]) {
      const objects = await render({ uploadProxy: { terminationGracePeriodSeconds: seconds } });
      const { spec } = find(objects, "Deployment", "decant-upload-proxy").spec.template;
      assert.equal(spec.terminationGracePeriodSeconds, seconds ?? 600);
    }
  });

  it("turns flags into arguments that the controller accepts", async () => {
    const argsOf = async (flags: object) =>
      find(await render({ controller: { flags } }), "Deployment", "decant-controller").spec.template.spec.containers[0]
        .args;
    const schema = JSON.parse(read("deploy/chart/values.schema.json"));
    assert.deepEqual(Object.keys(FLAGS), Object.keys(schema.properties.controller.properties.flags.properties));
    const args = await argsOf(FLAGS);
    assert.equal(args.length, 2 + Object.keys(FLAGS).length);
    assert.partialDeepStrictEqual(args, ["--max-imports=1000000", "--peer-namespaces=cdi,other"]);
    // It gets past its options, and stops at the missing file.
    const { stderr } = await runCommand(controller, [...args, "--kubeconfig", "/nonexistent"]);
    assert.match(stderr, /"level":"error".*nonexistent/);
    assert.equal((await argsOf({ restartTerminalErrors: false, workerImage: "" })).length, 2);
  });

  for (const [what, values, message] of [
    ["a misspelled value", { controller: { flags: { maxClone: 1 } } }, /maxClone/],
    ["a controller without replicas", { controller: { replicas: 0 } }, /replicas/],
    ["an Ingress without a host", { uploadProxy: { ingress: { enabled: true } } }, /needs uploadProxy\.ingress\.host/],
    ["a route without a Gateway", { uploadProxy: { gateway: { ...GATEWAY, parentRefs: [] } } }, /and parentRefs/],
  ] as const) {
    it(`refuses ${what}`, async () => await assert.rejects(render(values), message));
  }

  it("the documented way back leaves the objects of 0.1.0, and Helm then takes deploy/ over", async () => {
    const kinds =
      "all,sa,pdb,roles,rolebindings,clusterroles,clusterrolebindings,apiservices,mutatingwebhookconfigurations";
    const installed = () =>
      kubectl(
        "get",
        `${kinds},validatingadmissionpolicies,validatingadmissionpolicybindings,ns`,
        "-A",
        "-l",
        "app.kubernetes.io/name=decant",
        "-o",
        "name",
      );
    const cdi = `/apis/${API_VERSION}/cdis`;
    kubectl("apply", "-f", OLD_MANIFESTS);
    const released = installed();
    kubectl("apply", "-k", path.join(ROOT, "deploy"));
    assert.notEqual(installed(), released);
    await createCrds(api);
    await api.request("POST", cdi, { apiVersion: API_VERSION, kind: "CDI", metadata: { name: "decant" }, spec: {} });
    await api.request("PATCH", `${cdi}/decant/status`, { status: { phase: "Deployed" } });

    await runDocumented("Removing the controller");
    kubectl("apply", "-f", OLD_MANIFESTS);
    assert.equal(installed(), released);
    assert.equal((await api.get(`${cdi}/decant`)).status, undefined);
    assert.equal(kubectl("get", "namespace", "decant", "-o", "jsonpath={.status.phase}"), "Active");

    kubectl("apply", "-k", path.join(ROOT, "deploy"));
    await runDocumented("Moving between the manifest and Helm");
    await helm(controlPlane.kubeconfig, ["uninstall", "decant", "-n", "decant"]);
    assert.equal(installed(), "namespace/decant");
  });

  /** Runs the first shell block under a heading of the docs. */
  async function runDocumented(heading: string): Promise<void> {
    const [, commands = "false"] =
      new RegExp(`^#+ ${heading}\n.*?^\`\`\`sh\n(.*?)^\`\`\``, "ms").exec(read("docs/operating/controller.md")) ?? [];
    const PATH = [path.dirname(controlPlane.kubectl), path.dirname(program.path), process.env["PATH"]].join(":");
    await withTemporaryFolder(async (HOME) => {
      const env = { ...isolatedEnv(), PATH, HOME, KUBECONFIG: controlPlane.kubeconfig };
      execFileSync("sh", ["-ec", fromSource(commands)], { cwd: ROOT, env, stdio: "pipe" });
    });
  }
});
