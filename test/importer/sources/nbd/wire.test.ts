import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { Wire } from "../../../../importer/sources/nbd/wire.ts";
import { noise } from "../../../support/builders/noise.ts";
import { assertProperty } from "../../../support/property.ts";

const BYTES = Buffer.from(noise(1, 600_000));

/** The server sends BYTES in pieces, and closes. */
async function withWire(pieceLength, options, use) {
  const send = async (socket) => {
    for (let at = 0; at < BYTES.length; at += pieceLength) {
      socket.write(BYTES.subarray(at, at + pieceLength));
      await nextTurn();
    }
    socket.end();
  };
  await using server = net.createServer({ noDelay: true }, (socket) => void send(socket.on("error", () => undefined)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = { host: "127.0.0.1", port: server.address().port };
  const wire = await Wire.connect(address, { stallMs: 60_000, signal: new AbortController().signal, ...options });
  try {
    await use(wire);
  } finally {
    wire.close();
  }
}

describe("Wire", () => {
  it("delivers every byte in order, whatever the lengths and pauses, and then the end", async () => {
    const reads = fc.array(fc.tuple(fc.oneof(fc.nat(30), fc.nat(50_000)), fc.boolean()), { maxLength: 10 });
    const property = fc.property(fc.constantFrom(1000, 8192, 1e6), reads, (pieceLength, lengths) =>
      withWire(pieceLength, {}, async (wire) => {
        const parts = [];
        for (const [length, pauses] of lengths) {
          parts.push(await wire.read(length));
          for (let turn = 0; turn < (pauses ? 5 : 0); turn++) await nextTurn();
        }
        parts.push(await wire.read(BYTES.length - Buffer.concat(parts).length));
        assert.ok(Buffer.concat(parts).equals(BYTES));
        await assert.rejects(wire.read(1), { code: "SOURCE_TRUNCATED" });
      }),
    );
    await assertProperty(property, { seed: 1, numRuns: 40 });
  });

  it("does not time out for data that came while this process was blocked", async () => {
    await using server = net.createServer();
    await once(server.listen(0, "127.0.0.1"), "listening");
    const address = { host: "127.0.0.1", port: server.address().port };
    const connecting = Wire.connect(address, { stallMs: 1000, signal: new AbortController().signal });
    const [[socket], wire] = await Promise.all([once(server, "connection"), connecting]);
    await nextTurn();
    const reading = wire.read(4).finally(() => wire.close());
    socket.on("error", () => undefined).end("data");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100);
    assert.equal(String(await reading), "data");
  });

  it("reports each piece to the rate limit", async () => {
    const counts = [];
    const throttle = { pieceLength: 250_000, taken: (count) => Promise.resolve(counts.push(count)) };
    await withWire(1e6, { throttle }, async (wire) => assert.ok(BYTES.equals(await wire.read(BYTES.length))));
    assert.deepEqual(counts, [250_000, 250_000, 100_000]);
  });
});
