/**
 * Servers that answer 429 or 503.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { ConnectionLimit } from "../../../importer/download/connection-limit.ts";
import { Connections } from "../../../importer/download/connections.ts";
import { Download } from "../../../importer/download/download.ts";
import { ResumingReader } from "../../../importer/download/resuming-reader.ts";
import { SourceError } from "../../../importer/errors.ts";
import { SourceLocation } from "../../../importer/http/request/source-location.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { withClient } from "../../support/fakes/http-client.ts";
import { until } from "../../support/process/start-decant.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";

const BYTES = baseDisk(8 * MIB);

const slowDown = (seconds: number) => ({ status: 429, headers: { "retry-after": String(seconds) } });

/** The first GET is served, and stays open. */
function withFirstGet(fault, use) {
  const settings = { bytes: BYTES, etag: '"1"', fault: (number) => (number > 1 ? fault(number) : undefined) };
  return withServer(settings, (server) =>
    withClient({}, async (client) => {
      const first = await ResumingReader.open(client, SourceLocation.parse(server.origin));
      await use(first, server).finally(() => first.close());
    }),
  );
}

describe("ConnectionLimit", () => {
  const refusal = new SourceError("SOURCE_UNAVAILABLE", "", { context: { status: 429, retryAfterMs: 30_000 } });

  it("keeps the open connections after a 429, but none during the pause if a later request is refused too", () => {
    let ms = 1000;
    const limit = new ConnectionLimit({ ticks: () => BigInt(ms * 1e6) });
    limit.noteServed(8);
    limit.noteFailure(refusal, 8, 900);
    ms = 1010;
    limit.noteFailure(refusal, 7, 900);
    assert.equal(limit.allowed, 7);
    ms = 2000;
    limit.noteFailure(refusal, 6, 1900);
    limit.reset();
    ms = 31_999;
    assert.equal(limit.allowed, 0);
    ms = 32_000;
    assert.equal(limit.allowed, 6);
  });
});

describe("a server that refuses extra connections", () => {
  it("gets three of sixteen concurrent requests", () =>
    withFirstGet(
      () => slowDown(30),
      async (first, { requests }) => {
        const connections = new Connections(first, first, BYTES.length);
        const reads = Array.from({ length: 16 }, (_, at) => connections.readAt(new Uint8Array(1), at, true));
        assert.ok((await Promise.allSettled(reads)).every(({ status }) => status === "rejected"));
        assert.equal(requests.length, 1 + 3);
      },
    ));

  it("is not asked for a range again before its Retry-After has passed", () =>
    withFirstGet(
      () => slowDown(30),
      async (first, { requests }) => {
        const download = new Download(first);
        assert.equal(await download.obstacleToResuming({ body: first }), undefined);
        const start = { head: new Uint8Array(0), stream: first };
        assert.equal(await download.tryRanges(start, (file) => file.readAt(new Uint8Array(1), 6 * MIB)), undefined);
        assert.equal(await download.servesRangeAgain(), false);
        assert.deepEqual([requests.length, first.file.client.clock.ticks()], [1 + 1, 0n]);
      },
    ));

  it("causes no restart as one stream if it asks the main connection for too long a pause", () =>
    withFirstGet(
      () => slowDown(3000),
      (first) =>
        assert.rejects(new Connections(first, first, BYTES.length).readAt(new Uint8Array(1), 6 * MIB), (error) => {
          assert.deepEqual([error.context.retryAfterMs, error.context.ranges], [3_000_000, undefined]);
          return true;
        }),
    ));
});

describe("a server that accepts extra connections", () => {
  it("gets sixteen at once", () =>
    withFirstGet(
      () => ({ stallAfter: 1 }),
      async (first, { requests }) => {
        const connections = new Connections(first, first, BYTES.length);
        const reads = Array.from({ length: 16 }, (_, at) => connections.readAt(new Uint8Array(2), at));
        await until(() => requests.length === 1 + 16);
        connections.close();
        await Promise.allSettled(reads);
      },
    ));
});
