import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CountedStream } from "../../../importer/io/counted-stream.ts";
import { CountedInput, readAll } from "../../support/drivers/decode.ts";
import { sparseStreamOf } from "../../support/fakes/streams.ts";

const bytes = Buffer.from("what is counted");

describe("CountedStream", () => {
  it("counts the bytes of synchronous and asynchronous reads", async () => {
    for (const later of [false, true]) {
      const input = new CountedInput(bytes, 4, later);
      const stream = new CountedStream(input);
      assert.equal(typeof stream.read(new Uint8Array(3)), later ? "object" : "number");
      assert.ok((await readAll(stream)).equals(bytes.subarray(3)));
      assert.equal(stream.bytes, bytes.length);
      assert.ok(input.closes > 0);
    }
  });

  it("forwards and counts the zero runs of a sparse stream", async () => {
    const stream = new CountedStream(sparseStreamOf(Buffer.concat([Buffer.alloc(10), bytes]), () => 10));
    const into = Buffer.alloc(10, 0xaa);
    assert.equal(await stream.readSparse(into), -10);
    assert.equal(await stream.readSparse(into), 10);
    assert.equal(stream.bytes, 20);
    const dense = new CountedStream(new CountedInput(bytes, 4, true));
    assert.equal(await dense.readSparse(into), 4);
  });

  it("measures the time spent waiting for reads", async (context) => {
    let now = 1000;
    context.mock.method(performance, "now", () => now);
    const slow = {
      async read(): Promise<number> {
        await Promise.resolve();
        now += 30;
        return 1;
      },
      close: () => undefined,
    };
    const stream = new CountedStream(slow);
    await stream.read(new Uint8Array(1));
    assert.equal(stream.waitedMs, 30);
  });
});
