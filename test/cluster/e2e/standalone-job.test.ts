/**
 * The example Jobs, in a namespace that enforces the Pod Security level restricted.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { after, before, describe, it } from "node:test";
import { loadAll } from "js-yaml";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { noise } from "../../support/builders/noise.ts";
import { DECANT_IMAGE } from "../../support/process/decant-tarball.ts";
import { ROOT } from "../../support/process/run-decant.ts";
import { startHaltingServer } from "../../support/servers/halting-server.ts";
import { openCluster, requireRunningCluster } from "../cluster.ts";
import { volumeFile } from "../objects.ts";
import { CSI_IMMEDIATE } from "../setup/storage.ts";
import { createConsumer, diskFile, untilRunning } from "./consumer.ts";
import { eventually } from "./eventually.ts";
import { withHeldImages } from "./held-images.ts";

const DISK = noise(1, 16 * MIB);
const IMAGES = new Map([
  ["disk", DISK],
  ["other", noise(99, MIB)],
]);
const PATIENCE_MS = 180_000;

describe("the example Job", { skip: requireRunningCluster(), concurrency: true }, () => {
  let cluster;
  before(() => (cluster = openCluster()).loadDecantImage());
  after(() => cluster.close());

  async function openExample(kind: string, namespace: string) {
    const { api, kubectl } = cluster;
    const [core, jobs] = [`/api/v1/namespaces/${namespace}`, `/apis/batch/v1/namespaces/${namespace}/jobs`];
    const [claim, job] = loadAll(fs.readFileSync(`${ROOT}/deploy/examples/job/${kind}.yaml`, "utf8"));
    await kubectl(["label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted"]);
    claim.spec.storageClassName = CSI_IMMEDIATE;
    await api.request("POST", `${core}/persistentvolumeclaims`, claim);
    const { name } = job.metadata;
    return {
      claim: claim.metadata.name,
      workload: job,
      async runningPod() {
        let pod;
        await eventually(async () => {
          const { items } = await api.get(`${core}/pods`);
          pod = items.find(({ metadata, status }) => !metadata.deletionTimestamp && status.phase === "Running");
          assert.ok(pod);
        });
        return pod;
      },
      async start(url: string, ...variables) {
        await kubectl(["-n", namespace, "delete", "job", name, "--ignore-not-found", "--cascade=foreground"]);
        const copy = structuredClone(job);
        const [container] = copy.spec.template.spec.containers;
        container.image = DECANT_IMAGE;
        container.env[0].value = url;
        container.env.push(...variables);
        await api.request("POST", `${jobs}?fieldValidation=Strict`, copy);
      },
      async killHalfway() {
        await api.until(`${jobs}/${name}`, ({ status }) => status.ready === 1, PATIENCE_MS);
        await eventually(async () => assert.match(await kubectl(["-n", namespace, "logs", `job/${name}`]), /Transfer/));
        await kubectl(["-n", namespace, "delete", "pods", "--all", "--now"]);
      },
      /** The Job's result, and the exit codes of its pods. */
      async end() {
        const resultOf = ({ status }) =>
          status.conditions?.find(({ type }) => /^(?:Complete|Failed)$/.test(type))?.type;
        const ended = await api.until(`${jobs}/${name}`, (one) => resultOf(one) !== undefined, PATIENCE_MS);
        const { items } = await api.get(`${core}/pods`);
        return [resultOf(ended), ...items.map(({ status }) => status.containerStatuses[0].state.terminated.exitCode)];
      },
    };
  }

  async function diskOf(kind: string, imports, claim: string) {
    if (kind === "block") return volumeFile(cluster, await imports.volumeOf(await imports.claim(claim)));
    await createConsumer(cluster, "vm", { namespace: imports.namespace, claims: [claim] });
    return await diskFile(cluster, await untilRunning(cluster, imports.namespace, "vm"), claim);
  }

  for (const kind of ["filesystem", "block"]) {
    it(`fills a ${kind} volume although its pod is killed, and a second run leaves the disk alone`, () =>
      withHeldImages(cluster, IMAGES, async ({ imports, urlOf, release }) => {
        const example = await openExample(kind, imports.namespace);
        await example.start(urlOf("disk"));
        await example.killHalfway();
        release();
        assert.deepEqual(await example.end(), ["Complete", 0]);
        await example.start(urlOf("other"));
        assert.deepEqual(await example.end(), ["Failed", 2]);
        await using disk = await fs.promises.open(await diskOf(kind, imports, example.claim));
        assert.ok((await disk.read(Buffer.alloc(DISK.length))).buffer.equals(DISK));
      }));
  }

  async function withServer(image, use) {
    using server = await startHaltingServer(image);
    const url = `http://${cluster.hostName}:${server.port}/disk`;
    await cluster.expose(server.port, () => cluster.withNamespace((namespace) => use(server, url, namespace)));
  }

  it("continues the download after an eviction", () =>
    withServer(Buffer.concat(Array(16).fill(DISK)), async ({ state }, url, namespace) => {
      const example = await openExample("filesystem", namespace);
      state.limit = 160 * MIB;
      await example.start(url);
      const pod = await example.runningPod();
      const partial = (await diskFile(cluster, pod, example.claim)).replace(/disk\.img$/, ".$&.decant-partial");
      await eventually(async () => assert.ok(fs.existsSync(partial) && fs.statSync(partial).blocks * 512 >= 144 * MIB));
      const { name } = pod.metadata;
      const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name } };
      await cluster.api.request("POST", `/api/v1/namespaces/${namespace}/pods/${name}/eviction`, eviction);
      Object.assign(state, { limit: Infinity, sent: 0 });
      assert.equal((await example.end())[0], "Complete");
      assert.ok(state.sent < 224 * MIB, `the server sent ${state.sent} bytes`);
      assert.ok(fs.readFileSync(await diskOf("filesystem", { namespace }, example.claim)).equals(state.image));
    }));

  it("keeps a guest's write when a pod with the init container is replaced, and the server is off", () =>
    withServer(DISK, async (server, url, namespace) => {
      const example = await openExample("init-container", namespace);
      const { initContainers, containers } = example.workload.spec.template.spec;
      for (const container of [...initContainers, ...containers]) container.image = DECANT_IMAGE;
      initContainers[0].env[0].value = url;
      await cluster.api.request(
        "POST",
        `/apis/apps/v1/namespaces/${namespace}/deployments?fieldValidation=Strict`,
        example.workload,
      );
      const disk = async () => await diskFile(cluster, await example.runningPod(), example.claim);
      fs.writeFileSync(await disk(), "guest", { flag: "r+", flush: true });
      server.stop();
      await cluster.kubectl(["-n", namespace, "delete", "pods", "--all"]);
      assert.ok(fs.readFileSync(await disk()).equals(Buffer.concat([Buffer.from("guest"), DISK.subarray(5)])));
    }));

  it("fails without a retry if the checksum is wrong", () =>
    withHeldImages(cluster, IMAGES, async ({ imports, urlOf, release }) => {
      release();
      const example = await openExample("filesystem", imports.namespace);
      await example.start(urlOf("disk"), { name: "IMPORTER_CHECKSUM", value: `md5:${"0".repeat(32)}` });
      assert.deepEqual(await example.end(), ["Failed", 6]);
    }));
});
