/**
 * Terminal errors: a checksum mismatch, a PVC that is too small, an unsupported or damaged image. There is one attempt,
 * with a condition and an event. A new value of decant.dev/retry starts another.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createHash } from "node:crypto";
import { partitionedDisk } from "../../inputs/input-builder.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { sampleBytes } from "../../support/builders/sample-images.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { CSI_IMMEDIATE } from "../setup/storage.ts";
import { clusterWithController } from "./controller.ts";
import { conditionOf, type Imports } from "./imports.ts";
import { withServedImages, type ServedImages } from "./served-images.ts";

const skip = requireRunningCluster() || requireTools("nginx");
const MIB = 1024 * 1024;
/** A restart by the kubelet, or a new worker, would have come by then. */
const NO_TRY_WITHIN_MS = 15_000;

describe("an import with a terminal error", { skip, concurrency: true }, () => {
  const cluster = clusterWithController();

  it("ends in Failed for a checksum mismatch, and restarts only with the retry annotation", async () => {
    const disk = baseDisk(4 * MIB);
    await withServedImages(cluster, async ({ imports, urlOf, write, gets }) => {
      write("disk", baseDisk(4 * MIB, 8));
      const checksum = `sha256:${createHash("sha256").update(disk).digest("hex")}`;
      await imports.start("disk", { http: { url: urlOf("disk"), checksum } });
      await imports.untilStopped(
        "disk",
        "ChecksumError",
        /checksum mismatch: expected sha256:\w{64}, calculated sha256/,
      );
      assert.equal((await imports.until("disk", ({ status }) => status?.phase === "Failed")).status?.phase, "Failed");
      await assertNotRetried(imports, "disk", () => gets("disk"));
      await imports.untilEvent("disk", "Warning ImportFailed: Failed to import into PVC disk");
      await imports.untilEvent("disk", "Warning ChecksumError: ");

      write("disk", disk);
      await assertRetrySucceeds(imports, "disk", disk);
    });
  });

  it("is not retried when the PVC is too small, and suggests a size that works", async () => {
    await withServedImages(cluster, async (served) => {
      const image = sampleBytes("qcow2/two-partitions.qcow2");
      const message =
        /^DataVolume too small to contain image: \D* size to at least (\d+Mi), .*67108864.* \[TARGET_TOO_SMALL\]$/;
      const said = await assertTerminalError(served, image, message);
      const storage = message.exec(said)?.[1] ?? "";
      const pvc = {
        storageClassName: CSI_IMMEDIATE,
        accessModes: ["ReadWriteOnce"],
        resources: { requests: { storage } },
      } as const;
      await served.imports.start(
        "as-said",
        { http: { url: served.urlOf("disk") } },
        { spec: { storage: undefined, pvc } },
      );
      await served.imports.untilSucceeded("as-said");

      const disk = baseDisk(4 * MIB);
      served.write("disk", disk);
      await assertRetrySucceeds(served.imports, "disk", disk);
    });
  });

  it("is not retried for an image with a backing file, and restarts with the retry annotation", async () => {
    await withServedImages(cluster, async (served) => {
      await assertTerminalError(
        served,
        sampleBytes("qcow2/backing-file.qcow2"),
        /backing file.*\[FORMAT_UNSUPPORTED\]$/,
      );
      const disk = baseDisk(4 * MIB);
      served.write("disk", disk);
      await assertRetrySucceeds(served.imports, "disk", disk);
    });
  });

  it("refuses half a disk, and imports it with a lasting warning once that is accepted", async () => {
    await withServedImages(cluster, async ({ imports, urlOf, write }) => {
      write("disk", partitionedDisk(4 * MIB).subarray(0, 2 * MIB));
      await imports.start("disk", { http: { url: urlOf("disk") } });
      await imports.untilStopped("disk", "Error", /decant.dev\/accept=RAW_SHORTER_THAN_LAYOUT.*\[FORMAT_INVALID\]$/);
      const annotations = { "decant.dev/accept": "RAW_SHORTER_THAN_LAYOUT" };
      await imports.patch("datavolumes", "disk", { metadata: { annotations } });
      await imports.untilSucceeded("disk");
      await imports.untilEvent("disk", "Warning DiskHasWarnings: ", /appears truncated \[RAW_SHORTER_THAN_LAYOUT\]/);
      for (const kind of ["datavolume", "pvc"])
        assert.match(
          await cluster.kubectl(["describe", "-n", imports.namespace, kind, "disk", "--show-events=false"]),
          /warnings: RAW_SHORTER_THAN_LAYOUT/,
        );
    });
  });

  it("is not retried for a truncated image, and reports FORMAT_INVALID", async () => {
    const image = sampleBytes("qcow2/zlib.qcow2");
    await withServedImages(cluster, async (served) => {
      await assertTerminalError(served, image.subarray(0, image.length / 2), /truncated.*\[FORMAT_INVALID\]$/);
    });
  });
});

/** Its phase stays ImportInProgress, which KubeVirt shows as DataVolumeError with the reason `Error`. */
async function assertTerminalError(
  { imports, urlOf, write, gets }: ServedImages,
  image: Uint8Array,
  message: RegExp,
): Promise<string> {
  write("disk", image);
  await imports.start("disk", { http: { url: urlOf("disk") } });
  const dataVolume = await imports.untilStopped("disk", "Error", message);
  assert.equal(dataVolume.status?.phase, "ImportInProgress");
  await assertNotRetried(imports, "disk", () => gets("disk"));
  await imports.untilEvent("disk", "Warning Error: ", message);
  return conditionOf(dataVolume, "Running")?.message ?? "";
}

async function assertNotRetried(imports: Imports, name: string, gets: () => number): Promise<void> {
  const before = await imports.get(name);
  const asked = gets();
  await sleep(NO_TRY_WITHIN_MS);
  assert.deepEqual((await imports.get(name)).status, before.status);
  assert.equal(before.status?.restartCount, undefined);
  assert.equal(gets(), asked, "the image was asked for again");
  assert.equal(await imports.worker(name), undefined, "there is a worker");
}

async function assertRetrySucceeds(imports: Imports, name: string, disk: Uint8Array): Promise<void> {
  await imports.patch("datavolumes", name, { metadata: { annotations: { "decant.dev/retry": "mended" } } });
  const dataVolume = await imports.untilSucceeded(name);
  assert.equal(conditionOf(dataVolume, "Running")?.reason, "Completed");
  assert.equal(conditionOf(dataVolume, "Ready")?.status, "True");
  await imports.holds(name, disk);
}
