/**
 * Installations other than deploy/: a release's manifest, its chart in another namespace, and the previous release.
 * deploy/ is back at the end.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import * as doctor from "../../../cmd/doctor.ts";
import type { Cdi } from "../../../controller/api/cdi.ts";
import type { Pod } from "../../../controller/api/kube.ts";
import { ANNOTATIONS, API_VERSION } from "../../../controller/api/names.ts";
import { VERSION } from "../../../controller/api/version.ts";
import { withReleaseTree } from "../../release/release-tree.ts";
import { runCommand } from "../../support/process/command-io.ts";
import { DECANT_IMAGE, decantTarball } from "../../support/process/decant-tarball.ts";
import { ROOT } from "../../support/process/run-decant.ts";
import { withDockerRegistry } from "../../support/servers/docker-registry.ts";
import { requireTools } from "../../support/tools.ts";
import { openCluster, requireRunningCluster } from "../cluster.ts";
import { RELEASED_MANIFESTS, helm } from "../helm.ts";
import { importImage } from "../images.ts";
import { helmProgram } from "../programs.ts";
import { CSI_IMMEDIATE, CSI_WAIT } from "../setup/storage.ts";
import { GUEST_DISK, assertCloned, assertHoldsGuestDisk } from "./clones.ts";
import { CONTROLLER_NAMESPACE, TOKEN_API, deployController } from "./controller.ts";
import { eventually } from "./eventually.ts";
import { withHeldImages } from "./held-images.ts";
import { EXAMPLES, PROXY, assertSucceeds, nodePortUrl, withUploader } from "./uploads.ts";

const skip = requireRunningCluster() || requireTools("docker-registry") || (await helmProgram()).skip;

const NAMESPACE = "virtualization";
const DECANT = path.join(ROOT, "bin", "decant");
const TREE_URL = "https://git.test/decant/blob/v1";
const WAIT = ["--wait", "--timeout=180s"];
const VALUES = {
  controller: { replicas: 1 },
  uploadProxy: { nodePort: { enabled: true } },
  networkPolicies: { enabled: true },
};

describe("releases", { skip }, () => {
  const cluster = openCluster();
  let folder = "";
  const released = (file: string): string => path.join(folder, file);
  before(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-release-"));
    await cluster.loadDecantImage();
    await makeRelease();
    await cluster.kubectl(["delete", "--ignore-not-found", "-k", path.join(ROOT, "deploy")]);
  });
  // A namespace must also vanish while nothing is installed.
  afterEach(() => cluster.untilNamespacesGone());
  after(() => cluster.close());
  after(() => fs.rmSync(folder, { recursive: true, force: true }));

  it("the released files name the released image and runbook", () => {
    const read = (name: string): string => fs.readFileSync(released(`${name}-${VERSION}.yaml`), "utf8");
    assert.equal(read("decant").match(/ image: "127\.0\.0\.1:\d+\/decant:/g)?.length, 2);
    const pages = read("decant-monitoring").match(/(?<=runbook_url: )[^#]+/g);
    assert.deepEqual(new Set(pages), new Set([`${TREE_URL}/docs/monitoring.md`]));
  });

  it("the manifest installs with one command, and imports", async (t) => {
    const manifest = ["-f", released(`decant-${VERSION}.yaml`)];
    t.after(async () => await cluster.kubectl(["delete", "--ignore-not-found", ...manifest]));
    await cluster.kubectl(["apply", ...manifest]);
    await cluster.kubectl(["rollout", "status", "deployment", "-n", CONTROLLER_NAMESPACE, "--timeout=180s"]);
    await untilHealthy();
    await withHeldImages(cluster, new Map([["guest.raw", GUEST_DISK]]), async ({ imports, urlOf, release }) => {
      release();
      const annotations = { [ANNOTATIONS.format]: "raw" };
      await imports.start("imported", { http: { url: urlOf("guest.raw") } }, { volumeMode: "Block", annotations });
      await imports.untilSucceeded("imported");
      await assertHoldsGuestDisk(cluster, imports, "imported");
    });
  });

  it("the pulled chart in another namespace imports across an upgrade, clones, uploads, and leaves the disks when uninstalled", async (t) => {
    const release = async (command: string, ...rest: string[]) =>
      await helm(cluster.kubeconfig, [command, "decant", "-n", NAMESPACE, ...rest, ...WAIT]);
    const chart = released(`decant-${VERSION}.tgz`);
    const deploy = async (values: object) => {
      await helm(cluster.kubeconfig, ["upgrade", "--install", "decant", chart, "-n", NAMESPACE, ...WAIT], values);
      await untilHealthy();
    };
    await cluster.kubectl(["create", "namespace", NAMESPACE]);
    t.after(async () => {
      await release("uninstall", "--ignore-not-found");
      await cluster.kubectl(["delete", "namespace", NAMESPACE]);
    });
    await cluster.kubectl(["label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=restricted"]);
    await deploy(VALUES);

    await withHeldImages(
      cluster,
      new Map([["guest.raw", GUEST_DISK]]),
      async ({ imports, urlOf, release: sendRest }) => {
        const annotations = { [ANNOTATIONS.format]: "raw" };
        await imports.start("imported", { http: { url: urlOf("guest.raw") } }, { volumeMode: "Block", annotations });
        const worker = await imports.untilWorker("imported", ({ status }) => status?.phase === "Running");
        const [old] = await podsOf(NAMESPACE, "cdi.kubevirt.io=cdi-deployment");
        await deploy({ ...VALUES, controller: { replicas: 1, flags: { maxClones: 1 } } });
        await cluster.api.untilGone(`/api/v1/namespaces/${NAMESPACE}/pods/${old?.metadata.name}`);
        assert.equal((await imports.worker("imported"))?.metadata.uid, worker.metadata.uid);
        sendRest();
        assert.equal((await imports.untilSucceeded("imported")).status?.restartCount ?? 0, 0);

        await withUploader(cluster, async (user) => {
          // Another namespace needs the webhook, and another volume mode needs a copy.
          const source = { pvc: { namespace: imports.namespace, name: "imported" } };
          const clones = ["first", "second"];
          for (const name of clones) await user.imports.start(name, source, { size: "64Mi" });
          const storage = [
            "--storage-class",
            CSI_IMMEDIATE,
            "--volume-mode",
            "Block",
            "--access-mode",
            "ReadWriteOnce",
          ];
          const options = [...storage, "--format", "raw", "--proxy-url", nodePortUrl(cluster)];
          assertSucceeds(await user.run(DECANT, "upload", ...options, user.file(GUEST_DISK), "uploaded"));
          for (const name of [...clones, "uploaded"]) await user.imports.untilSucceeded(name);
          const { stdout } = await runCommand(doctor, ["--cluster", "--kubeconfig", cluster.kubeconfig]);
          assert.match(stdout, /^ {2}decant-controller +1 ready\n {2}admission webhook +available$/m);
          const slices = ["endpointslices", "-n", NAMESPACE, "-l", "kubernetes.io/service-name=decant-metrics"];
          const scraped = await cluster.kubectl(["get", ...slices, "-o", "jsonpath={..addresses[0]}"]);
          const pages = await Promise.all(
            scraped.split(" ").map(async (address) => await (await fetch(`http://${address}:8080/metrics`)).text()),
          );
          assert.match(pages.join(""), /^kubevirt_cdi_cr_ready 1$/m);
          assert.match(pages.join(""), /^decant_upload_proxy_requests_total\{code="204"\} /m);

          await release("uninstall");
          const kinds =
            "apiservices,mutatingwebhookconfigurations,validatingadmissionpolicies,clusterroles,clusterrolebindings";
          assert.equal(await cluster.kubectl(["get", kinds, "-l", "app.kubernetes.io/name=decant", "-o", "name"]), "");
          await Promise.all([
            assertHoldsGuestDisk(cluster, imports, "imported"),
            assertHoldsGuestDisk(cluster, user.imports, "uploaded"),
            ...clones.map(async (name) => await assertCloned(cluster, user.imports, name, "copy")),
          ]);
        });
      },
    );
  });

  it("deploy/ applies over the last release, finishes its work, and keeps the disks when CDI's object is deleted", async (t) => {
    await installLastRelease();
    const nodePort = ["-f", path.join(EXAMPLES, "node-port.yaml")];
    await cluster.kubectl(["apply", ...nodePort]);
    t.after(async () => await cluster.kubectl(["delete", ...nodePort]));
    const owned = await giveToCdi();
    const raw = { volumeMode: "Block", annotations: { [ANNOTATIONS.format]: "raw" } } as const;

    await withHeldImages(cluster, new Map([["guest.raw", GUEST_DISK]]), async ({ imports, urlOf, release }) => {
      await withUploader(cluster, async (user) => {
        const upload = async (name: string) => {
          await user.imports.until(name, ({ status }) => status?.phase === "UploadReady");
          assertSucceeds(
            await user.run(DECANT, "upload", "--proxy-url", nodePortUrl(cluster), user.file(GUEST_DISK), name),
          );
        };
        await imports.start("imported", { http: { url: urlOf("guest.raw") } }, raw);
        for (const name of ["finished", "uploaded"]) await user.imports.start(name, { upload: {} }, raw);
        await upload("finished");
        // Its sender runs, and its receiver waits for a node.
        const annotations = { [ANNOTATIONS.placementNodeSelector]: '{"upgraded": "yes"}' };
        const source = { pvc: { namespace: user.imports.namespace, name: "finished" } };
        await imports.start("cloned", source, { size: "64Mi", annotations });
        await imports.untilStopped("cloned", "Unschedulable", /node/);
        // The storage has taken its snapshot, and the pod that binds its volume waits for a node.
        await user.imports.start("restored", source, {
          storageClass: CSI_WAIT,
          volumeMode: "Block",
          annotations: { ...annotations, [ANNOTATIONS.immediateBind]: "" },
        });
        await imports.untilWorker("imported", ({ status }) => status?.phase === "Running");
        await user.imports.until("uploaded", ({ status }) => status?.phase === "UploadReady");
        const running = async () =>
          [...(await imports.all<Pod>("pods")), ...(await user.imports.all<Pod>("pods"))]
            .filter(({ status }) => status?.phase === "Running")
            .map(({ metadata }) => metadata.uid);
        // The finished upload's pod may outlast the sender's start.
        await eventually(async () => {
          const pods = await user.imports.all<Pod>("pods");
          assert.equal(pods.filter(({ metadata }) => metadata.name.endsWith("-source-pod")).length, 1);
          assert.deepEqual(pods.map(({ status }) => String(status?.phase)).sort(), [
            "Pending",
            "Pending",
            "Running",
            "Running",
          ]);
        });
        const workers = await running();
        assert.equal(workers.length, 3);

        await deployController(cluster);
        await cluster.kubectl(["rollout", "status", ...PROXY]);
        await eventually(async () => {
          const images = (await podsOf(CONTROLLER_NAMESPACE, "")).map(({ spec }) => spec.containers[0].image);
          assert.deepEqual(images, Array(3).fill(DECANT_IMAGE));
          assert.equal(
            await cluster.kubectl(["get", ...owned, "-o", "jsonpath={.items[*].metadata.ownerReferences}"]),
            "",
          );
        });
        await cluster.kubectl(["delete", "cdi", "cdi", "--cascade=foreground"]);
        await untilHealthy();
        assert.deepEqual(await running(), workers);

        release();
        const anyNode = { metadata: { annotations: { [ANNOTATIONS.placementNodeSelector]: null } } };
        await imports.patch("datavolumes", "cloned", anyNode);
        await user.imports.patch("datavolumes", "restored", anyNode);
        await upload("uploaded");
        await assertCloned(cluster, imports, "cloned", "copy");
        await assertCloned(cluster, user.imports, "restored", "snapshot");
        for (const [space, name] of [
          [imports, "imported"],
          [user.imports, "uploaded"],
          [user.imports, "finished"],
        ] as const) {
          await space.untilSucceeded(name);
          await assertHoldsGuestDisk(cluster, space, name);
        }
      });
    });
  });

  /** Leaves the manifests in `folder`, with the chart as pulled from a registry. The nodes already have the image. */
  async function makeRelease(): Promise<void> {
    await withReleaseTree(async ({ at, run }) => {
      fs.symlinkSync((await helmProgram()).path, at("bin/helm"));
      await withDockerRegistry(at("."), {}, async ({ host }) => {
        const repository = `${host}/decant`;
        await run(`RELEASE_DIR=${folder}`, ".ci/release", "manifests", repository, TREE_URL);
        await run(`RELEASE_DIR=${folder}`, ".ci/release", "push-chart", repository, "--plain-http");
        await run(
          "helm",
          "pull",
          `oci://${repository}/charts/decant`,
          "--version",
          VERSION,
          "--plain-http",
          "-d",
          folder,
        );
        tagImage(`${repository}:${VERSION}`);
      });
    });
  }

  function tagImage(name: string): void {
    const tag = ["images", "tag", "--force", `docker.io/library/${DECANT_IMAGE}`, name];
    for (const { socket } of cluster.nodes) execFileSync("ctr", ["--address", socket, "--namespace", "k8s.io", ...tag]);
  }

  /** Building its image would take minutes, so today's runs under its name and roles, unless RELEASED_IMAGE has the real one. */
  async function installLastRelease(): Promise<void> {
    const { RELEASED_IMAGE: tarball } = process.env;
    const [, image] = /image: (\S+)/.exec(fs.readFileSync(RELEASED_MANIFESTS, "utf8"));
    if (tarball) await importImage(cluster.nodes, tarball);
    tagImage(`docker.io/library/${image}`);
    if (tarball) await importImage(cluster.nodes, await decantTarball());
    await cluster.kubectl(["apply", "-f", RELEASED_MANIFESTS]);
    await cluster.kubectl(["rollout", "status", "deployment", "-n", CONTROLLER_NAMESPACE]);
    for (const what of ["condition=Available", "jsonpath={.spec.caBundle}"])
      await cluster.kubectl(["wait", `--for=${what}`, TOKEN_API, "--timeout=100s"]);
  }

  /** Sets the owner reference that CDI's operator sets. @returns kubectl's arguments for the objects */
  async function giveToCdi(): Promise<string[]> {
    const cdi = { apiVersion: API_VERSION, kind: "CDI" };
    const { metadata } = await cluster.api.request<Cdi>("POST", `/apis/${API_VERSION}/cdis`, {
      ...cdi,
      metadata: { name: "cdi" },
      spec: {},
    });
    const ownerReferences = [{ ...cdi, name: "cdi", uid: metadata.uid, controller: true, blockOwnerDeletion: true }];
    const objects = [
      "-n",
      CONTROLLER_NAMESPACE,
      "crd/datavolumes.cdi.kubevirt.io",
      "cdiconfig/config",
      `storageprofile/${CSI_IMMEDIATE}`,
      "clusterrole/cdi.kubevirt.io:clone-sourcer",
      "service/cdi-uploadproxy",
      TOKEN_API,
    ];
    await cluster.kubectl([
      "patch",
      ...objects,
      "--type=merge",
      "-p",
      JSON.stringify({ metadata: { ownerReferences } }),
    ]);
    return objects;
  }

  async function podsOf(namespace: string, selector: string): Promise<readonly Pod[]> {
    const address = `/api/v1/namespaces/${namespace}/pods?labelSelector=${encodeURIComponent(selector)}`;
    return (await cluster.api.get<{ readonly items: readonly Pod[] }>(address)).items;
  }

  /** Clears the status first, so that only a running controller can pass. */
  async function untilHealthy(): Promise<void> {
    const address = `/apis/${API_VERSION}/cdis/decant`;
    await cluster.api.until(address, (cdi) => cdi !== undefined);
    await cluster.api.request("PATCH", `${address}/status`, { status: null });
    await cluster.kubectl(["wait", "cdi", "--all", "--for=condition=Available", "--timeout=100s"]);
    const { status } = await cluster.api.until<Cdi>(address, (cdi) => cdi?.status?.phase === "Deployed");
    assert.equal(status?.observedVersion, VERSION);
  }
});
