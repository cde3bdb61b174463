import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { childText, parseXml } from "../../../../formats/archives/xml.ts";
import { deviceOf } from "../../../../importer/sources/vsphere/export-lease.ts";
import { child } from "../../../../importer/sources/vsphere/soap.ts";

const [LSI_0, PV_0, PV_1, PV_2] = [
  "VirtualLsiLogicController0:0",
  "ParaVirtualSCSIController0:0",
  "ParaVirtualSCSIController1:0",
  "ParaVirtualSCSIController2:0",
] as const;

describe("deviceOf", () => {
  it("matches controller type, bus and unit, and ignores what is no disk", () => {
    assert.equal(keyOf(PV_1, [LSI_0, PV_1], [LSI_0, PV_1]), `/vm-7/${PV_1}`);
  });

  it("takes the only disk of a VM whatever its key", () => {
    assert.equal(keyOf(LSI_0, [LSI_0], ["disk:0"]), "/vm-7/disk:0");
  });

  for (const [what, slots, exported] of [
    ["numbers the controllers in another way", [LSI_0, PV_1, PV_2], [LSI_0, PV_0, PV_1]],
    ["repeats a key", [LSI_0, PV_1], [PV_1, PV_1]],
    ["has only the other disk", [LSI_0, PV_1], [LSI_0]],
  ] as const) {
    it(`refuses a lease that ${what}`, () => {
      assert.throws(() => keyOf(PV_1, slots, exported), { code: "SOURCE_NOT_FOUND" });
    });
  }
});

function keyOf(slot: string, slots: readonly string[], exported: readonly string[]): string | undefined {
  const devices = exported.map((key) => `<deviceUrl><key>/vm-7/${key}</key><disk>true</disk></deviceUrl>`);
  const xml = `<info><deviceUrl><key>/vm-7/nvram</key><disk>false</disk></deviceUrl>${devices.join("")}</info>`;
  const info = child(parseXml(Buffer.from(xml)), "info") ?? assert.fail();
  return childText(deviceOf(info, slot, slots), "key");
}
