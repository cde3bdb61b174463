import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { errorText } from "../../../../importer/contract/outcome.ts";
import { SourceError, UsageError } from "../../../../importer/errors.ts";
import { defaultHttpOptions } from "../../../../importer/http/http-options.ts";
import { openVddk, type VddkOptions } from "../../../../importer/sources/vsphere/vddk.ts";
import { baseDisk } from "../../../support/builders/base-disk.ts";
import { sourceFacts } from "../../../support/drivers/source-facts.ts";
import { withNbdServer } from "../../../support/servers/nbd-server.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireTools } from "../../../support/tools.ts";

const OPTIONS: VddkOptions = {
  uuid: "42161d28-2b0c-4a4c-9f52-5c0b0c2b7c11",
  backingFile: "[datastore] vm/disk.vmdk",
  checkpoint: { current: undefined, final: undefined },
  socket: undefined,
  endpoint: "https://vcenter.invalid",
  http: { ...defaultHttpOptions, stallMs: 2000 },
  signal: new AbortController().signal,
};

async function refused(changes: Partial<VddkOptions>, words: RegExp): Promise<void> {
  await assert.rejects(openVddk({ ...OPTIONS, ...changes }), (error) => {
    assert.ok(error instanceof UsageError, String(error));
    assert.match(errorText(error), words);
    return true;
  });
}

describe("source: vddk", () => {
  it("rejects a request without UUID, backing file, https or credentials", async () => {
    await refused({ uuid: "" }, /requires both the VM's UUID and the backing file$/);
    await refused({ backingFile: "" }, /requires both the VM's UUID and the backing file$/);
    await refused({ endpoint: "http://vcenter.invalid/sdk" }, /must begin with https:\/\/$/);
    await refused({}, /^no user name and password for vcenter\.invalid\. Put them in the Secret/);
  });

  it("needs a copy appliance for every checkpoint but a single final one, which an nbdkit cannot serve", async () => {
    const single = { current: "snapshot-7", final: "true" };
    await refused({ checkpoint: { ...single, final: "false" } }, /^a multi-stage import .* copy appliance/);
    await refused(
      { socket: "/nowhere", checkpoint: single },
      /^checkpoints are not supported with DECANT_NBDKIT_SOCKET/,
    );
  });

  it("reads the disk that an nbdkit serves", { skip: requireTools("nbdkit") }, async () => {
    await withTemporaryFolder(async (folder) => {
      const disk = baseDisk(3_000_320);
      const file = path.join(folder, "disk.raw");
      fs.writeFileSync(file, disk);
      await withNbdServer(folder, ["nbdkit", "file", file], async (socket) => {
        const facts = await sourceFacts(await openVddk({ ...OPTIONS, socket }));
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
