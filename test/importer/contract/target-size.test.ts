import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { TargetError } from "../../../importer/errors.ts";
import { errorText } from "../../../importer/contract/outcome.ts";
import {
  availableSpace,
  blankDiskSize,
  finalDiskSize,
  requiredSpace,
  requireRoom,
  sizeWarning,
  usableSpace,
  type Volume,
} from "../../../importer/contract/target-size.ts";
import { assertProperty } from "../../support/property.ts";

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;

function filesystem(free: number, requested: number | undefined, overhead = 0.06): Volume {
  return { kind: "filesystem", free, requested, overhead };
}

function block(capacity: number): Volume {
  return { kind: "block", capacity };
}

describe("usableSpace and requiredSpace", () => {
  // The controller must calculate the same figures when it creates the PVC.
  const rows: readonly [overhead: number, input: number, usable: number | undefined, required: number | undefined][] = [
    [0.06, GIB, 1012924416, 1138166334],
    [0.06, 10 * GIB, 10129244160, 11381663335],
    [0.06, 1138166334, GIB, undefined],
    [0.06, 1138166333, GIB, undefined],
    [0.06, 100 * MIB, undefined, 111149056],
    [0.06, 22 * MIB, 20 * MIB, 24452793],
    [0.06, GIB + 1, undefined, 1139277824],
    [0.06, 1, 0, 1111491],
    [0.06, 500 * MIB, 493879296, undefined],
    [0.05, GIB, 1022361600, 1127428916],
    [0.5, 100 * MIB, undefined, 150 * MIB],
    [0, 1_000_000_000, 999292928, 1000341504],
    [0.06, 1095216660, 1032847360, undefined],
    [0.06, 24452793, 22 * MIB, undefined],
  ];
  for (const [overhead, input, usable, required] of rows) {
    it(`match the reference figures for ${input} bytes at overhead ${overhead}`, () => {
      if (usable !== undefined) assert.equal(usableSpace(overhead, input), usable);
      if (required !== undefined) assert.equal(requiredSpace(overhead, input), required);
    });
  }

  const overheads = fc.constantFrom(0, 0.06, 0.75);
  const sizes = fc.oneof(
    fc.integer({ min: 1, max: 2 ** 45 }),
    fc.integer({ min: 1, max: 2 ** 20 }),
    fc.integer({ min: 1, max: 2 ** 22 }).map((mebibytes) => mebibytes * MIB),
  );

  it("usableSpace of a disk size plus overhead is that disk size", async () => {
    await assertProperty(
      fc.property(overheads, sizes, (overhead, size) => {
        const rounded = Math.ceil(size / MIB) * MIB;
        assert.equal(usableSpace(overhead, Math.trunc((rounded + 1) * (1 + overhead))), rounded);
      }),
    );
  });

  it("usableSpace inverts requiredSpace, rounded up to a MiB", async () => {
    await assertProperty(
      fc.property(fc.double({ min: 0, max: 1, noNaN: true }), sizes, (overhead, size) => {
        const rounded = Math.ceil(size / MIB) * MIB;
        assert.equal(usableSpace(overhead, requiredSpace(overhead, size)), rounded);
      }),
    );
  });

  it("size a scratch volume from the usable space of its target", () => {
    const scratch = (target: number, own: number, claim: number): number =>
      Math.ceil(requiredSpace(own, usableSpace(target, claim)) / MIB) * MIB;
    assert.equal(scratch(0.03, 0.03, GIB), 1024 * MIB);
    assert.equal(scratch(0.03, 0.1, GIB), 1094 * MIB);
    assert.equal(scratch(0.1, 0.03, GIB), 958 * MIB);
    assert.equal(scratch(0, 0.05, GIB), 1076 * MIB);
    assert.equal(scratch(0, 0, 1e9), 999292928);
  });
});

describe("availableSpace", () => {
  it("is a device's capacity, or the smaller of a filesystem's free and requested space", () => {
    assert.equal(availableSpace(block(12345)), 12345);
    assert.equal(availableSpace(filesystem(10, 20)), 10);
    assert.equal(availableSpace(filesystem(20, 10)), 10);
    assert.equal(availableSpace(filesystem(20, undefined)), 20);
    assert.equal(availableSpace(filesystem(20, 0)), 0);
  });
});

describe("finalDiskSize", () => {
  const rows: readonly [name: string, virtualSize: number, volume: Volume, size: number][] = [
    ["is 1 GiB for spec.storage of 1Gi", 112 * MIB, filesystem(2 * GIB, 1138166334), GIB],
    [
      "shrinks to the usable space if less is free than requested",
      112 * MIB,
      filesystem(1095216660, 1138166334),
      1032847360,
    ],
    ["subtracts the overhead for spec.pvc of 1Gi", 112 * MIB, filesystem(GIB, GIB), 966 * MIB],
    ["keeps the size of an image as large as its PVC", GIB, filesystem(GIB, GIB), GIB],
    ["keeps the image's size on a block device", 112 * MIB, block(GIB), 112 * MIB],
    ["grows an 18 MiB image to a requested 22Mi", 18 * MIB, filesystem(GIB, 24452793), 22 * MIB],
    ["keeps the image's size if no size is requested", 18 * MIB, filesystem(GIB, undefined), 18 * MIB],
    ["subtracts the overhead from a 100Mi PVC", 8 * MIB, filesystem(GIB, 100 * MIB), 98566144],
    ["subtracts the overhead from an 11Gi PVC", 112 * MIB, filesystem(100 * GIB, 11 * GIB), 11142168576],
    ["rounds an unaligned PVC size down to a MiB", 1000, filesystem(GIB, 100 * MIB + 1, 0), 100 * MIB],
  ];
  for (const [name, virtualSize, volume, size] of rows) {
    it(name, () => {
      requireRoom(virtualSize, volume);
      assert.equal(finalDiskSize(virtualSize, volume), size);
    });
  }
});

describe("blankDiskSize", () => {
  it("is a filesystem's usable space, with or without preallocation", () => {
    for (const preallocation of [false, true]) {
      assert.equal(blankDiskSize(filesystem(GIB, 100 * MIB), preallocation), 98566144);
      assert.equal(blankDiskSize(filesystem(100 * MIB, GIB), preallocation), 98566144);
    }
  });

  it("is the requested size if that fits with a margin", () => {
    const ext4 = filesystem(10_540 * MIB, 11381663335);
    assert.equal(blankDiskSize(ext4, false), 10 * GIB);
    assert.equal(sizeWarning(ext4, true), undefined);
    assert.equal(finalDiskSize(MIB, ext4), 9943 * MIB);
    assert.equal(blankDiskSize(filesystem(10_300 * MIB, 11381663335), false), 9716 * MIB);
  });

  it("is 0 on a block device, or with preallocation the requested size up to the capacity", () => {
    assert.equal(blankDiskSize(block(GIB), false, MIB), 0);
    assert.equal(blankDiskSize(block(GIB), true, MIB), MIB);
    assert.equal(blankDiskSize(block(GIB), true, 2 * GIB), GIB);
    assert.equal(blankDiskSize(block(GIB), true), GIB);
  });
});

describe("sizeWarning", () => {
  it("reports both sizes if less space is free than requested", () => {
    assert.match(sizeWarning(filesystem(1095216660, 1138166334)) ?? "", /1095216660.*1138166334/);
    assert.equal(sizeWarning(filesystem(GIB, GIB)), undefined);
    assert.equal(sizeWarning(filesystem(GIB, undefined)), undefined);
    assert.equal(sizeWarning(block(1)), undefined);
  });
});

describe("requireRoom", () => {
  it("appends a sufficient PVC size to CDI's message", () => {
    const rows: readonly [size: number, volume: Volume, text: string][] = [
      [
        17592186044416,
        filesystem(500 * MIB, 100 * MIB),
        "virtual image size 17592186044416 is larger than the reported available storage 104857600. A larger PVC is required: " +
          "the volume has 524288000 bytes free and its PVC requests 104857600, so 98566144 are usable at an overhead of 0.06, " +
          "17592081186816 more are needed, and a PVC of 17783849Mi would work",
      ],
      [
        10737418240,
        block(268435456),
        "virtual image size 10737418240 is larger than the reported available storage 268435456. A larger PVC is required: " +
          "the volume has 268435456 bytes, all usable, 10468982784 more are needed, and a PVC of 10240Mi would work",
      ],
      // ext4 metadata takes a fifth of a volume this small, and no larger a share of a bigger one.
      [
        64 * MIB,
        filesystem(28385280, 35567698),
        "virtual image size 67108864 is larger than the reported available storage 28385280. A larger PVC is required: " +
          "the volume has 28385280 bytes free and its PVC requests 35567698, so 26214400 are usable at an overhead of 0.06, " +
          "38723584 more are needed, and a PVC of 81Mi would work",
      ],
      [
        MIB,
        filesystem(1000, undefined, 0),
        "virtual image size 1048576 is larger than the reported available storage 1000. A larger PVC is required: " +
          "the volume has 1000 bytes free, so 0 are usable at an overhead of 0, 1047576 more are needed, and a PVC of 1Mi would work",
      ],
    ];
    for (const [size, volume, text] of rows) {
      assert.throws(
        () => requireRoom(size, volume),
        (error) => error instanceof TargetError && error.code === "TARGET_TOO_SMALL" && errorText(error) === text,
        text,
      );
    }
  });

  it("blames a full shared filesystem, unless the PVC is too small as well", () => {
    const volume = { ...filesystem(MIB, GIB, 0), total: 100 * GIB };
    assert.throws(() => requireRoom(GIB, volume), { code: "TARGET_NO_SPACE", remedy: /larger PVC will not help/ });
    assert.throws(() => requireRoom(2 * GIB, volume), { code: "TARGET_TOO_SMALL", remedy: /PVC of 2048Mi/ });
  });

  it("names no PVC size for a stream of unknown length", () => {
    assert.throws(
      () => requireRoom(2 * MIB, block(MIB), "so far"),
      (error) =>
        /of at least 2097152 .* all usable, and the rest of the stream is unread, so \D+$/.test(errorText(error)),
    );
  });

  it("says 'at least' while the stream has not ended", () => {
    const text =
      "virtual image size of at least 2097152 is larger than the reported available storage 1048576. A larger PVC is required: " +
      "the volume has 1048576 bytes, all usable, at least 1048576 more are needed, and a PVC of at least 2Mi would work";
    assert.throws(
      () => requireRoom(2 * MIB, block(MIB), "at least"),
      (error) => error instanceof TargetError && errorText(error) === text,
    );
    requireRoom(MIB, block(MIB), "at least");
  });

  it("suggests a PVC size in whole MiB that fits the image", async () => {
    await assertProperty(
      fc.property(
        fc.integer({ min: 1, max: 2 ** 40 }),
        fc.double({ min: 0, max: 0.9, noNaN: true }),
        (size, overhead) => {
          const claim = claimNamed(size, filesystem(0, 0, overhead));
          assert.ok(finalDiskSize(size, filesystem(claim, claim, overhead)) >= size);
          assert.ok(usableSpace(overhead, claim) >= size);
          requireRoom(size, filesystem(claim, claim, overhead));
          const onDevice = claimNamed(size, block(0));
          assert.ok(onDevice >= size && onDevice < size + MIB);
        },
      ),
    );
  });
});

function claimNamed(size: number, volume: Volume): number {
  try {
    requireRoom(size, volume);
  } catch (error) {
    assert.ok(error instanceof TargetError);
    return Number(/^(\d+)Mi$/.exec(String(error.context["claim"]))?.[1]) * MIB;
  }
  return assert.fail("it fits");
}
