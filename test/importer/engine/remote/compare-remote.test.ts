import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import { Readable } from "node:stream";
import { describe, it, mock } from "node:test";
import { KIB, MIB } from "../../../../formats/helpers/bytes.ts";
import { compare, convert } from "../../../../importer/index.ts";
import { EVERY_FORMAT, imageIn } from "../../../support/builders/all-formats.ts";
import { noise } from "../../../support/builders/noise.ts";
import { imageOf } from "../../../support/builders/qemu-images.ts";
import { buildVhdx, PAYLOAD, writeLog } from "../../../support/builders/vhdx.ts";
import { withServer } from "../../../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireTools } from "../../../support/tools.ts";

/** Even compressed, the image must be large enough for range requests. */
const DATA = noise(1, 2 * MIB).map((byte) => byte & 0x7f);
const DISK = Buffer.concat([DATA, Buffer.alloc(2 * MIB), DATA.toReversed(), noise(2, MIB)]);

const flipped = (disk, ...offsets) => {
  const copy = Buffer.from(disk);
  for (const at of offsets) copy[at] ^= 0x80;
  return copy;
};

/** `use` gets a function that compares the served image with local bytes, without temporary space. */
const withRemote = (bytes, use) =>
  withTemporaryFolder((folder) =>
    withServer({ bytes, etag: '"1"' }, (server) =>
      use(async (local, { isRemoteSecond = false, ...options } = {}) => {
        fs.writeFileSync(`${folder}/local`, local);
        const names = [`${server.origin}/image`, `${folder}/local`];
        const tmpdir = mock.method(os, "tmpdir", () => `${folder}/missing`);
        const comparing = compare(...(isRemoteSecond ? names.reverse() : names), options);
        return (await comparing.finally(() => tmpdir.mock.restore())).firstDifference;
      }, server),
    ),
  );

/** A qcow2 whose clusters lie in the file in descending order, and its disk. */
const backwards = () =>
  withTemporaryFolder((cwd) => {
    const writes = Array.from({ length: 64 }, (_, at) => `-c 'write -P ${at + 1} ${(63 - at) * 64}k 64k'`).join(" ");
    execFileSync("sh", ["-ec", `qemu-img create -f qcow2 a 4M; qemu-io ${writes} a; qemu-img convert a b`], { cwd });
    return ["a", "b"].map((name) => fs.readFileSync(`${cwd}/${name}`));
  });

describe("comparing a remote image", { skip: requireTools("qemu-img", "qemu-io") }, () => {
  for (const format of EVERY_FORMAT) {
    it(`needs the requests of converting and one for the start, and finds each difference: ${format.name}`, () => {
      const { image, raw } = imageIn(format, DISK);
      return withRemote(image, async (differenceFrom, { origin, requests }) => {
        assert.equal(await differenceFrom(raw), null);
        const count = requests.length;
        await convert(`${origin}/image`, "null:");
        assert.ok(count <= requests.length - count + 1, `${count} of ${requests.length} requests`);
        for (const at of [MIB + 1, raw.length - 1]) assert.equal(await differenceFrom(flipped(raw, at)), at);
        assert.equal(await differenceFrom(flipped(raw, 3 * MIB, 5 * MIB)), 3 * MIB);
      });
    });
  }

  it("reports the lowest offset, whatever the order of the file and the format of the local image", async () => {
    const [image, disk] = await backwards();
    await withRemote(image, async (differenceFrom) => {
      for (const format of EVERY_FORMAT) {
        const local = imageIn(format, flipped(disk, 70 * KIB, 2 * MIB, 4 * MIB - 1)).image;
        assert.equal(await differenceFrom(local), 70 * KIB, format.name);
      }
    });
  });

  it("pads the shorter disk with zeros, and ignores only the second disk's excess", () =>
    withRemote(DISK, async (differenceFrom) => {
      const [short, padded] = [DISK.subarray(0, 3 * MIB), Buffer.concat([DISK, Buffer.alloc(MIB)])];
      const [long, afterHole] = [flipped(padded, 8 * MIB - 1), 4 * MIB + DISK.subarray(4 * MIB).findIndex(Boolean)];
      assert.equal(await differenceFrom(padded), null);
      assert.equal(await differenceFrom(long), 8 * MIB - 1);
      assert.equal(await differenceFrom(long, { ignoreExcess: true }), null);
      assert.equal(await differenceFrom(long, { ignoreExcess: true, isRemoteSecond: true }), 8 * MIB - 1);
      assert.equal(await differenceFrom(short, { ignoreExcess: true }), afterHole);
      assert.equal(await differenceFrom(short, { ignoreExcess: true, isRemoteSecond: true }), null);
    }));

  it("compares data that only a VHDX's log holds", () => {
    const image = buildVhdx({ disk: DISK });
    const changes = [{ offset: PAYLOAD + 8192, bytes: flipped(DISK.subarray(8192, 12_288), 5) }];
    writeLog(image, [{ position: 0, sequenceNumber: 1n, changes }]);
    return withRemote(image, async (differenceFrom) => assert.equal(await differenceFrom(DISK), 8197));
  });

  for (const [place, at] of [
    ["data", 2 * MIB + 9],
    ["a hole", 9000],
  ]) {
    it(`downloads nothing after a difference in ${place}`, () =>
      withTemporaryFolder((folder) => {
        const disk = Buffer.concat([Buffer.alloc(2 * MIB), DISK]);
        const bytes = imageOf(disk, "qcow2");
        fs.writeFileSync(`${folder}/local`, flipped(disk, at));
        return withServer(
          { bytes, etag: '"1"', fault: () => ({ stallAfter: 3 * MIB }) },
          async ({ origin, served }) => {
            assert.equal(
              (await compare(`${origin}/image`, `${folder}/local`, { stallTimeout: 10 })).firstDifference,
              at,
            );
            assert.ok(served() < bytes.length);
          },
        );
      }));
  }

  it("compares the disk's start first, wherever the file has it", async () => {
    const [bytes] = await backwards();
    await withServer({ bytes, etag: '"1"', fault: () => ({ stallAfter: MIB }) }, async ({ origin, served }) => {
      assert.equal((await compare(`${origin}/image`, Readable.from([DISK]), { stallTimeout: 10 })).firstDifference, 0);
      assert.ok(served() < bytes.length / 2);
    });
  });

  it("fails for a truncated image", async () => {
    const [image, disk] = await backwards();
    await withRemote(image.subarray(0, -100 * KIB), (differenceFrom) =>
      assert.rejects(differenceFrom(disk), { code: /^FORMAT_/ }),
    );
  });
});
