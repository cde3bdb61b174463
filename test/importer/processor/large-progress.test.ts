import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { JobDecoder } from "../../../importer/engine/jobs/job-decoder.ts";
import { convert } from "../../../importer/index.ts";
import { buildOva } from "../../support/builders/ova.ts";
import { withNbdServer } from "../../support/servers/nbd-server.ts";
import { writeInline } from "../../support/system/inline-writes.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

/** Takes a progress report before each job, and checks that of the middle job. */
async function assertHalfway(context, source: string, options = {}) {
  context.mock.timers.enable({ apis: ["setInterval"] });
  writeInline(context);
  const run = Reflect.get(JobDecoder.prototype, "decode");
  context.mock.method(JobDecoder.prototype, "decode", function (...args) {
    context.mock.timers.tick(100);
    return run.apply(this, args);
  });
  const shares = [];
  await convert(source, "null:", {
    ...options,
    threads: 1,
    onProgress: ({ done, total }) => shares.push(done / total),
  });
  const middle = shares[shares.length >> 1];
  assert.ok(middle > 0.35 && middle < 0.65, `${middle} at the middle`);
}

const SPARSE = "yes | head -c 40M > disk; truncate -s 3G disk";

describe("the progress at the middle of the work", { skip: requireTools("qemu-img", "qemu-io", "nbdkit") }, () => {
  it("leaves out the holes behind several batches of extents", (context) =>
    withTemporaryFolder(async (cwd) => {
      execSync("qemu-img create -f qcow2 -o cluster_size=512 image 4G", { cwd });
      // Appends L2 tables of 64 clusters each, in reverse order so that each cluster is an extent. QEMU would take a minute.
      const image = Buffer.concat([fs.readFileSync(`${cwd}/image`), Buffer.alloc(80 * MIB, 1)]);
      for (let table = 0, at = 2 * MIB; table < 2400; table++, at += 65 * 512) {
        image.writeBigUInt64BE(BigInt(at), Number(image.readBigUInt64BE(40)) + 8 * table);
        for (let entry = 0; entry < 64; entry++)
          image.writeBigUInt64BE(BigInt(at + (64 - entry) * 512), at + 8 * entry);
      }
      fs.writeFileSync(`${cwd}/image`, image);
      await assertHalfway(context, `${cwd}/image`);
    }));

  it("leaves out the holes of an NBD export", (context) =>
    withTemporaryFolder(async (cwd) => {
      execSync(SPARSE, { cwd });
      await withNbdServer(cwd, ["nbdkit", "file", `${cwd}/disk`], (socket) =>
        assertHalfway(context, `nbd+unix:///?socket=${socket}`),
      );
    }));

  it("leaves out the holes of an overlay's base", (context) =>
    withTemporaryFolder(async (cwd) => {
      execSync(`${SPARSE}; qemu-img create -f qcow2 -b disk -F raw top; qemu-io -t unsafe -c 'write 0 40M' top`, {
        cwd,
      });
      await assertHalfway(context, `${cwd}/disk`, { overlays: [`${cwd}/top`] });
    }));

  it("leaves out the other disks of an OVA", (context) =>
    withTemporaryFolder(async (cwd) => {
      const disks = ["a.img", "b.img"].map((name) => ({ name, content: Buffer.alloc(24 * MIB, 1) }));
      fs.writeFileSync(`${cwd}/vm.ova`, buildOva({ disks, manifest: "sha1" }));
      await assertHalfway(context, `${cwd}/vm.ova`, { member: "b.img" });
    }));
});
