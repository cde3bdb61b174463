import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { it } from "node:test";
import { FormatError } from "../../../formats/errors.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { unpackArchive } from "../../../importer/extract/extract-archive.ts";
import { Thread } from "../../../importer/system/threads/thread.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { streamOf } from "../../support/fakes/streams.ts";
import { withFolder } from "../../support/system/loop-device.ts";

const NEVER = new AbortController().signal;

it("a truncated archive's file is closed only after its queued writes", (context) =>
  withFolder(async (folder) => {
    const thread = new Thread();
    await using _ = thread.keepAlive();
    thread.start();
    const [run, close] = [thread.run.bind(thread), fs.closeSync];
    let [pending, mostAtClose] = [0, 0];
    context.mock.method(thread, "run", (...args) => {
      pending++;
      return run(...args).finally(() => pending--);
    });
    context.mock.method(fs, "closeSync", (fd) => {
      mostAtClose = Math.max(mostAtClose, pending);
      close(fd);
    });
    const archive = buildTar([{ name: "file", content: Buffer.alloc(4 * MIB, 1) }]).subarray(0, 2 * MIB);
    await assert.rejects(unpackArchive(streamOf(archive), { folder, signal: NEVER, thread }), FormatError);
    assert.equal(mostAtClose, 0);
  }));

for (const mebibytes of [3, 5, 7])
  it(`files of ${mebibytes} MiB are whole, wherever the thread starts`, () =>
    withFolder(async (folder) => {
      const thread = new Thread();
      await using _ = thread.keepAlive();
      const files = ["a", "b", "c"].map((name) => ({
        name,
        content: Buffer.concat([Buffer.alloc((mebibytes - 1) * MIB, name)], mebibytes * MIB),
      }));
      await unpackArchive(streamOf(buildTar(files)), { folder, signal: NEVER, thread });
      assert.ok(thread.isRunning);
      for (const { name, content } of files) assert.ok(fs.readFileSync(path.join(folder, name)).equals(content));
    }));
