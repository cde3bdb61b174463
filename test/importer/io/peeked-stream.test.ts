import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PeekedStream } from "../../../importer/io/peeked-stream.ts";
import { CountedInput, readAll } from "../../support/drivers/decode.ts";
import { sparseStreamOf } from "../../support/fakes/streams.ts";

const bytes = Buffer.from(Array.from({ length: 1000 }, (_, i) => i % 251));

describe("PeekedStream", () => {
  for (const [length, step] of [
    [64, 7],
    [64, 5000],
    [1000, 13],
    [5000, 13],
    [0, 13],
  ] as const) {
    it(`replays ${length} peeked bytes from a source with ${step}-byte reads`, async () => {
      const input = new CountedInput(bytes, step, true);
      const { head, stream } = await PeekedStream.peek(input, length);
      assert.ok(bytes.subarray(0, length).equals(head));
      assert.ok((await readAll(stream, 33)).equals(bytes));
    });
  }

  it("forwards the zero runs of a sparse stream after the peeked bytes", async () => {
    const { stream } = await PeekedStream.peek(
      sparseStreamOf(Buffer.alloc(30), () => 10),
      10,
    );
    const into = Buffer.alloc(10, 0xaa);
    assert.equal(await stream.readSparse(into), 10);
    assert.equal(await stream.readSparse(into), -10);
    const dense = await PeekedStream.peek(new CountedInput(bytes), 0);
    assert.equal(await dense.stream.readSparse(into), 10);
  });

  it("reads no more than the peeked length from its source", async () => {
    const input = new CountedInput(bytes);
    const { stream } = await PeekedStream.peek(input, 10);
    const rest = Buffer.alloc(1000);
    assert.equal(input.read(rest), 990);
    await stream.close();
    assert.equal(input.closes, 1);
  });
});
