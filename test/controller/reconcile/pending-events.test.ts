import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Claim } from "../../../controller/api/kube.ts";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import type { Listed } from "../../../controller/kube/api-client.ts";
import { PendingEvents } from "../../../controller/reconcile/pending-events.ts";
import { claim } from "../../support/cluster/objects.ts";
import { silentLog } from "../../support/cluster/silent-log.ts";

const START = Date.parse("2026-09-01T12:00:00Z");

describe("PendingEvents", () => {
  it("lists a pending PVC's events after 5 s, then with exponential backoff, and returns the newest", async () => {
    const { pending, at, lists } = setUp();
    const waiting = pendingClaim("a");
    const waits: (number | undefined)[] = [];
    for (let now = 0; now < 200_000; now += waits.at(-1) ?? Infinity) {
      at(now);
      waits.push(await pending.refresh(waiting));
    }
    assert.deepEqual(waits, [5000, 5000, 10_000, 20_000, 40_000, 80_000, 160_000]);
    assert.equal(lists.length, 6);
    assert.deepEqual([pending.newest(waiting)?.message, pending.newestWarning(waiting)?.message], ["last", "second"]);
  });

  it("does not take the controller's own event for the cause, but copies it from a prime", async () => {
    const own = { reportingComponent: "decant-controller", type: "Warning", reason: "NoPopulator", message: "own" };
    const { pending, at } = setUp({ more: [{ ...own, lastTimestamp: new Date(START + 4000).toISOString() }] });
    const prime = applyPatch(pendingClaim("a"), { metadata: { annotations: { [ANNOTATIONS.populatorKind]: "any" } } });
    at(6000);
    await pending.refresh(prime);
    assert.deepEqual([pending.newest(prime)?.message, pending.newestWarning(prime)?.message], ["last", "second"]);
    assert.deepEqual(
      (await pending.takeNew(prime)).map(({ message }) => message),
      ["first", "second", "last", "own"],
    );
  });

  for (const [title, warnings, seconds] of [
    ["until its last repetition, not until now", [["NotFound", 10, 25]], 15],
    [
      "across different messages",
      [
        ["NotFound", 10, 20],
        ["Internal", 41, 41],
      ],
      31,
    ],
    [
      "from the last timeout",
      [
        ["NotFound", 10, 60],
        ["DeadlineExceeded", 20, 50],
      ],
      10,
    ],
    [
      "without refusals that a timeout has followed",
      [
        ["NotFound", 10, 10],
        ["Aborted", 20, 20],
        ["Internal", 60, 60],
      ],
      0,
    ],
  ] as const)
    it(`counts a refusal ${title}`, async () => {
      const stamp = (second) => new Date(START + second * 1000).toISOString();
      const more = warnings.map(([code, first, last]) => ({
        type: "Warning",
        reason: "ProvisioningFailed",
        message: `rpc error: code = ${code}`,
        firstTimestamp: stamp(first),
        lastTimestamp: stamp(last),
      }));
      const { pending, at } = setUp({ more });
      at(100_000);
      await pending.refresh(pendingClaim("a"));
      assert.equal(pending.newestWarning(pendingClaim("a")).refusedForMs, seconds * 1000);
    });

  it("forgets a PVC's events once it is bound", async () => {
    const { pending, at } = setUp();
    at(6000);
    await pending.refresh(pendingClaim("a"));
    const bound = pendingClaim("a", "Bound");
    assert.equal(pending.newest(bound), undefined);
    assert.equal(await pending.refresh(bound), undefined);
    assert.equal(pending.newest(pendingClaim("a")), undefined);
  });

  it("waits 30 s before the first list while the queue is backlogged", async () => {
    const { pending, at, lists } = setUp({ isQueueDeep: () => true });
    at(6000);
    assert.equal(await pending.refresh(pendingClaim("a")), 24_000);
    at(30_000);
    await pending.refresh(pendingClaim("a"));
    assert.equal(lists.length, 1);
  });

  it("rate-limits its lists when 1000 PVCs are pending", async () => {
    const { pending, at, lists } = setUp();
    at(6000);
    const claims = Array.from({ length: 1000 }, (_, number) => pendingClaim(`claim-${number}`));
    for (const one of claims) assert.ok(((await pending.refresh(one)) ?? 0) > 0);
    assert.ok(lists.length <= 12, `${lists.length} at once`);
    at(7000);
    for (const one of claims) await pending.refresh(one);
    assert.ok(lists.length > 12 && lists.length <= 18, `${lists.length} a second later`);
  });

  it("lists less often when the API server is slow", async () => {
    const { pending, at, lists } = setUp({ answerMs: 80 });
    const claims = Array.from({ length: 1000 }, (_, number) => pendingClaim(`claim-${number}`));
    const waits: (number | undefined)[] = [];
    for (let second = 6; second < 66; second++) {
      at(second * 1000);
      for (const one of claims) waits.push(await pending.refresh(one));
    }
    // Each costs 20 times as long as it took.
    assert.ok(lists.length > 60 / 1.6 - 2 && lists.length < 60 / 1.6 + 5, `${lists.length} in a minute`);
    assert.equal(waits.at(-1), 15_000, "waiting PVCs are requeued later");
  });
});

function setUp({ answerMs = 0, isQueueDeep = (): boolean => false, more = [] } = {}) {
  let now = START;
  const lists: string[] = [];
  const list = async (
    _: unknown,
    { fieldSelector = "" }: { readonly fieldSelector?: string } = {},
  ): Promise<Listed> => {
    lists.push(fieldSelector);
    now += answerMs;
    const event = (type: string, message: unknown, second: number): object => {
      const lastTimestamp = new Date(START + second * 1000).toISOString();
      return {
        apiVersion: "v1",
        kind: "Event",
        metadata: { name: `e${second}` },
        type,
        reason: "R",
        message,
        lastTimestamp,
      };
    };
    const items = [
      event("Normal", "last", 3),
      event("Warning", "first", 1),
      event("Warning", "second", 2),
      event("Normal", 7, 9),
      ...more.map((one) => ({ metadata: { name: "more" }, ...one })),
    ];
    return { items: items as Listed["items"], resourceVersion: "1" };
  };
  const log = silentLog();
  const pending = new PendingEvents({ client: { list }, log, now: () => now, isQueueDeep });
  return { pending, lists, at: (ms: number): void => void (now = START + ms) };
}

function pendingClaim(name: string, phase: "Pending" | "Bound" = "Pending"): Claim {
  return claim({
    name,
    uid: `${name}-uid`,
    status: { phase },
    metadata: { creationTimestamp: new Date(START).toISOString() },
  });
}
