import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { errorText } from "../../../../importer/contract/outcome.ts";
import { SourceError, UsageError } from "../../../../importer/errors.ts";
import { openVddk } from "../../../../importer/sources/vddk/vddk.ts";
import type { VddkOptions } from "../../../../importer/sources/vddk/vddk.ts";
import { baseDisk } from "../../../support/builders/base-disk.ts";
import { sourceFacts } from "../../../support/drivers/source-facts.ts";
import { withNbdServer } from "../../../support/servers/nbd-server.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireTools } from "../../../support/tools.ts";

const OPTIONS: VddkOptions = {
  uuid: "42161d28-2b0c-4a4c-9f52-5c0b0c2b7c11",
  backingFile: "[datastore] vm/disk.vmdk",
  checkpoint: { current: undefined, previous: undefined },
  socket: undefined,
  stallMs: 2000,
  signal: new AbortController().signal,
  arch: "x64",
  searchPath: "/nowhere",
};

async function refused(changes: Partial<VddkOptions>, words: RegExp): Promise<void> {
  await assert.rejects(openVddk({ ...OPTIONS, ...changes }), (error) => {
    assert.ok(error instanceof UsageError, String(error));
    assert.match(errorText(error), words);
    return true;
  });
}

describe("source: vddk", () => {
  it("rejects missing requirements, arm64 and a missing UUID or backing file", async () => {
    const words =
      /^missing requirements for a VMware disk: nbdkit, the VDDK library in \/opt\/vmware-vix-disklib-distrib, the socket of an nbdkit .* DECANT_NBDKIT_SOCKET to the socket's path\.$/;
    await refused({}, words);
    await refused({ arch: "arm64" }, /^the arm64 architecture does not support VDDK\. .*amd64 only/);
    await refused({ uuid: "" }, /requires both the VM's UUID and the backing file$/);
    await refused({ backingFile: "" }, /requires both the VM's UUID and the backing file$/);
  });

  it("rejects checkpoints as unsupported", async () => {
    await refused(
      { checkpoint: { current: undefined, previous: "52 de" } },
      /^previous checkpoint set without current$/,
    );
    const current = { current: "snapshot-7", previous: undefined };
    await refused(
      { socket: "/nowhere", checkpoint: current },
      /^checkpoints \(warm migration\) are not supported for VMware disks/,
    );
  });

  it("reads the disk that an nbdkit serves", { skip: requireTools("nbdkit") }, async () => {
    await withTemporaryFolder(async (folder) => {
      const disk = baseDisk(3_000_320);
      const file = path.join(folder, "disk.raw");
      fs.writeFileSync(file, disk);
      await withNbdServer(folder, ["nbdkit", "file", file], async (socket) => {
        const facts = await sourceFacts(await openVddk({ ...OPTIONS, arch: "arm64", socket }));
        assert.deepEqual(
          [facts.name, facts.size, facts.streamed],
          ["VMware disk [datastore] vm/disk.vmdk", disk.length, createHash("sha256").update(disk).digest("hex")],
        );
      });
    });
  });

  it("fails with SOURCE_UNAVAILABLE if nothing listens on the socket", async () => {
    await assert.rejects(openVddk({ ...OPTIONS, socket: "/nowhere/nbd.sock" }), (error) => {
      assert.ok(error instanceof SourceError && error.code === "SOURCE_UNAVAILABLE", String(error));
      return true;
    });
  });
});
