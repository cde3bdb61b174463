/**
 * Access modes and volume mode from the spec and the StorageProfile's claimPropertySets.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClaimPropertySet, ContentType } from "../../../../../controller/api/cdi.ts";
import type { AccessMode, VolumeMode } from "../../../../../controller/api/kube.ts";
import { chooseProperties, forContent } from "../../../../../controller/plan/data-volume/target/claim-properties.ts";

const SETS: readonly ClaimPropertySet[] = [
  { accessModes: ["ReadWriteMany"], volumeMode: "Block" },
  { accessModes: ["ReadWriteOnce"], volumeMode: "Block" },
  { accessModes: ["ReadWriteOnce"], volumeMode: "Filesystem" },
];
const BLOCK_ONLY = SETS.slice(0, 2);

type Row = [
  name: string,
  modes: AccessMode[],
  mode: VolumeMode | undefined,
  type: ContentType,
  sets: readonly ClaimPropertySet[] | undefined,
  wanted: readonly [AccessMode, VolumeMode | undefined] | RegExp,
];

const ROWS: readonly Row[] = [
  [
    "takes the first property set when the spec gives neither mode",
    [],
    undefined,
    "kubevirt",
    SETS,
    ["ReadWriteMany", "Block"],
  ],
  [
    "refuses a spec without modes when the profile has no property sets",
    [],
    undefined,
    "kubevirt",
    [],
    /no accessMode specified in StorageProfile fast/,
  ],
  [
    "refuses a spec without modes when the property set has no access modes",
    [],
    undefined,
    "kubevirt",
    [{ volumeMode: "Block" }],
    /no accessMode specified/,
  ],
  [
    "refuses a spec without modes when there is no StorageProfile",
    [],
    undefined,
    "kubevirt",
    undefined,
    /no StorageProfile for storage class fast yet/,
  ],
  [
    "takes the first property set with the given volume mode",
    [],
    "Filesystem",
    "kubevirt",
    SETS,
    ["ReadWriteOnce", "Filesystem"],
  ],
  [
    "refuses a volume mode that no property set has",
    [],
    "Filesystem",
    "kubevirt",
    BLOCK_ONLY,
    /fast with volumeMode Filesystem/,
  ],
  [
    "takes the first property set with the given access mode",
    ["ReadWriteOnce"],
    undefined,
    "kubevirt",
    SETS,
    ["ReadWriteOnce", "Block"],
  ],
  [
    "leaves the volume mode unset for an access mode that no property set has",
    ["ReadOnlyMany"],
    undefined,
    "kubevirt",
    SETS,
    ["ReadOnlyMany", undefined],
  ],
  [
    "leaves the volume mode unset when the profile has no property sets",
    ["ReadWriteOnce"],
    undefined,
    "kubevirt",
    [],
    ["ReadWriteOnce", undefined],
  ],
  [
    "refuses an access mode alone when there is no StorageProfile",
    ["ReadWriteOnce"],
    undefined,
    "kubevirt",
    undefined,
    /no StorageProfile/,
  ],
  ["keeps both modes when the spec gives both", ["ReadOnlyMany"], "Block", "kubevirt", SETS, ["ReadOnlyMany", "Block"]],
  [
    "needs no StorageProfile when the spec gives both modes",
    ["ReadOnlyMany"],
    "Block",
    "kubevirt",
    undefined,
    ["ReadOnlyMany", "Block"],
  ],
  ["takes a Filesystem property set for an archive", [], undefined, "archive", SETS, ["ReadWriteOnce", "Filesystem"]],
  [
    "sets Filesystem for an archive with a given access mode",
    ["ReadWriteMany"],
    undefined,
    "archive",
    SETS,
    ["ReadWriteMany", "Filesystem"],
  ],
  [
    "refuses an archive when no property set is Filesystem",
    [],
    undefined,
    "archive",
    BLOCK_ONLY,
    /fast with volumeMode Filesystem/,
  ],
  [
    "refuses an archive with volume mode Block",
    ["ReadWriteOnce"],
    "Block",
    "archive",
    SETS,
    /archive needs volumeMode Filesystem/,
  ],
];

describe("chooseProperties", () => {
  for (const [name, accessModes, volumeMode, contentType, sets, wanted] of ROWS) {
    it(name, () => {
      const found = chooseProperties({ accessModes, volumeMode, contentType }, "fast", sets);
      if (wanted instanceof RegExp) {
        assert.ok("refused" in found);
        assert.match(found.refused, wanted);
      } else {
        assert.deepEqual(found, { accessModes: [wanted[0]], volumeMode: wanted[1] });
      }
    });
  }

  it("treats undefined access modes as an empty list", () => {
    const found = forContent({ accessModes: undefined, volumeMode: "Block", contentType: "kubevirt" });
    assert.deepEqual(found, { accessModes: [], volumeMode: "Block" });
  });
});
