import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import fs from "node:fs";
import { describe, it } from "node:test";
import { convert } from "../../../../importer/index.ts";
import { dataRanges } from "../../../../importer/io/data-ranges.ts";
import { openLocalAccess } from "../../../../importer/io/random-access.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireTools } from "../../../support/tools.ts";

const GROW = "qemu-io -c 'write -P 2 40M 4k' image";

/** Converts `image`, runs a script once it is open, and has qemu-img compare the disk with the final image. */
function convertWhile(context, create: string, meanwhile: string, options = {}) {
  return withTemporaryFolder(async (cwd) => {
    execSync(create, { cwd });
    const listener = (text) => text.startsWith("reading ") && execSync(meanwhile, { cwd });
    subscribe("decant", listener);
    context.after(() => unsubscribe("decant", listener));
    // Other formats than qcow2 need a sign of a writer.
    const onProgress = ({ phase }) =>
      phase === "Info" && !create.includes("qcow2") && fs.utimesSync(`${cwd}/image`, 1, 1);
    const { warnings } = await convert(`${cwd}/image`, `${cwd}/disk`, { forceShare: true, onProgress, ...options });
    execSync("qemu-img compare -F raw image disk", { cwd });
    return warnings[0]?.code;
  });
}

const image = (kind: string) => `qemu-img create -f ${kind} image 64M && qemu-io -c 'write 0 1M' image`;

describe("forceShare", { skip: requireTools("qemu-img", "qemu-io") }, () => {
  const base = "truncate -s 64M base; qemu-io -f raw -c 'write 40M 1M' base";
  for (const [name, create, options, grow = GROW] of [
    ...["qcow2", "qcow2 -o extended_l2=on", "vmdk", "vdi", "vpc", "vhdx", "parallels"].map((kind) => [
      kind,
      image(kind),
    ]),
    ["overlay", `${base}; ${image("qcow2 -b base -F raw")}`, { follow: true, directSource: true }],
    ["qcow2 that ends inside a sector", image("qcow2"), {}, "qemu-io -c 'write -c 40M 64k' image"],
  ] as [string, string, object?, string?][]) {
    it(`reads a growing ${name}, with a warning`, async (context) => {
      assert.equal(await convertWhile(context, create, grow, options), "SOURCE_IN_USE");
    });
  }

  for (const kind of ["qcow2", "vmdk", "vdi", "vpc"]) {
    it(`still refuses a truncated ${kind}`, async (context) => {
      await assert.rejects(convertWhile(context, `${image(kind)}; truncate -s 640K image`, "true"), {
        code: kind === "qcow2" ? "FORMAT_CORRUPT" : "SOURCE_CHANGED",
      });
    });
  }

  it("does not call an image corrupt that changed while it was read", async (context) => {
    await assert.rejects(convertWhile(context, image("qcow2"), "truncate -s 640K image"), { code: "SOURCE_CHANGED" });
  });
});

it("does not remember the holes of a growing file", (context) =>
  withTemporaryFolder((folder) => {
    const fd = fs.openSync(`${folder}/image`, "w+");
    context.after(() => fs.closeSync(fd));
    const holes = dataRanges(openLocalAccess({ fd, name: "image", size: 2 ** 40, grows: true }));
    for (const offset of [2 ** 24, 0]) {
      fs.writeSync(fd, "x", offset);
      const [part] = holes.split({ kind: "data", offset, length: 1, stored: { encoding: "plain", offset, length: 1 } });
      assert.equal(part.kind, "data");
    }
  }));
