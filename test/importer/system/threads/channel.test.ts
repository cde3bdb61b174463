import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import { describe, it } from "node:test";
import { MessagePort } from "node:worker_threads";
import { Channel } from "../../../../importer/system/threads/channel.ts";
import { fileSpec, withStored } from "../../../support/drivers/job-files.ts";

function test(title, body) {
  void it(title, (context) =>
    withStored(new Uint8Array(0), async ({ spec: { fd } }) => {
      const [[worker], channel] = await Promise.all([once(process, "worker"), Channel.open()]);
      const create = { kind: "writer", spec: { storage: fileSpec(fd) }, control: { stopped: new Int32Array(1) } };
      const write = () => channel.post({ objectId: 1, create, calls: [["write", Uint8Array.of(1), 0]] });
      await body({ worker, write, fd }, context).finally(() => channel.close());
    }),
  );
}

describe("a thread's channel", () => {
  test("ignores the messages on the worker's own port", async ({ worker, write, fd }) => {
    worker.postMessage("stop", []);
    const written = write();
    worker.emit("message", { "watch:import": [] });
    await written;
    assert.equal(fs.fstatSync(fd).size, 1);
  });

  test("fails for a reply to another request, but only once the thread has ended", async ({ worker, write }, t) => {
    const post = Reflect.get(MessagePort.prototype, "postMessage");
    const renumbered = Promise.withResolvers();
    function renumber(request) {
      this.once("message", () => renumbered.resolve(write()));
      post.call(this, { ...request, number: 7 });
    }
    t.mock.method(MessagePort.prototype, "postMessage", renumber, { times: 1 });
    const hasEnded = (error) => /does not match/.test(error.message) && worker.threadId === -1;
    await Promise.all([write(), write(), renumbered.promise].map((call) => assert.rejects(call, hasEnded)));
  });
});
