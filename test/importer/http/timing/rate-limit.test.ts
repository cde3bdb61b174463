import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SourceLocation } from "../../../../importer/http/request/source-location.ts";
import { RateLimit } from "../../../../importer/http/timing/rate-limit.ts";
import { readAll, withClient } from "../../../support/fakes/http-client.ts";
import { withServer } from "../../../support/servers/misbehaving-server.ts";

const SECOND = 1000;

describe("RateLimit", () => {
  it("delays each reservation until the earlier ones are paid for", () => {
    const limit = new RateLimit(1000);
    const now = 5 * SECOND;
    assert.equal(limit.reserve(100, now), 0, "a tenth of a second is given on credit");
    assert.equal(limit.reserve(500, now), 500);
    assert.equal(limit.reserve(500, now), 1000, "another connection's");
    assert.equal(limit.reserve(1000, now + SECOND), 1000, "booked to the second after it");
  });

  it("accumulates at most 100 ms of credit while idle", () => {
    const limit = new RateLimit(1000);
    assert.equal(limit.reserve(1100, 100 * SECOND), 1000);
    assert.equal(limit.reserve(1100, 200 * SECOND), 1000);
  });

  it("limits a read to an eighth of a second's bytes, and at least one", () => {
    assert.deepEqual([new RateLimit(8000).pieceLength, new RateLimit(1).pieceLength], [1000, 1]);
  });

  it("starts a timer only once small reads owe a millisecond", async () => {
    const delays = [];
    const clock = { ticks: () => 0n, delay: async (ms) => void delays.push(ms) };
    const throttle = new RateLimit(4000).throttle(clock);
    for (let i = 0; i < 5; i++) await throttle.taken(1, new AbortController().signal);
    assert.deepEqual(delays, [1, 1.25]);
  });

  it("throttles all requests of a client, in short delays", async () => {
    const bytes = Buffer.alloc(300_000, 1);
    await withServer({ bytes }, async ({ origin }) => {
      await withClient({ rateLimit: new RateLimit(100_000) }, async (client, delays) => {
        const location = SourceLocation.parse(`${origin}/disk`);
        for (let i = 0; i < 2; i++) {
          const { body } = await client.get(location, { statuses: [200] });
          assert.ok((await readAll(body)).equals(bytes));
        }
        const waited = delays.reduce((sum, ms) => sum + ms, 0);
        assert.equal(Math.round(waited), 6000);
        assert.ok(
          delays.every((ms) => ms < 130),
          "never silent for long",
        );
      });
    });
  });
});
