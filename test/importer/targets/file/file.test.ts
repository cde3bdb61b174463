import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { loadKernel } from "../../../../importer/system/kernel.ts";
import { openTarget, type TargetOptions } from "../../../../importer/targets/open-target.ts";
import { assertSame, describeTarget, DISK_SIZE, writeDisk } from "../../../suites/target.ts";
import { withExt2, withExt4, withFolder, withRamfs, withTmpfs } from "../../../support/system/loop-device.ts";
import { requireLoopDevices, requireMounts, requireTools } from "../../../support/tools.ts";
import { requireHoles } from "../../../support/system/capabilities.ts";

const MIB = 1024 * 1024;
const skipMounts = requireMounts();
const skipLoop = requireLoopDevices() || requireTools("mount", "umount", "mke2fs");

describeTarget("file", false, async (options, body) => {
  await withFolder(async (folder) => {
    const name = path.join(folder, "disk.raw");
    const read = (): Buffer | undefined => (fs.existsSync(name) ? fs.readFileSync(name) : undefined);
    await body({ target: openTarget(name, options), read });
    assert.deepEqual(
      fs.readdirSync(folder).filter((entry) => entry !== "disk.raw"),
      [],
    );
  });
});

describe("file target", () => {
  it("allocates only what is written", async () => {
    await withFolder(async (folder) => {
      const name = path.join(folder, "disk.raw");
      const target = openTarget(name);
      await target.begin(4 * 1024 * MIB);
      await target.writer.write(Buffer.alloc(MIB, 1), 3 * 1024 * MIB);
      assert.equal(target.zeros.startsZeroed, true);
      target.zeros.add(0, 1024 * MIB);
      await target.zeros.finish();
      assert.equal(target.zeros.writtenBytes, 0);
      await target.resize(4 * 1024 * MIB);
      target.commit();
      const { size, blocks } = fs.statSync(name);
      assert.equal(size, 4 * 1024 * MIB);
      assert.ok(blocks * 512 >= MIB && blocks * 512 < 2 * MIB, `${blocks} blocks`);
    });
  });

  it("fails if fallocate works at first and is refused later", { skip: requireHoles() }, (t) =>
    withFolder(async (folder) => {
      const results = [undefined, "EPERM"];
      t.mock.method(loadKernel(), "fallocate", () => results.shift());
      const target = openTarget(path.join(folder, "disk.raw"), { preallocate: "falloc" });
      await target.begin(undefined);
      await assert.rejects(() => target.resize(MIB), { code: "TARGET_DENIED" });
      target.abort();
    }),
  );

  it("flushes the disk before it gets its name, and the directory afterwards", (t) =>
    withFolder(async (folder) => {
      const name = path.join(folder, "disk.raw");
      const flushes = [];
      t.mock.method(fs, "fsyncSync", (fd) => {
        const visible = fs.existsSync(name) ? fs.readFileSync(name, "utf8") : "none";
        flushes.push(`${fs.fstatSync(fd).isFile() ? "file" : "directory"} ${visible}`);
      });
      for (const content of ["old", "new"]) {
        const target = openTarget(name, { force: content === "new" });
        await target.begin(content.length);
        await target.writer.write(Buffer.from(content), 0);
        target.commit();
      }
      assert.deepEqual(flushes, ["file none", "directory old", "file old", "directory new"]);
    }));

  it("is truncated or extended by resize", async () => {
    await withFolder(async (folder) => {
      for (const direct of [false, true]) {
        const name = path.join(folder, `disk-${direct}.raw`);
        const target = openTarget(name, { direct });
        await target.begin(undefined);
        await target.writer.write(Buffer.alloc(10_000, 1), 0);
        await target.resize(12_345);
        await target.resize(9_001);
        target.commit();
        assertSame(fs.readFileSync(name), Buffer.alloc(9_001, 1));
      }
    });
  });

  it("is a private partial file until commit, then has the umask's mode", async () => {
    await withFolder(async (folder) => {
      const name = path.join(folder, "disk.raw");
      const umask = process.umask(0o027);
      const target = openTarget(name);
      process.umask(umask);
      const partial = path.join(folder, ".disk.raw.decant-partial");
      assert.equal(fs.statSync(partial).mode & 0o777, 0o600);
      assert.equal(fs.existsSync(name), false);
      await writeDisk(target);
      assert.equal(fs.statSync(name).mode & 0o777, 0o640);
      assert.equal(fs.existsSync(partial), false);
    });
  });

  it("keeps the replaced file until commit, and inherits its mode", async () => {
    await withFolder(async (folder) => {
      const name = path.join(folder, "disk.raw");
      fs.writeFileSync(name, "old", { mode: 0o604 });
      const failed = openTarget(name, { force: true });
      await writeDisk(failed, false);
      failed.abort();
      assert.equal(fs.readFileSync(name, "latin1"), "old");
      const target = openTarget(name, { force: true });
      const disk = await writeDisk(target, false);
      assert.equal(fs.readFileSync(name, "latin1"), "old");
      target.commit();
      assertSame(fs.readFileSync(name), disk);
      assert.equal(fs.statSync(name).mode & 0o777, 0o604);
    });
  });

  it("keeps the new disk and names it if replacing fails", async () => {
    await withFolder(async (folder) => {
      const name = path.join(folder, "disk.raw");
      const target = openTarget(name, { force: true });
      const disk = await writeDisk(target, false);
      fs.mkdirSync(name);
      assert.throws(() => target.commit(), { remedy: /kept as .*\.disk\.raw\.decant-partial/ });
      target.abort();
      assertSame(fs.readFileSync(path.join(folder, ".disk.raw.decant-partial")), disk);
    });
  });

  it("does not replace a file created meanwhile, without force", async () => {
    await withFolder(async (folder) => {
      const name = path.join(folder, "disk.raw");
      const target = openTarget(name);
      await writeDisk(target, false);
      fs.writeFileSync(name, "somebody else's");
      assert.throws(() => target.commit(), { code: "USAGE" });
      target.abort();
      assert.deepEqual(fs.readdirSync(folder), ["disk.raw"]);
      assert.equal(fs.readFileSync(name, "latin1"), "somebody else's");
    });
  });

  it("allocates the whole disk with full preallocation", { skip: requireHoles() }, async () => {
    await withFolder(async (folder) => {
      const name = path.join(folder, "disk.raw");
      const target = openTarget(name, { preallocate: "full" });
      const disk = await writeDisk(target);
      assertSame(fs.readFileSync(name), disk);
      assert.ok(fs.statSync(name).blocks * 512 >= DISK_SIZE);
    });
  });

  it(
    "allocates the whole disk with falloc, even if the size is known only at the end",
    { skip: skipLoop },
    async () => {
      await withExt4(64 * MIB, async (folder) => {
        for (const sizeKnown of [true, false]) {
          const name = path.join(folder, `disk-${sizeKnown}.raw`);
          const target = openTarget(name, { preallocate: "falloc" });
          await target.begin(sizeKnown ? DISK_SIZE : undefined);
          assert.equal(target.zeros.startsZeroed, true);
          await target.writer.write(Buffer.alloc(5000, 9), MIB);
          await target.resize(DISK_SIZE);
          target.commit();
          assert.ok(fs.statSync(name).blocks * 512 >= DISK_SIZE);
          assert.deepEqual(target.warnings.all, []);
          const expected = Buffer.alloc(DISK_SIZE);
          expected.fill(9, MIB, MIB + 5000);
          assertSame(fs.readFileSync(name), expected);
        }
      });
    },
  );

  it("writes zeros and adds a note if fallocate is unsupported", { skip: skipLoop }, async () => {
    await withExt2(32 * MIB, async (folder) => {
      const name = path.join(folder, "disk.raw");
      const target = openTarget(name, { preallocate: "falloc" });
      const disk = await writeDisk(target);
      assert.equal(target.zeros.startsZeroed, false);
      assert.equal(target.warnings.all.length, 1);
      assertSame(fs.readFileSync(name), disk);
      assert.ok(fs.statSync(name).blocks * 512 >= DISK_SIZE);
    });
  });

  it("asks for a stream's zeros from the start if fallocate is unsupported", { skip: skipLoop }, async () => {
    await withExt2(8 * MIB, async (folder) => {
      const target = openTarget(path.join(folder, "disk.raw"), { preallocate: "falloc" });
      await target.begin(undefined);
      target.abort();
      assert.equal(target.zeros.startsZeroed, false);
    });
  });

  const tight: readonly { readonly name: string; readonly options: TargetOptions; readonly act: "begin" | "write" }[] =
    [
      { name: "a write", options: {}, act: "write" },
      { name: "an O_DIRECT write", options: { direct: true }, act: "write" },
      { name: "falloc preallocation", options: { preallocate: "falloc" }, act: "begin" },
      { name: "full preallocation", options: { preallocate: "full" }, act: "begin" },
    ];
  for (const { name, options, act } of tight) {
    it(`fails with TARGET_NO_SPACE on ${name}, and leaves no file`, { skip: skipMounts }, async () => {
      await withTmpfs(4 * MIB, async (folder) => {
        const target = openTarget(path.join(folder, "disk.raw"), options);
        await assert.rejects(
          async () => {
            await target.begin(DISK_SIZE);
            assert.equal(act, "write", "begin should have refused");
            await target.writer.write(Buffer.alloc(DISK_SIZE, 1), 0);
            await target.flush();
          },
          { code: "TARGET_NO_SPACE" },
        );
        target.abort();
        assert.deepEqual(fs.readdirSync(folder), []);
      });
    });
  }

  it("fails with TARGET_TOO_SMALL above the filesystem's maximum file size", { skip: skipLoop }, async () => {
    await withExt4(16 * MIB, async (folder) => {
      const target = openTarget(path.join(folder, "disk.raw"));
      await assert.rejects(() => target.begin(32 * 1024 * 1024 * MIB), {
        code: "TARGET_TOO_SMALL",
        message: /35184372088832.*file too large/,
      });
      target.abort();
      assert.deepEqual(
        fs.readdirSync(folder).filter((name) => name !== "lost+found"),
        [],
      );
    });
  });

  it("falls back to buffered writes with a note if O_DIRECT is unsupported", { skip: skipMounts }, async () => {
    await withRamfs(async (folder) => {
      const name = path.join(folder, "disk.raw");
      const target = openTarget(name, { direct: true });
      assert.equal(target.writer.spec.storage.direct, false);
      assert.match(target.warnings.all[0].message, /O_DIRECT/);
      const disk = await writeDisk(target);
      assertSame(fs.readFileSync(name), disk);
      assert.deepEqual(fs.readdirSync(folder), ["disk.raw"]);
    });
  });

  it("accepts a name too long for the partial file's suffix", async () => {
    await withFolder(async (folder) => {
      const name = path.join(folder, `${"n".repeat(250)}.raw`);
      await writeDisk(openTarget(name));
      assert.deepEqual(fs.readdirSync(folder), [path.basename(name)]);
    });
  });
});
