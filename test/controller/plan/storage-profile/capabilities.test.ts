/**
 * The whole capability table, one line per key. A changed line gives PVCs other access modes than CDI gives them.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { capabilitiesOf, capabilityKeys } from "../../../../controller/plan/storage-profile/capabilities.ts";
import { golden } from "../../../support/golden.ts";

const SHORT: Readonly<Record<string, string>> = {
  ReadWriteMany: "RWX",
  ReadWriteOnce: "RWO",
  ReadOnlyMany: "ROX",
  Block: "Block",
  Filesystem: "FS",
};

function lineOf(key: string): string {
  const found = capabilitiesOf(key);
  const sets = (found?.sets ?? []).map(({ accessModes = [], volumeMode = "" }) => {
    return `${accessModes.map((mode) => SHORT[mode]).join(",")}/${SHORT[volumeMode]}`;
  });
  const columns = [
    sets.join(" "),
    found?.cloneStrategy,
    found?.cronFormat,
    found?.minimumSize,
    found?.readWriteOnceForCron === true ? "yes" : "",
  ];
  return [key, ...columns.map((column) => column || "-")].join(" | ");
}

describe("capabilitiesOf", () => {
  it("matches the golden table", () => {
    const table = (): string => `${capabilityKeys().map(lineOf).sort().join("\n")}\n`;
    assert.equal(table(), golden("storage-capabilities.txt", table));
  });

  it("returns undefined for an unknown provisioner", () => {
    assert.equal(capabilitiesOf("example.org/unknown"), undefined);
    assert.equal(capabilitiesOf("toString"), undefined);
  });
});
