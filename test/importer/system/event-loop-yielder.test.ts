import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { EventLoopYielder } from "../../../importer/system/event-loop-yielder.ts";

describe("EventLoopYielder", () => {
  it("does not yield right after it is created", () => {
    assert.equal(new EventLoopYielder().due(), undefined);
  });

  it("lets a timer run during a busy loop", async () => {
    const turns = new EventLoopYielder();
    const timer = { ran: false };
    setTimeout(() => {
      timer.ran = true;
    }, 1);
    const deadline = performance.now() + 10_000;
    while (!timer.ran && performance.now() < deadline) await turns.due();
    assert.ok(timer.ran);
  });

  it("does not yield again right after yielding", async () => {
    const turns = new EventLoopYielder();
    let turn: Promise<void> | undefined;
    for (const deadline = performance.now() + 10_000; turn === undefined && performance.now() < deadline;)
      turn = turns.due();
    assert.notEqual(turn, undefined);
    await turn;
    assert.equal(turns.due(), undefined);
  });
});
