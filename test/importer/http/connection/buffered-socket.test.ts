import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { KIB, MIB } from "../../../../formats/helpers/bytes.ts";
import { BufferedSocket } from "../../../../importer/http/connection/buffered-socket.ts";

/** A socket that receives up to 2 MiB in each turn of the event loop, in records of 16,000 bytes, as TLS does. */
function receiving(bytes: Buffer): BufferedSocket {
  return new BufferedSocket((onread) => {
    const listeners = new Map<string, () => void>();
    let [at, isPaused, into] = [0, false, onread.buffer()];
    void (async () => {
      while (at < bytes.length) {
        await nextTurn();
        for (const end = Math.min(at + 2 * MIB, bytes.length); at < end && !isPaused; into = onread.buffer()) {
          const count = bytes.copy(into, 0, at, at + 16_000);
          at += count;
          isPaused = !onread.callback(count);
        }
      }
      listeners.get("end")();
    })();
    return { on: listeners.set.bind(listeners), push() {}, destroy() {}, resume: () => (isPaused = false) };
  });
}

describe("BufferedSocket", () => {
  const bytes = randomBytes(8 * MIB);

  it("fills a buffer that is longer than its ring with one read", async () => {
    const socket = receiving(bytes);
    const into = Buffer.alloc(MIB);
    for (let at = 0; at < bytes.length; at += MIB) {
      assert.equal(await socket.read(into), MIB);
      assert.ok(into.equals(bytes.subarray(at, at + MIB)));
      await nextTurn();
    }
  });

  it("delivers every byte once, and writes to no buffer after its read has returned", async () => {
    const socket = receiving(bytes);
    const reads: { into: Buffer; count: number }[] = [];
    do {
      const into = Buffer.alloc([3 * MIB, 1, 700 * KIB + 1, 100 * KIB][reads.length % 4]);
      reads.push({ into, count: await socket.read(into) });
      await nextTurn();
    } while (reads.at(-1).count > 0);
    assert.ok(Buffer.concat(reads.map(({ into, count }) => into.subarray(0, count))).equals(bytes));
    assert.ok(reads.every(({ into, count }) => into.subarray(count).every((byte) => byte === 0)));
  });
});
