import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { LEASE, WEBHOOK_CONFIGURATION } from "../../../controller/api/kinds.ts";
import { ANNOTATIONS, API_VERSION, GROUP } from "../../../controller/api/names.ts";
import { checkCluster } from "../../../controller/doctor/check-cluster.ts";
import { ApiClient } from "../../../controller/kube/api-client.ts";
import { CDI_LEASE_NAME } from "../../../controller/kube/leader.ts";
import { WRITES, withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { CSI_CLASS, LOCAL_CLASS, dataVolume, storageClass } from "../../support/cluster/objects.ts";
import { startController } from "../../support/cluster/run-controller.ts";

async function problemsOf(server, client: Parameters<typeof checkCluster>[0] = new ApiClient(server.connect())) {
  const before = server.calls.length;
  const sections = await checkCluster(client, new Date());
  assert.deepEqual(
    server.calls.slice(before).filter(({ verb }) => WRITES.has(verb)),
    [],
  );
  const checks = sections.flatMap((section) => section.checks);
  return {
    checks,
    problems: Object.fromEntries(checks.filter(({ remedy }) => remedy).map(({ name, found }) => [name, found])),
  };
}

describe("checkCluster", () => {
  it("names what blocks a switch from CDI", async () => {
    await withFakeCluster(async ({ server }) => {
      server.update(server.find("CustomResourceDefinition", `datavolumes.${GROUP}`), { metadata: { labels: null } });
      const spec = { holderIdentity: "cdi", renewTime: new Date().toISOString(), leaseDurationSeconds: 600 };
      server.create({
        apiVersion: LEASE.apiVersion,
        kind: "Lease",
        metadata: { namespace: "cdi", name: CDI_LEASE_NAME },
        spec,
      });
      const { apiVersion, kind } = WEBHOOK_CONFIGURATION;
      server.create({
        apiVersion,
        kind,
        metadata: { name: "cdi-mutate" },
        webhooks: [{ name: `datavolume-mutate.${GROUP}` }],
      });
      server.create(dataVolume({ spec: { source: { pvc: { namespace: "golden", name: "os" } } } }));
      const { checks, problems } = await problemsOf(server);
      const remedies = checks.filter(({ found }) => found === "not installed").map(({ remedy }) => remedy);
      assert.deepEqual(
        remedies.map((remedy) => remedy.includes("docs/switching-from-cdi.md")),
        Array(4).fill(true),
      );
      assert.equal(problems["CDI's controller is running"], `cdi/${CDI_LEASE_NAME}`);
      assert.equal(problems["CRDs of another installation"], `datavolumes.${GROUP}`);
      assert.equal(problems["CDI's webhooks"], "cdi-mutate");
      assert.equal(problems["unfinished DataVolumes"], "images/fedora");
      assert.equal(problems["clones without a grant"], "images/fedora");
      assert.equal(problems["admission webhook"], "not installed");
    });
  });

  it("names the tools that manage CDI, as a problem until the switch", async () => {
    await withFakeCluster(async ({ server }) => {
      const labels = { "olm.owner": "cdioperator.v1", "helm.toolkit.fluxcd.io/name": "virt" };
      const annotations = { "meta.helm.sh/release-name": "cdi\u001b[2J" };
      server.create({
        apiVersion: "apps/v1",
        kind: "Deployment",
        metadata: { namespace: "cdi", name: "cdi-operator", labels, annotations },
      });
      assert.equal((await problemsOf(server)).problems["CDI is managed by"], undefined);
      server.update(server.find("CustomResourceDefinition", `datavolumes.${GROUP}`), { metadata: { labels: null } });
      assert.equal(
        (await problemsOf(server)).problems["CDI is managed by"],
        "Helm release cdi, Flux HelmRelease virt, OLM ClusterServiceVersion cdioperator.v1",
      );
    });
  });

  it("reports each storage class's clone strategy and missing access modes", async () => {
    await withFakeCluster(async ({ server }) => {
      const provisioner = "rook-ceph.ceph.rook.io/bucket";
      server.create(storageClass({ name: "buckets", provisioner }));
      server.create(
        storageClass({ name: "chosen", provisioner, annotations: { [ANNOTATIONS.defaultVirtClass]: "true" } }),
      );
      const controller = startController(server.connect());
      await controller.started;
      await controller.stop();
      const { checks, problems } = await problemsOf(server);
      assert.equal(
        checks[0].remedy,
        "Apply decant's manifest, or install or upgrade its Helm chart: see docs/start/install.md",
      );
      assert.deepEqual([problems.buckets, problems.chosen], [undefined, "not for disks"]);
      assert.equal(
        problems[CSI_CLASS],
        "no default access mode; binding Immediate; clones by copy (no VolumeSnapshotClass)",
      );
      assert.deepEqual(
        checks.find(({ name }) => name === LOCAL_CLASS),
        {
          name: LOCAL_CLASS,
          found: "ReadWriteOnce Filesystem; binding Immediate; clones by copy (no CSIDriver)",
          remedy: undefined,
        },
      );
    });
  });

  it("names a terminating CRD and the objects whose finalizers hold it", async () => {
    await withFakeCluster(async ({ server }) => {
      const metadata = { name: "cdi", finalizers: ["operator.cdi.kubevirt.io"] };
      server.create({ apiVersion: API_VERSION, kind: "CDI", metadata, spec: {} });
      server.update(server.find("CustomResourceDefinition", `cdis.${GROUP}`), {
        metadata: {
          finalizers: ["customresourcecleanup.apiextensions.k8s.io"],
          deletionTimestamp: "2026-09-01T12:00:00Z",
        },
      });
      const { checks, problems } = await problemsOf(server);
      assert.equal(problems["terminating CRD"], `cdis.${GROUP}, held by finalizers on cdi`);
      const { remedy } = checks.find(({ name }) => name === "terminating CRD");
      server.update(
        server.find("CDI", "cdi"),
        JSON.parse(/kubectl patch cdis NAME --type merge -p '(.*?)'/.exec(remedy)[1]),
      );
      assert.equal((await problemsOf(server)).problems["terminating CRD"], `cdis.${GROUP}`);
    });
  });

  it("reports a Deployment's rollout as unfinished while its old pods are ready", async () => {
    await withFakeCluster(async ({ server }) => {
      const api = new ApiClient(server.connect());
      const status = { replicas: 3, readyReplicas: 2, updatedReplicas: 1 };
      // The fake API server serves no Deployments.
      const { problems } = await problemsOf(server, {
        dryRun: api.dryRun.bind(api),
        list: api.list.bind(api),
        find: async (kind, ...rest) => (kind.kind === "Deployment" ? { status } : await api.find(kind, ...rest)),
      });
      assert.equal(problems["decant-controller"], "rollout unfinished: 2 of 3 pods are outdated");
    });
  });

  it("accepts an upload proxy without replicas, but not a controller", async () => {
    await withFakeCluster(async ({ server }) => {
      const api = new ApiClient(server.connect());
      const stopped = { spec: { replicas: 0 } };
      const { problems } = await problemsOf(server, {
        dryRun: api.dryRun.bind(api),
        list: api.list.bind(api),
        find: async (kind, ...rest) => (kind.kind === "Deployment" ? stopped : await api.find(kind, ...rest)),
      });
      assert.deepEqual([problems["decant-controller"], problems["decant-upload-proxy"]], ["0 ready", undefined]);
    });
  });

  it("lists a clone whose DataSource leads to another namespace", async () => {
    await withFakeCluster(async ({ server }) => {
      const sources = {
        far: { pvc: { namespace: "golden", name: "os" } },
        alias: { dataSource: { name: "far" } },
        near: { pvc: { name: "os" } },
      };
      for (const [name, source] of Object.entries(sources)) {
        server.create({
          apiVersion: API_VERSION,
          kind: "DataSource",
          metadata: { namespace: "images", name },
          spec: { source },
        });
        server.create({ ...dataVolume({ name }), spec: { sourceRef: { kind: "DataSource", name } } });
      }
      const { problems } = await problemsOf(server);
      assert.deepEqual(problems["clones without a grant"].split(", ").sort(), ["images/alias", "images/far"]);
    });
  });
});
