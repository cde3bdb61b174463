/**
 * Errors found before anything is written: a one-line message, the right exit code, and no file changed.
 */
import assert from "node:assert/strict";
import {
  closeSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { execFileSync } from "node:child_process";
import path from "node:path";
import { before, describe, it } from "node:test";
import { baseDisk } from "../support/builders/base-disk.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import type { RunResult } from "../support/process/run-decant.ts";
import { NOBODY, runDecantAs, startDecant, until } from "../support/process/start-decant.ts";
import { withExt4, withFolder, withLoopDevice } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireMounts, requireTools } from "../support/tools.ts";

const MIB = 1024 * 1024;
const disk = baseDisk(8 * MIB);
let image: Buffer = Buffer.alloc(0);

describe("decant convert refuses, and changes no file, for", { skip: requireTools("qemu-img") }, () => {
  before(() => {
    image = imageOf(disk, "qcow2");
  });

  interface Refusal {
    readonly name: string;
    readonly args: readonly string[];
    readonly exit: number;
    readonly message: RegExp;
    readonly prepare?: (folder: string) => void;
  }

  const refusals: readonly Refusal[] = [
    {
      name: "a missing source",
      args: ["nope", "disk.raw"],
      exit: 5,
      message: /^decant: nope does not exist \[/,
    },
    {
      name: "a source that is a directory",
      args: [".", "disk.raw"],
      exit: 5,
      message: /^decant: \. is a directory, not an image/,
    },
    {
      name: "a web page that was saved as an image",
      args: ["page.qcow2", "disk.raw"],
      exit: 3,
      message: /^decant: page\.qcow2 is a web page, not a disk image/,
      prepare: (folder) => writeFileSync(path.join(folder, "page.qcow2"), "<!DOCTYPE html>\n<title>Log in</title>"),
    },
    {
      name: "a target that is a directory",
      args: ["image", "."],
      exit: 2,
      message: /is a directory\. Specify a file in it/,
    },
    {
      name: "a target in a missing directory",
      args: ["image", "no/disk.raw"],
      exit: 2,
      message: /the directory no does not exist \[/,
    },
    {
      name: "a target under a file",
      args: ["image", "image/disk.raw"],
      exit: 2,
      message: /the directory .* does not exist/,
    },
    {
      name: "a target that exists",
      args: ["image", "old"],
      exit: 2,
      message: /^decant: old already exists\. Use --force to replace it; its current contents are then lost/,
    },
    {
      name: "a target that is a character device",
      args: ["image", "/dev/null"],
      exit: 2,
      message: /neither a file nor a block device.*null:/,
    },
    {
      name: "the source as target",
      args: ["--force", "image", "image"],
      exit: 2,
      message: /image is the same as the source/,
    },
    {
      name: "a symlink to the source as target",
      args: ["--force", "image", "link"],
      exit: 2,
      message: /link is the same as the source/,
      prepare: (folder) => symlinkSync("image", path.join(folder, "link")),
    },
    {
      name: "a hard link to the source as target",
      args: ["--force", "image", "hard"],
      exit: 2,
      message: /hard is the same as the source/,
      prepare: (folder) => linkSync(path.join(folder, "image"), path.join(folder, "hard")),
    },
    {
      name: "a --size smaller than the disk",
      args: ["--size", "7Mi", "image", "disk.raw"],
      exit: 2,
      message: /--size .*smaller than the disk.*shrinking is not supported/,
    },
    {
      name: "a --size without its unit, which the message does not round",
      args: ["--size", "20", "image", "disk.raw"],
      exit: 2,
      message: /--size 20 is smaller than the disk.*shrinking is not supported/,
    },
    {
      name: "a malformed --size",
      args: ["--size", "lots", "image", "disk.raw"],
      exit: 2,
      message: /"lots" is not a quantity/,
    },
    {
      name: "a malformed --checksum",
      args: ["--checksum", "md5:12", "image", "disk.raw"],
      exit: 2,
      message: /md5 checksums have 32 hexadecimal digits/,
    },
    { name: "an unknown option", args: ["--quick", "image", "disk.raw"], exit: 2, message: /--quick.*--help/ },
    { name: "no target", args: ["image"], exit: 2, message: /target/ },
    { name: "an unknown URL scheme", args: ["gopher://x/y", "disk.raw"], exit: 2, message: /gopher:\/\// },
  ];
  for (const { name, args, exit, message, prepare } of refusals) {
    it(`${name} (exit ${exit})`, async () => {
      await inFolder(async (folder) => {
        prepare?.(folder);
        const files = contents(folder);
        const result = await startDecant(["convert", ...args], { cwd: folder }).ended;
        assertRefused(result, exit, message);
        assert.deepEqual(contents(folder), files);
      });
    });
  }

  it("--verify or --digest from stdin to null:, before the stream ends", async () => {
    for (const [option, target, message] of [
      ["--verify", "null:", /discards its data/],
      ["--digest", "null:", /read twice/],
    ] as const) {
      await inFolder(async (folder) => {
        const decant = startDecant(["convert", option, "-", target], { cwd: folder, stdin: "pipe" });
        await decant.feed(image.subarray(0, 1.5 * MIB)); // stdin stays open
        assertRefused(await decant.ended, 2, message);
        assert.ok(!readdirSync(folder).includes("disk.raw"));
      });
    }
  });

  it("a target device that is also stdin", { skip: requireLoopDevices() }, async () => {
    await withLoopDevice({ size: 4 * MIB }, async (device, backing) => {
      for (const name of [device, backing]) {
        const stdin = openSync(name, "r");
        const old = readFileSync(backing);
        const result = await startDecant(["convert", "--force", "-", device], { stdin }).ended;
        closeSync(stdin);
        assertRefused(result, 2, /is the same as the source/);
        assert.ok(readFileSync(backing).equals(old));
      }
    });
  });

  it("a loop device and its backing file as source and target", { skip: requireLoopDevices() }, async () => {
    await withLoopDevice({ size: 4 * MIB }, async (device, backing) => {
      const old = readFileSync(backing);
      for (const [source, target] of [
        [backing, device],
        [device, backing],
        [device, device],
      ] as const) {
        const result = await startDecant(["convert", "--force", source, target]).ended;
        assertRefused(result, 2, /is the same as the source/);
        assert.ok(readFileSync(backing).equals(old), `${source} to ${target}`);
      }
    });
  });

  it(
    "a mounted device, and names the mount point",
    { skip: requireLoopDevices() || requireTools("mke2fs") },
    async () => {
      await withExt4(16 * MIB, async (mount, device) => {
        await inFolder(async (folder) => {
          writeFileSync(path.join(mount, "precious"), "still here");
          const result = await startDecant(["convert", "--force", "image", device], { cwd: folder }).ended;
          assertRefused(
            result,
            1,
            new RegExp(`${device} is mounted at ${mount}\\. Check with lsblk .* Only then unmount it`),
          );
          assert.equal(readFileSync(path.join(mount, "precious"), "utf8"), "still here");
        });
        execFileSync("sync");
      });
    },
  );

  it("a disk larger than the device, and gives both sizes", { skip: requireLoopDevices() }, async () => {
    await withLoopDevice({ size: MIB }, async (device, backing) => {
      const old = readFileSync(backing);
      for (const stdin of ["ignore", "pipe"] as const) {
        await inFolder(async (folder) => {
          const decant = startDecant(["convert", stdin === "pipe" ? "-" : "image", device], { cwd: folder, stdin });
          decant.child.stdin?.end(image);
          assertRefused(
            await decant.ended,
            4,
            new RegExp(`disk does not fit on ${device}\\. Choose a larger .* 8388608 bytes, .* 1048576`),
          );
          assert.ok(readFileSync(backing).equals(old));
        });
      }
    });
  });

  it("an empty 16 TiB qcow2 on a 1 MiB device", { skip: requireLoopDevices() }, async () => {
    const large = await withFolder((folder) => {
      execFileSync("qemu-img", ["create", "-q", "-f", "qcow2", "large", "16T"], { cwd: folder });
      return readFileSync(path.join(folder, "large"));
    });
    await withLoopDevice({ size: MIB }, async (device, backing) => {
      const old = readFileSync(backing);
      const decant = startDecant(["convert", "-", device], { stdin: "pipe" });
      decant.child.stdin?.end(large);
      assertRefused(await decant.ended, 4, /disk has 17592186044416 bytes/);
      assert.ok(readFileSync(backing).equals(old));
    });
  });
});

describe("decant convert as an unprivileged user", { skip: requireMounts() || requireTools("qemu-img") }, () => {
  const cases: readonly (readonly [name: string, args: readonly string[], exit: number, message: RegExp])[] = [
    ["an unreadable source", ["private", "own/disk.raw"], 5, /cannot read private: permission denied \[/],
    [
      "a read-only target directory",
      ["image", "theirs/disk.raw"],
      1,
      /cannot create .*theirs\/disk\.raw: permission denied: the directory .*theirs is not writable/,
    ],
    [
      "a target directory without search permission",
      ["image", "hidden/disk.raw"],
      1,
      /hidden\/disk\.raw: permission denied\. Run as/,
    ],
    ["--force on a file in a read-only directory", ["--force", "image", "theirs/old"], 1, /permission denied/],
  ];
  for (const [name, args, exit, message] of cases) {
    it(`exits ${exit} for ${name}`, async () => {
      await inFolder(async (folder) => {
        execFileSync("chmod", ["755", folder]);
        writeFileSync(path.join(folder, "private"), image, { mode: 0o600 });
        mkdirSync(path.join(folder, "theirs"), { mode: 0o755 });
        writeFileSync(path.join(folder, "theirs", "old"), "the old disk");
        mkdirSync(path.join(folder, "hidden"), { mode: 0o700 });
        mkdirSync(path.join(folder, "own"));
        execFileSync("chown", [String(NOBODY), path.join(folder, "own")]);
        assertRefused(await runDecantAs(NOBODY, ["convert", ...args], { cwd: folder }), exit, message);
        assert.equal(readFileSync(path.join(folder, "theirs", "old"), "utf8"), "the old disk");
        assert.deepEqual([...readdirSync(path.join(folder, "own")), ...readdirSync(path.join(folder, "hidden"))], []);
        assert.deepEqual(readdirSync(path.join(folder, "theirs")), ["old"]);
      });
    });
  }
});

describe("two conversions to one target", { skip: requireTools("qemu-img") }, () => {
  it("the second fails with TARGET_BUSY and the first completes, on a file", async () => {
    await inFolder(async (folder) => {
      const first = startDecant(["convert", "-", "disk.raw"], { cwd: folder, stdin: "pipe" });
      await first.feed(image.subarray(0, 1.5 * MIB));
      await until(() => readdirSync(folder).includes(".disk.raw.decant-partial"));
      for (const force of [[], ["--force"]]) {
        const second = await startDecant(["convert", ...force, "image", "disk.raw"], { cwd: folder }).ended;
        assertRefused(
          second,
          1,
          /another process is writing .*\. Wait for it, or choose another target\. \[TARGET_BUSY\]/,
        );
      }
      first.child.stdin?.end(image.subarray(1.5 * MIB));
      assert.equal((await first.ended).status, 0);
      assert.ok(readFileSync(path.join(folder, "disk.raw")).equals(disk));
    });
  });

  it(
    "the second fails with TARGET_BUSY and the first completes, on a device",
    { skip: requireLoopDevices() },
    async () => {
      await withLoopDevice({ size: 8 * MIB }, async (device, backing) => {
        await inFolder(async (folder) => {
          const first = startDecant(["convert", "-", device], { stdin: "pipe" });
          await first.feed(image.subarray(0, 1.5 * MIB));
          await until(() => readFileSync(backing).subarray(0, 4096).includes("decant-partial"));
          const second = await startDecant(["convert", "image", device], { cwd: folder }).ended;
          assertRefused(second, 1, /in use .*\[TARGET_BUSY\]/);
          first.child.stdin?.end(image.subarray(1.5 * MIB));
          assert.equal((await first.ended).status, 0);
          assert.ok(readFileSync(backing).equals(disk));
        });
      });
    },
  );
});

/** A folder with the files `image` and `old`. */
async function inFolder(body: (folder: string) => Promise<void>): Promise<void> {
  await withFolder(async (folder) => {
    writeFileSync(path.join(folder, "image"), image);
    writeFileSync(path.join(folder, "old"), "the old disk");
    await body(folder);
  });
}

function contents(folder: string): [name: string, content: Buffer][] {
  return readdirSync(folder)
    .sort()
    .map((name) => [name, readFileSync(path.join(folder, name))]);
}

/** Also asserts that the message is one readable line. */
function assertRefused({ status, stderr, stdout }: RunResult, exit: number, message: RegExp): void {
  assert.equal(status, exit, stderr);
  assert.match(stderr, message);
  assert.equal(stderr.trimEnd().split("\n").length, 1, stderr);
  assert.doesNotMatch(stderr, /undefined|\[object|NaN|E[A-Z]{3,}:/);
  assert.equal(stdout, "");
}
