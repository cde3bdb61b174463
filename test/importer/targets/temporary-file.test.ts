import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { TargetError } from "../../../importer/errors.ts";
import { Thread } from "../../../importer/system/threads/thread.ts";
import { copyToTemporary, openUnnamed, TemporaryFile } from "../../../importer/targets/temporary-file.ts";
import { failingStream, streamOf } from "../../support/fakes/streams.ts";
import { withFolder, withTmpfs } from "../../support/system/loop-device.ts";
import { requireMounts } from "../../support/tools.ts";
import { requireHoles } from "../../support/system/capabilities.ts";

const MIB = 1024 * 1024;

describe("copyToTemporary", () => {
  it("copies a stream into an unnamed sparse file", { skip: requireHoles() }, async () => {
    await withFolder(async (folder) => {
      const bytes = Buffer.alloc(20 * MIB + 777);
      bytes.fill(1, 3 * MIB + 5, 3 * MIB + 50);
      bytes.fill(2, 12 * MIB, 13 * MIB + 1);
      const file = await copyToTemporary(
        streamOf(bytes, (i) => 1 + ((i * 7919) % 400_000)),
        new TemporaryFile(folder),
      );
      assert.deepEqual(fs.readdirSync(folder), []);
      const copy = Buffer.alloc(bytes.length + 10);
      assert.equal(file.readAt(copy, 0), bytes.length, "as long, also where it ends in zeros");
      assert.ok(copy.subarray(0, bytes.length).equals(bytes));
      assert.ok(fs.fstatSync(file.spec.fd).blocks * 512 < 5 * MIB);
      fs.closeSync(file.spec.fd);
    });
  });

  it("copies an empty stream", async () => {
    await withFolder(async (folder) => {
      const file = await copyToTemporary(streamOf(new Uint8Array(0)), new TemporaryFile(folder));
      assert.equal(file.size, 0);
      fs.closeSync(file.spec.fd);
    });
  });

  it("rethrows if the stream fails", async () => {
    await withFolder(async (folder) => {
      const before = fs.readdirSync("/proc/self/fd").length;
      const failure = new Error("cut");
      const file = new TemporaryFile(folder);
      await assert.rejects(copyToTemporary(failingStream(Buffer.alloc(100), 50, failure), file), failure);
      file.close();
      assert.equal(fs.readdirSync("/proc/self/fd").length, before);
    });
  });

  it("fails with TARGET_NO_SPACE if the directory is full", { skip: requireMounts() }, async () => {
    await withTmpfs(MIB, async (folder) => {
      const file = new TemporaryFile(folder);
      await assert.rejects(
        copyToTemporary(streamOf(Buffer.alloc(3 * MIB, 1)), file),
        (error) => error instanceof TargetError && error.code === "TARGET_NO_SPACE" && error.message.includes(folder),
      );
      file.close();
    });
  });
});

describe("TemporaryFile", () => {
  it("refuses a read before its writes are synced", () =>
    withFolder(async (folder) => {
      const file = new TemporaryFile(folder);
      await file.write(Buffer.from("data"), 0);
      assert.throws(() => file.read(Buffer.alloc(4), 0), /before it is synced/);
      await file.sync();
      assert.equal(file.readAt(Buffer.alloc(4), 0), 4);
      file.close();
    }));

  it("keeps its descriptor open while a write is queued", () =>
    withFolder(async (folder) => {
      const thread = new Thread();
      await using _ = thread.keepAlive();
      thread.start();
      const file = new TemporaryFile(folder, thread);
      await file.write(Buffer.alloc(2 ** 20, "data"), 0);
      file.close();
      assert.equal(fs.fstatSync(file.spec.fd).nlink, 0);
      await thread.idle();
      await nextTurn();
      assert.throws(() => fs.fstatSync(file.spec.fd), { code: "EBADF" });
    }));

  it("repeats an error that the kernel reports only once", async (context) => {
    await withFolder(async (folder) => {
      context.mock.method(fs, "fdatasyncSync").mock.mockImplementationOnce(() => {
        throw Object.assign(new Error("lost"), { code: "EIO" });
      });
      const file = new TemporaryFile(folder);
      const failure = { code: "TARGET_IO", remedy: /option scratch/ };
      await file.write(Buffer.alloc(8), 0);
      for (const attempt of ["first", "second"]) await assert.rejects(file.sync(), failure, attempt);
      assert.throws(() => file.read(Buffer.alloc(8), 0), failure);
      file.close();
    });
  });
});

describe("openUnnamed", () => {
  it("creates an unlinked file with mode 0600", async () => {
    await withFolder((folder) => {
      const fd = openUnnamed(folder);
      const { mode, nlink } = fs.fstatSync(fd);
      assert.deepEqual([mode & 0o777, nlink], [0o600, 0]);
      fs.closeSync(fd);
    });
  });
});
