/**
 * Bounds the worker's peak RSS during a delta of many separate areas, which arrive over TLS.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { it } from "node:test";
import { peakOf } from "../../cmd/bench/measure.ts";
import { checkpoints, Stages } from "../support/drivers/stages.ts";
import { workerPlace } from "../support/process/worker.ts";
import { on } from "../support/servers/vsphere-faults.ts";
import { DATASTORE, withVsphere } from "../support/servers/vsphere.ts";
import * as vmware from "../support/servers/warm-vmware.ts";
import type { Program } from "../support/servers/go-programs.ts";
import { memoryFolder, withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

/** The base for an image with very many extents. */
const MEMORY_BOUND = 210e6;
const AREA_LENGTH = 4096;
const STRIDE = 2 * AREA_LENGTH;
const AREAS_PER_ANSWER = 2000;
const FILE = "vm/disk.vmdk";

/** Every other block has changed. The simulator would take too long to list them. */
function answerAt(offset: number): string {
  const areas = Array.from({ length: AREAS_PER_ANSWER }, (_, index) => {
    return `<changedArea><start>${offset + index * STRIDE}</start><length>${AREA_LENGTH}</length></changedArea>`;
  });
  const page = `<startOffset>${offset}</startOffset><length>${AREAS_PER_ANSWER * STRIDE}</length>${areas.join("")}`;
  return `<Envelope><Body><QueryChangedDiskAreasResponse><returnval>${page}</returnval></QueryChangedDiskAreasResponse></Body></Envelope>`;
}

/** @param count a multiple of 2000 */
export function describeManyAreas(count: number, simulator: Program): void {
  const size = count * STRIDE;
  const skip = simulator.skip || requireTools("nbdkit", "openssl");
  const vms = [{ name: "vm", uuid: vmware.VM_UUID, running: true, disks: [{ file: FILE, content: size }] }];
  it(`a delta of ${count} areas stays within the memory bound`, { skip }, (t) =>
    withTemporaryFolder(
      (folder) =>
        withVsphere(simulator.path, { kind: "vCenter", vms }, async (vsphere) => {
          const { server, client } = vmware.makeNbdCertificates(folder);
          const stages = new Stages(workerPlace(folder), size, "decant");
          // Some areas of the export start with their own offset. All else is zeros.
          using files = new DisposableStack();
          const [source = 0, volume = 0] = [path.join(folder, "source"), stages.disk].map((file) => {
            const fd = files.adopt(fs.openSync(file, "w+"), fs.closeSync);
            fs.ftruncateSync(fd, size);
            return fd;
          });
          const marked = Array.from({ length: 1000 }, (_, index) => ((index + 1) * (count / 1000) - 1) * STRIDE);
          for (const offset of marked) fs.writeSync(source, `${offset};`, offset);
          const disks = [{ file: FILE, capacity: size, changeId: vmware.changeIdOf(0, 2) }];
          const id = await vmware.takeSnapshot(vsphere, folder, "second", disks);
          on(vsphere, "QueryChangedDiskAreas", Infinity, ({ body, response }) =>
            Promise.resolve(response.end(answerAt(Number(/<startOffset>(\d+)/.exec(body)?.[1])))),
          );
          await vmware.withNbdkit(server, ["file", path.join(folder, "source")], async (port) => {
            const env = {
              ...vmware.vddkEnvironment(vsphere, `[${DATASTORE}] ${FILE}`),
              ...checkpoints(id, vmware.changeIdOf(0, 1)),
              IMPORTER_VDDK_NBD_CONNECTION: `nbds://127.0.0.1:${port}`,
              DECANT_NBD_CERT_DIR: client,
            };
            const { child, ended } = stages.start(env, { maxMs: 900_000 });
            let peak = 0;
            const poll = () => (peak = Math.max(peak, peakOf(fs.readFileSync(`/proc/${child.pid}/status`, "latin1"))));
            const timer = setInterval(poll, 10);
            child.once("exit", () => clearInterval(timer));
            const { log } = await ended;
            assert.match(log, RegExp(`"bytesRead":${count * AREA_LENGTH},.*"disk written"`));
            t.diagnostic(`peak: ${peak} bytes`);
            assert.ok(peak > 0 && peak <= MEMORY_BOUND, `${peak} bytes resident`);
          });
          for (const offset of marked) {
            const bytes = Buffer.alloc(`${offset};`.length);
            fs.readSync(volume, bytes, { position: offset });
            assert.equal(bytes.toString(), `${offset};`);
          }
        }),
      memoryFolder(size),
    ),
  );
}
