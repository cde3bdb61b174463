/**
 * The objects of an import, field by field as CDI's clients expect them, in place and through a prime PVC.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import type { DataVolume, HttpSource } from "../../../controller/api/cdi.ts";
import type { Pod, StringMap } from "../../../controller/api/kube.ts";
import {
  ANNOTATIONS,
  GROUP,
  importSourceName,
  primeName,
  VOLUME_IMPORT_SOURCE,
} from "../../../controller/api/names.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { imageOf } from "../../support/builders/qemu-images.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { LOCAL_PATH } from "../setup/storage.ts";
import { clusterHonoringConsumers } from "./controller.ts";
import { withHistory, type History } from "./history.ts";
import type { Imports } from "./imports.ts";
import {
  COMPLETE,
  environmentOf,
  assertSucceededStatus,
  assertControlledBy,
  assertRestricted,
  LABELS_OF_CLAIM,
  LABELS_OF_WORKER,
  NO_MESH,
  ownAnnotations,
  OWN_LABELS,
  USUAL_ENVIRONMENT,
  volumesOf,
} from "./known-objects.ts";
import { withServedImages } from "./served-images.ts";

const skip = requireRunningCluster() || requireTools("nginx", "qemu-img");
/** Asked for here, so that there is a pod to look at. */
const KEPT = { [ANNOTATIONS.podRetain]: "true" };
/** It starts like a squashfs, so that it gets no note. */
const DISK = baseDisk(4 * 1024 * 1024).fill("hsqs", 0, 4);
const PRIORITY = "system-cluster-critical";
/** The user's `app` label wins on the target PVC, but not on the worker, which is selected by it. */
const LABELS_OF_USER = { app: "mine", "kubevirt.io/created-by": "machine" };

interface Given {
  readonly imports: Imports;
  readonly history: History;
  readonly http: HttpSource;
  readonly annotations: StringMap;
  readonly dataVolume: DataVolume;
}

describe("a succeeded import", { skip }, () => {
  const cluster = clusterHonoringConsumers();

  it("in place has CDI's fields on the DataVolume, PVC and pod", async () => {
    await withServedImages(cluster, async ({ imports, urlOf, write }) => {
      write("disk.qcow2", imageOf(baseDisk(), "qcow2", ["-c"]));
      const url = urlOf("disk.qcow2");
      const annotations = { [ANNOTATIONS.immediateBind]: "", ...KEPT };
      await imports.start("dv1", { http: { url } }, { storageClass: LOCAL_PATH, size: "10Gi", annotations });
      const dataVolume = await imports.untilSucceeded("dv1");
      const { uid = "" } = dataVolume.metadata;
      assert.deepEqual(dataVolume.metadata.annotations, { ...annotations, [ANNOTATIONS.usePopulator]: "false" });
      assertSucceededStatus(dataVolume);

      const claim = await imports.claim("dv1");
      assertControlledBy(claim, dataVolume);
      assert.equal(claim.spec.resources?.requests?.["storage"], "11381663335");
      assert.equal(claim.spec.volumeMode, "Filesystem");
      assert.deepEqual(claim.metadata.labels, LABELS_OF_CLAIM);
      assert.deepEqual(ownAnnotations(claim), {
        ...annotations,
        ...COMPLETE,
        [ANNOTATIONS.createdForDataVolume]: uid,
        [ANNOTATIONS.sizedFor]: String(10 * 2 ** 30),
        [ANNOTATIONS.originalRequestedSize]: String(10 * 2 ** 30),
        [ANNOTATIONS.addedOverhead]: "644245095",
        [ANNOTATIONS.contentType]: "kubevirt",
        [ANNOTATIONS.importEndpoint]: url,
        [ANNOTATIONS.importPodName]: "importer-dv1",
        [ANNOTATIONS.importRequiresScratch]: "false",
        [ANNOTATIONS.importSource]: "http",
        [ANNOTATIONS.preallocationRequested]: "false",
        [ANNOTATIONS.usePopulator]: "false",
      });

      const pod = await cluster.api.get<Pod>(`/api/v1/namespaces/${imports.namespace}/pods/importer-dv1`);
      assertControlledBy(pod, claim);
      assert.deepEqual(pod.metadata.labels, { ...LABELS_OF_CLAIM, ...LABELS_OF_WORKER });
      assert.deepEqual(withoutHashes(pod), { ...NO_MESH, [ANNOTATIONS.podCreatedByController]: "yes" });
      assertRestricted(pod);
      assert.deepEqual(volumesOf(pod), {
        "cdi-data-vol at /data": { persistentVolumeClaim: { claimName: "dv1" } },
      });
      assert.deepEqual(environmentOf(pod), {
        ...USUAL_ENVIRONMENT,
        IMPORTER_ENDPOINT: url,
        IMPORTER_IMAGE_SIZE: "11381663335",
        OWNER_UID: uid,
        FILESYSTEM_OVERHEAD: "0.06",
      });
    });
  });

  it("through a prime PVC has CDI's fields on every object, and removes the temporary ones", async () => {
    await withPrime(async ({ imports, history, http, annotations, dataVolume }) => {
      const { uid = "" } = dataVolume.metadata;
      assert.deepEqual(dataVolume.metadata.annotations, { ...annotations, [ANNOTATIONS.usePopulator]: "true" });
      assertSucceededStatus(dataVolume);
      const first = history.states("datavolumes", "dv1").find(({ status }) => status?.claimName !== undefined);
      assert.equal(first?.status?.claimName, "dv1", "KubeVirt looks for it from the first status on");

      const target = await imports.claim("dv1");
      assertControlledBy(target, dataVolume);
      const source = await history.untilMade("volumeimportsources", importSourceName(uid));
      assertControlledBy(source, dataVolume);
      assert.deepEqual(source.spec, { source: { http }, contentType: "kubevirt", preallocation: true });
      assert.deepEqual(target.spec.dataSourceRef, {
        apiGroup: GROUP,
        kind: VOLUME_IMPORT_SOURCE,
        name: source.metadata.name,
      });
      const targetLabels = { ...LABELS_OF_CLAIM, ...LABELS_OF_USER };
      assert.deepEqual(target.metadata.labels, targetLabels);
      const ofPod = {
        ...annotations,
        [ANNOTATIONS.podPriorityClass]: PRIORITY,
        [ANNOTATIONS.podServiceAccount]: "reader",
      };
      const shared = { [ANNOTATIONS.contentType]: "kubevirt", [ANNOTATIONS.preallocationRequested]: "true" };
      const prime = await history.untilMade("persistentvolumeclaims", primeName(target.metadata.uid ?? ""));
      assert.deepEqual(ownAnnotations(target), {
        ...ofPod,
        ...shared,
        ...COMPLETE,
        [ANNOTATIONS.createdForDataVolume]: uid,
        [ANNOTATIONS.sizedFor]: String(32 * 2 ** 20),
        [ANNOTATIONS.originalRequestedSize]: String(32 * 2 ** 20),
        [ANNOTATIONS.addedOverhead]: String(Number(target.spec.resources.requests.storage) - 32 * 2 ** 20),
        [ANNOTATIONS.preallocation]: "true",
        [ANNOTATIONS.populatorProgress]: "100.0%",
        [ANNOTATIONS.prime]: prime.metadata.name,
        [ANNOTATIONS.usePopulator]: "true",
      });

      assertControlledBy(prime, target);
      assert.deepEqual(prime.metadata.labels, {
        ...OWN_LABELS,
        "velero.io/exclude-from-backup": "true",
        "decant.dev/temporary": "true",
      });
      assert.deepEqual(prime.metadata.annotations, {
        ...ofPod,
        ...shared,
        ...NO_MESH,
        [ANNOTATIONS.immediateBind]: "",
        [ANNOTATIONS.populatorKind]: VOLUME_IMPORT_SOURCE,
        [ANNOTATIONS.importSource]: "http",
        [ANNOTATIONS.importEndpoint]: http.url,
        [ANNOTATIONS.importSecret]: "login",
        [ANNOTATIONS.importCertConfigMap]: "authority",
        [ANNOTATIONS.importChecksum]: http.checksum,
        [`${ANNOTATIONS.importExtraHeaders}0`]: "X-Plain: plain",
        [`${ANNOTATIONS.importSecretExtraHeaders}0`]: "headers",
      });
      const { dataSourceRef: _, dataSource: __, volumeName: ___, ...wishes } = target.spec;
      assert.deepEqual(prime.spec, wishes);

      const worker = await history.untilMade("pods", `importer-${prime.metadata.name}`);
      assertControlledBy(worker, prime);
      assert.deepEqual(worker.metadata.labels, { ...targetLabels, ...OWN_LABELS, ...LABELS_OF_WORKER });
      assert.deepEqual(withoutHashes(worker), {
        ...ofPod,
        ...NO_MESH,
        [ANNOTATIONS.podCreatedByController]: "yes",
      });
      const { spec: made } = worker;
      assert.deepEqual(
        [made.priorityClassName, made.serviceAccountName, made.nodeName, made.nodeSelector, made.imagePullSecrets],
        [PRIORITY, "reader", undefined, undefined, undefined],
      );
      assert.deepEqual(volumesOf(worker), {
        "cdi-data-vol at /data": { persistentVolumeClaim: { claimName: prime.metadata.name } },
        "cdi-cert-vol at /certs": { configMap: { name: "authority", defaultMode: 420 } },
        "cdi-secret-vol at /secret": { secret: { secretName: "login", defaultMode: 420 } },
        "cdi-secret-extra-headers-vol-0 at /extraheaders/0": {
          secret: { secretName: "headers", defaultMode: 420 },
        },
      });
      assertRestricted(worker);
      assert.deepEqual(environmentOf(worker), {
        ...USUAL_ENVIRONMENT,
        IMPORTER_ENDPOINT: http.url,
        IMPORTER_IMAGE_SIZE: target.spec.resources?.requests?.["storage"],
        OWNER_UID: target.metadata.uid,
        FILESYSTEM_OVERHEAD: "0.06",
        PREALLOCATION: "true",
        IMPORTER_CHECKSUM: http.checksum,
        IMPORTER_CERT_DIR: "/certs",
        IMPORTER_EXTRA_HEADER_0: "X-Plain: plain",
        DECANT_SECRET_DIR: "/secret",
      });

      await imports.untilGone("pods", worker.metadata.name);
      await imports.untilGone("persistentvolumeclaims", prime.metadata.name);
      await imports.untilGone("volumeimportsources", source.metadata.name);
    });
  });

  /** Runs `use` after an import that sets every option that reaches the worker. */
  async function withPrime(use: (given: Given) => Promise<void>): Promise<void> {
    await withServedImages(cluster, async ({ imports, urlOf, write }) => {
      write("disk", DISK);
      await createMounted(imports);
      const http = {
        url: urlOf("disk"),
        secretRef: "login",
        certConfigMap: "authority",
        checksum: `sha256:${createHash("sha256").update(DISK).digest("hex")}`,
        extraHeaders: ["X-Plain: plain"],
        secretExtraHeaders: ["headers"],
      };
      const annotations = { "k8s.v1.cni.cncf.io/networks": "none" };
      const spec = { priorityClassName: PRIORITY, serviceAccountName: "reader", preallocation: true };
      await withHistory(cluster, imports.namespace, async (history) => {
        await imports.start("dv1", { http }, { annotations, labels: LABELS_OF_USER, spec });
        const dataVolume = await imports.untilSucceeded("dv1");
        await use({ imports, history, http, annotations, dataVolume });
      });
    });
  }
});

async function createMounted(imports: Imports): Promise<void> {
  await imports.create("serviceaccounts", { metadata: { name: "reader" } });
  await imports.create("configmaps", { metadata: { name: "authority" }, data: {} });
  await imports.create("secrets", { metadata: { name: "headers" }, stringData: { token: "X-Token: token" } });
  const stringData = { accessKeyId: "me", secretKey: "mine" };
  await imports.create("secrets", { metadata: { name: "login" }, stringData });
}

function withoutHashes({ metadata }: Pod): object {
  const { [ANNOTATIONS.requestHash]: request, [ANNOTATIONS.settingsHash]: settings, ...others } = metadata.annotations;
  for (const hash of [request, settings]) assert.match(hash, /^[0-9a-f]{16}$/);
  return others;
}
