/**
 * Real pods on block volumes without a zeroing command: loop devices on ramfs.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { assertSame } from "../../suites/target.ts";
import { guestImage } from "../../support/builders/qcow2.ts";
import { withLoopDevice, withRamfs } from "../../support/system/loop-device.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { clusterWithController } from "./controller.ts";
import { withServedImages } from "./served-images.ts";
import { withStaticVolumes } from "./static-volumes.ts";

const SIZE = 64 * MIB;
const DECLARATION = "decant.dev/unwritten-is-zero";
const skip = requireRunningCluster() || requireTools("nginx", "qemu-img", "qemu-io");

const bytesWritten = (device) =>
  512 * fs.readFileSync(`/sys/block/${path.basename(device)}/stat`, "latin1").match(/\d+/g)[6];

describe("a qcow2 on a block volume", { skip, concurrency: true }, () => {
  const cluster = clusterWithController();

  const importTo = (device, isDeclared) =>
    withStaticVolumes(cluster, ({ storageClass, add }) =>
      withServedImages(cluster, async ({ imports, urlOf, write }) => {
        if (isDeclared) await cluster.kubectl(["annotate", "storageclass", storageClass, `${DECLARATION}=true`]);
        write("disk", guestImage("64M", "cluster_size=65536", ["write -P 7 9M 1M"]));
        await add(imports.namespace, "disk", device);
        const options = { storageClass, size: "64Mi", volumeMode: "Block", annotations: { [DECLARATION]: "true" } };
        await imports.start("disk", { http: { url: urlOf("disk") } }, options);
        await imports.untilSucceeded("disk");
        if (!isDeclared) await imports.untilEvent("disk", "Normal ZerosWritten", /unwritten-is-zero=true/);
      }),
    );

  for (const isDeclared of [true, false]) {
    it(isDeclared ? "stays thin on a declared class" : "is written whole if only the tenant declares it", () =>
      withRamfs((folder) =>
        withLoopDevice({ size: SIZE, fill: "zeros", folder }, async (device, backing) => {
          const before = bytesWritten(device);
          await importTo(device, isDeclared);
          const written = bytesWritten(device) - before;
          assert.ok(isDeclared ? written < 5 * MIB : written >= SIZE, `${written} bytes written`);
          assertSame(fs.readFileSync(backing), Buffer.alloc(SIZE).fill(7, 9 * MIB, 10 * MIB));
        }),
      ),
    );
  }
});
