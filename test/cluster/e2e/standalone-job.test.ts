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

  it("fails without a retry if the checksum is wrong", () =>
    withHeldImages(cluster, IMAGES, async ({ imports, urlOf, release }) => {
      release();
      const example = await openExample("filesystem", imports.namespace);
      await example.start(urlOf("disk"), { name: "IMPORTER_CHECKSUM", value: `md5:${"0".repeat(32)}` });
      assert.deepEqual(await example.end(), ["Failed", 6]);
    }));
});
