import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { NoWorker, waitForWorker } from "../../../../controller/server/upload-proxy/hold.ts";

/** Each try is `<address> <outcome> <seconds that it takes>`; `-` is a PVC that is not ready. */
async function hold(context, tries: string[], waitSeconds = 45): Promise<[outcome: string, deliveries: number]> {
  let now = 0;
  let deliveries = 0;
  let current: string[];
  context.mock.method(performance, "now", () => now);
  const locate = async () => {
    current = tries.shift().split(" ");
    if (current[0] !== "-") return { host: current[0] };
    now += 1000;
    throw new NoWorker("starting", "starting");
  };
  const deliver = async () => {
    const [, outcome, seconds = 1] = current;
    deliveries++;
    now += 1000 * Number(seconds);
    if (outcome !== "taken") throw new NoWorker(outcome as NoWorker["why"], outcome);
  };
  const held = waitForWorker({ locate, deliver }, waitSeconds * 1000, new AbortController().signal);
  return [await held.then(() => "taken").catch(({ message }) => message), deliveries];
}

const times = (count: number, one: string): string[] => Array(count).fill(one);

describe("a request for a worker", () => {
  for (const [name, tries, expected] of [
    ["that stays ready ends after one timeout", times(2, "a unreachable 10"), ["unreachable", 1]],
    ["that stays ready ends after a few refused connections", times(4, "a unreachable"), ["unreachable", 3]],
    ["that has just stopped waits for the next", ["a unreachable", "a unreachable", "-", "b taken"], ["taken", 3]],
    ["that was replaced during a timeout goes to the next", ["a unreachable 10", "b taken"], ["taken", 2]],
    ["that has restarted at its address goes to it", ["a unreachable 10", "-", "a taken"], ["taken", 2]],
    [
      "that has retired waits while it is gone",
      ["a retired", ...times(2, "a unreachable 10"), "b taken"],
      ["taken", 4],
    ],
    ["whose successor cannot be reached ends", ["a retired", ...times(2, "b unreachable 10")], ["unreachable", 2]],
    ["that never starts ends with the wait", times(45, "-"), ["starting", 0]],
  ] as const) {
    it(name, async (context) => assert.deepEqual(await hold(context, [...tries]), expected));
  }
});
