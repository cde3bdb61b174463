/**
 * The resourceVersion from which a watch resumes after an error, and the backoff before it.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { WatchEvent } from "../../../controller/kube/api-client.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";
import { ClusterCache } from "../../../controller/kube/cache.ts";
import { reflect } from "../../../controller/kube/reflector.ts";
import { claim } from "../../support/cluster/objects.ts";
import { silentLog } from "../../support/cluster/silent-log.ts";

const MAX_PAUSES = 5;
const MAX_CALLS = 50;
const event: WatchEvent = { type: "MODIFIED", object: claim({ metadata: { resourceVersion: "20" } }) };

describe("reflect", () => {
  it("resumes the watch from the last resourceVersion after a connection error", async () => {
    const { calls } = await reflectWith(() => new Error("socket hang up"), [event]);
    assert.deepEqual(calls.slice(0, 3), ["list", "watch 10", "watch 20"]);
  });

  it("does not relist after a 429", async () => {
    const { calls } = await reflectWith(() => new ApiError(429, "TooManyRequests", "busy"), [event]);
    assert.deepEqual(calls.slice(0, 3), ["list", "watch 10", "watch 20"]);
  });

  it("relists with exponential backoff after 410 Expired", async () => {
    const { calls, pauses } = await reflectWith(() => new ApiError(410, "Expired", "too old"));
    assert.deepEqual(calls.slice(0, 4), ["list", "watch 10", "list", "watch 10"]);
    assert.deepEqual(pauses, [200, 400, 800, 1600, 3200]);
  });

  it("pauses between watches that end immediately", async () => {
    const { calls, pauses } = await reflectWith(() => undefined);
    assert.deepEqual(calls.slice(0, 3), ["list", "watch 10", "watch 10"]);
    assert.deepEqual(pauses, [200, 200, 200, 200, 200]);
  });
});

/** Every watch yields `events` and ends with `endOf()`. Stops after MAX_PAUSES pauses. */
async function reflectWith(endOf: () => Error | undefined, events: readonly WatchEvent[] = []) {
  const calls: string[] = [];
  const pauses: number[] = [];
  const stopping = new AbortController();
  const note = (what: string): void => {
    // Also stops a reflector that never pauses.
    if (calls.push(what) === MAX_CALLS) stopping.abort();
  };
  const client = {
    list: async () => {
      note("list");
      return { items: [], resourceVersion: "10" };
    },
    async *watch(_: unknown, version: string) {
      note(`watch ${version}`);
      yield* events;
      const end = endOf();
      if (end !== undefined) throw end;
    },
  };
  await reflect("PersistentVolumeClaim", {
    client,
    cache: new ClusterCache(),
    log: silentLog(),
    signal: stopping.signal,
    sleep: async (ms) => {
      if (pauses.push(ms) === MAX_PAUSES) stopping.abort();
    },
    onSynced: () => undefined,
  });
  return { calls, pauses };
}
