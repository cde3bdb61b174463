import assert from "node:assert/strict";
import { it } from "node:test";
import { snapshotFormat } from "../../../importer/unwrap/snapshot-names.ts";

it("snapshotFormat tells libvirt's snapshots from clones with dots in their names", () => {
  for (const [disk, other, isSnapshot] of [
    ["ubuntu-24.04-server.img", "ubuntu-24.04-server.1700000000", true],
    ["vm1.qcow2", "vm1.before-2.0", true],
    ["vm1.1700000000", "vm1.1700000099", true],
    ["vm1", "vm1.2026-01-01", true],
    ["ubuntu-24.04-base", "ubuntu-24.04-base.overlay", true],
    ["ubuntu-24.04-server.img", "ubuntu-24.04-web.qcow2", false],
    ["ubuntu-24.04-base", "ubuntu-24.04-web", false],
    ["rocky-9.img", "rocky-9.4-web.qcow2", false],
    ["corp.template.qcow2", "corp.web.qcow2", false],
  ] as const)
    assert.equal(snapshotFormat(other, disk) !== undefined, isSnapshot, other);
});
