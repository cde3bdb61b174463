import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import type { ConvertJson } from "../../../../cmd/convert.ts";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { openReflink, type Reflink } from "../../../../importer/targets/writer/reflink.ts";
import { noise } from "../../../support/builders/noise.ts";
import { imageOf } from "../../../support/builders/qemu-images.ts";
import { runDecant } from "../../../support/process/run-decant.ts";
import { withFolder, withXfs } from "../../../support/system/loop-device.ts";
import { requireFilesystem, requireLoopDevices, requireTools } from "../../../support/tools.ts";

const DATA = 12 * MIB;
// The first zeros lie inside a cluster that is allocated.
const disk = Buffer.concat([
  noise(0, 4096),
  Buffer.alloc(8192),
  noise(4096, DATA - 4096),
  Buffer.alloc(4 * MIB - 8192),
]);

const skip = requireLoopDevices() || requireTools("mkfs.xfs", "qemu-img", "tar") || requireFilesystem("xfs");

describe("--reflink on XFS", { skip }, () => {
  for (const format of ["raw", "qcow2", "vmdk", "vhdx"]) {
    it(`shares all data blocks of a ${format} image and none of its zeros`, async () => {
      await withXfs(async (folder) => {
        fs.writeFileSync(path.join(folder, "image"), imageOf(disk, format), { flush: true });
        const before = freeBytes(folder);
        const { bytesShared, warnings } = await convert(folder, "--reflink", "image");
        assert.deepEqual({ bytesShared, warnings }, { bytesShared: DATA, warnings: [] });
        assert.ok(before - freeBytes(folder) < MIB, "the disk takes no space of its own");
      });
    });
  }

  it("shares nothing without the flag", async () => {
    await withXfs(async (folder) => {
      fs.writeFileSync(path.join(folder, "image"), disk);
      assert.equal((await convert(folder, "image")).bytesShared, undefined);
    });
  });

  it("copies with a warning for unaligned data, an archive member or another filesystem", async () => {
    await withXfs(async (folder) => {
      await withFolder(async (elsewhere) => {
        fs.writeFileSync(path.join(folder, "image.vdi"), imageOf(disk, "vdi"));
        fs.writeFileSync(path.join(elsewhere, "image"), disk);
        execFileSync("tar", ["-cf", "image.tar", "-C", elsewhere, "image"], { cwd: folder });
        for (const source of ["image.vdi", "image.tar", path.join(elsewhere, "image")]) {
          const { bytesShared, warnings } = await convert(folder, "--reflink", "--force", source);
          assert.equal(bytesShared, undefined, source);
          assert.match(warnings[0]?.message ?? "", /^no blocks were shared/);
        }
      });
    });
  });
});

it("--reflink is rejected together with --preallocate", async () => {
  const { status, stderr } = await runDecant(["convert", "--reflink", "--preallocate", "falloc", "blank:1Mi", "null:"]);
  assert.equal(status, 2);
  assert.match(stderr, /are mutually exclusive/);
});

describe("openReflink", () => {
  it("does not try again after EOPNOTSUPP", () => {
    const calls = countCloneCalls("EOPNOTSUPP", (reflink) => {
      assert.deepEqual([reflink({ offset: 0 }, 0, MIB), reflink({ offset: MIB }, MIB, MIB)], [false, false]);
    });
    assert.equal(calls, 1);
  });

  it("fails with TARGET_NO_SPACE on ENOSPC", () => {
    countCloneCalls("ENOSPC", (reflink) =>
      assert.throws(() => reflink({ offset: 0 }, 0, MIB), { code: "TARGET_NO_SPACE" }),
    );
  });
});

/** Converts to disk.raw and asserts that it equals the disk. */
async function convert(cwd: string, ...args: string[]): Promise<ConvertJson> {
  const { status, stdout } = await runDecant(["convert", "--json", ...args, "disk.raw"], { cwd });
  assert.equal(status, 0, stdout);
  assert.ok(fs.readFileSync(path.join(cwd, "disk.raw")).equals(disk));
  return JSON.parse(stdout) as ConvertJson;
}

function freeBytes(folder: string): number {
  const { bfree, bsize } = fs.statfsSync(folder);
  return bfree * bsize;
}

/** How often `use` calls a cloneRange that always fails with `errno`. */
function countCloneCalls(errno: string, use: (reflink: Reflink) => void): number {
  const file = { fd: fs.openSync(import.meta.filename, "r"), name: "file", size: 0 };
  let calls = 0;
  const cloneRange = (): string => {
    calls += 1;
    return errno;
  };
  try {
    use(openReflink(file, { cloneRange }));
    return calls;
  } finally {
    fs.closeSync(file.fd);
  }
}
