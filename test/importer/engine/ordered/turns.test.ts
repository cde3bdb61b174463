import assert from "node:assert/strict";
import { it } from "node:test";
import { Turns, TurnTaker } from "../../../../importer/engine/ordered/turns.ts";

const MAP = { place: (bytes, offset) => [[offset + 100, bytes]] };
const BYTES = Uint8Array.of(1);

it("a job keeps its turn until its last writes are placed", () => {
  const turns = new Turns();
  const [taker, first, second] = [new TurnTaker(MAP, turns.shared), turns.next(), turns.next()];
  taker.add(BYTES, 1);
  assert.deepEqual([taker.place(first, false), turns.shared[0]], [[[101, BYTES]], first]);
  assert.deepEqual([taker.place(first, true), turns.shared[0]], [[], second]);
});

it("a job neither waits nor writes once the turns are cancelled", () => {
  const turns = new Turns();
  const taker = new TurnTaker(MAP, turns.shared);
  taker.add(BYTES, 1);
  turns.cancel();
  assert.deepEqual(taker.place(5, true), []);
});
