import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { Connections } from "../../../importer/download/connections.ts";
import { DownloadStream } from "../../../importer/download/download-stream.ts";
import { Downloader } from "../../../importer/download/downloader.ts";
import { ResumingReader } from "../../../importer/download/resuming-reader.ts";
import { Interrupted } from "../../../importer/errors.ts";
import { SourceLocation } from "../../../importer/http/request/source-location.ts";
import { endOf, type Span } from "../../../importer/io/pieces.ts";
import { dice } from "../../support/builders/mutated-images.ts";
import { readAll, withClient } from "../../support/fakes/http-client.ts";
import { until } from "../../support/process/start-decant.ts";
import { withServer, type ServerSettings } from "../../support/servers/misbehaving-server.ts";

const BYTES = randomBytes(20 * MIB + 123);

interface Remote {
  readonly downloader: Downloader;
  /** The ranges that were requested after the first GET. */
  readonly requests: () => Span[];
  /** Advances the client's clock. */
  readonly advanceClock: (ms: number) => Promise<void>;
}

/** The tuner is disabled, so that only the test changes the number of connections. */
function withRemote(settings: Partial<ServerSettings>, use: (remote: Remote) => Promise<void>): Promise<void> {
  return withServer({ bytes: BYTES, etag: '"1"', ...settings }, (server) =>
    withClient({}, async (client) => {
      const first = await ResumingReader.open(client, SourceLocation.parse(server.origin));
      const downloader = new Downloader(new Connections(first, first, BYTES.length), BYTES.length);
      downloader.sample = () => Promise.reject(new Interrupted());
      const requests = () =>
        server.requests.slice(1).map(({ headers }) => {
          const [start = 0, last = 0] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
          return span(start, last + 1 - start);
        });
      const advanceClock = (ms: number) => client.clock.delay(ms, new AbortController().signal);
      await use({ downloader, requests, advanceClock }).finally(() => downloader.close());
    }),
  );
}

async function assertDownloads(
  downloader: Downloader,
  pieces: readonly Span[],
  onPiece = (): void => undefined,
): Promise<void> {
  const taken = new Set<Span>();
  await downloader.download(pieces.values(), {
    window: 8 * MIB,
    admits: () => true,
    progress: () => nextTurn(),
    async take(piece, fill) {
      const into = Buffer.alloc(piece.length);
      await fill(into);
      assert.ok(into.equals(BYTES.subarray(piece.offset, endOf(piece))), JSON.stringify(piece));
      taken.add(piece);
      onPiece();
    },
  });
  assert.equal(taken.size, pieces.length);
}

const span = (offset: number, length: number): Span => ({ offset, length });

const mebibytes = (from: number, to: number): Span[] =>
  Array.from({ length: to - from }, (_, index) => span((from + index) * MIB, MIB));

describe("Downloader", () => {
  it("keeps reading the first response across short gaps and overlaps, and otherwise sends one request per run", () =>
    withRemote({}, async ({ downloader, requests }) => {
      await assertDownloads(downloader, [span(1000, MIB), span(MIB - 9000, MIB), span(2.5 * MIB, 1000)]);
      await assertDownloads(downloader, [span(2.5 * MIB + 500, MIB)]);
      assert.deepEqual(requests(), []);
      await assertDownloads(downloader, [span(9 * MIB, MIB), span(10 * MIB, MIB), span(0, 10)]);
      assert.deepEqual(requests(), [span(9 * MIB, 2 * MIB), span(0, 10)]);
    }));

  it("reads through the gaps between scattered clusters once, but not a second time", () =>
    withRemote({}, async ({ downloader, requests }) => {
      const pieces = Array.from({ length: 30 }, (_, index) => span(index * 600_000, 65_536));
      await assertDownloads(downloader, pieces);
      assert.deepEqual(requests(), []);
      await assertDownloads(downloader, pieces);
      assert.deepEqual(requests(), pieces);
    }));

  it("reads a table from the first response, and then a piece that lies in the gap before it", () =>
    withRemote({}, async ({ downloader, requests }) => {
      await assertDownloads(downloader, [span(0, 100_000)]);
      const table = Buffer.alloc(4096);
      await downloader.readNext(table, 131_072);
      assert.ok(table.equals(BYTES.subarray(131_072, 135_168)));
      await assertDownloads(downloader, [span(99_900, 20_000), span(135_168, MIB)]);
      assert.deepEqual(requests(), []);
    }));

  it("gives each of several connections a long segment", () =>
    withRemote({}, async ({ downloader, requests }) => {
      downloader.connections = 4;
      await assertDownloads(downloader, mebibytes(0, 8));
      assert.deepEqual(
        requests().sort((a, b) => a.offset - b.offset),
        [2, 4, 6].map((at) => span(at * MIB, 2 * MIB)),
      );
    }));

  for (const [what, refusal] of Object.entries({
    403: { status: 403 },
    429: { status: 429 },
    503: { status: 503 },
    "a reset": { hangsUp: true },
    "the whole file": { ignoresRange: true },
    "a truncated response": { cutAfter: 1000 },
  })) {
    for (const accepted of [0, 4]) {
      it(`finishes on the first GET if ranges get ${what} after ${accepted} have worked`, () =>
        withRemote(
          { fault: (number) => (number > 1 + accepted ? refusal : undefined) },
          async ({ downloader, requests }) => {
            downloader.connections = 4;
            await assertDownloads(downloader, [...mebibytes(0, 14), ...mebibytes(18, 20)]);
            // A request that is reset on a keep-alive connection is retried on a new one.
            assert.ok(requests().length <= 2 * accepted + 4, `${requests().length} requests`);
          },
        ));
    }
  }

  for (const [refusal, seconds] of [
    [{ status: 500 }, 4],
    [{ status: 503 }, 600],
    [{ status: 429, headers: { "retry-after": "1" } }, 600],
    [{ status: 429, headers: { "retry-after": "3000" } }, 3000],
  ] as const)
    it(`uses extra connections again ${seconds} s after ${JSON.stringify(refusal)}`, () =>
      withRemote(
        { fault: (number) => (number === 2 ? refusal : undefined) },
        async ({ downloader, requests, advanceClock }) => {
          await assertDownloads(downloader, [span(3 * MIB, MIB), span(7 * MIB, MIB)]);
          await advanceClock(seconds * 1000 - 1);
          await assertDownloads(downloader, [span(11 * MIB, MIB)]);
          await advanceClock(1);
          await assertDownloads(downloader, [span(15 * MIB, MIB)]);
          assert.deepEqual(requests(), [span(3 * MIB, MIB), span(15 * MIB, MIB)]);
        },
      ));

  it("replaces an idle main connection with an open-ended range that survives the URL's expiry", () =>
    withRemote(
      { fault: (number) => [{ cutAfter: MIB }, {}, {}][number - 1] ?? { status: 403 } },
      async ({ downloader, requests, advanceClock }) => {
        await assertDownloads(downloader, [span(5 * MIB, MIB)]);
        await advanceClock(20_000);
        await assertDownloads(downloader, [span(9 * MIB, MIB), span(15 * MIB, MIB)]);
        assert.deepEqual(requests(), [span(5 * MIB, MIB), span(9 * MIB, BYTES.length - 9 * MIB), span(15 * MIB, MIB)]);
      },
    ));

  for (let seed = 1; seed <= 12; seed++) {
    it(`returns the right bytes while the number of connections changes (seed ${seed})`, async () => {
      const roll = dice(seed);
      const change = (downloader: Downloader) => {
        if (roll(8) === 0) downloader.connections = [1, 1, 4, 16][roll(4)] ?? 1;
      };
      let offset = 0;
      const pieces = Array.from({ length: 150 }, () => {
        const length = roll(10) === 0 ? 0 : roll(200_000);
        const start = Math.abs(offset + ([0, 0, -roll(600), -roll(300_000), roll(9000), roll(2 * MIB)][roll(6)] ?? 0));
        offset = (start % (19 * MIB)) + length;
        return span(offset - length, length);
      });
      const fault = (number: number) => (seed % 2 === 0 && number > 1 && roll(10) === 0 ? { status: 503 } : undefined);
      await withRemote({ fault }, ({ downloader }) => assertDownloads(downloader, pieces, () => change(downloader)));
      await withRemote({ fault }, async ({ downloader }) => {
        const stream = new DownloadStream(downloader);
        const read = (into: Uint8Array) => {
          if (roll(8) === 0) change(downloader);
          return stream.read(into);
        };
        assert.ok((await readAll({ read, close: () => undefined })).equals(BYTES));
      });
    });
  }
});

describe("Downloader.probe", () => {
  /** A download whose trials get headers, and then data once `send` is called. */
  function withSilentTrial(context) {
    context.mock.timers.enable({ apis: ["setTimeout"] });
    syncBuiltinESMExports();
    context.after(() => {
      context.mock.timers.reset();
      syncBuiltinESMExports();
    });
    const { promise, resolve: send } = Promise.withResolvers();
    const counts = { trials: 0, measured: 0 };
    const probe = (_, use) => (counts.trials++, use({ read: () => promise }));
    const downloader = new Downloader({ maxExtras: Infinity, probe }, 100 * MIB);
    const trial = () => downloader.probe(0, () => Promise.resolve(void counts.measured++));
    const pause = (ms) => nextTurn().then(() => context.mock.timers.tick(ms));
    return { counts, trial, pause, send };
  }

  it("measures a trial whose data is late because this process was paused", async (context) => {
    const { counts, trial, pause, send } = withSilentTrial(context);
    const first = trial();
    await pause(10_000);
    await nextTurn();
    send(0);
    await first;
    await trial();
    assert.deepEqual(counts, { trials: 2, measured: 2 });
  });

  it("makes no further trial after one that stays silent", async (context) => {
    const { counts, trial, pause } = withSilentTrial(context);
    const first = trial();
    for (let step = 0; step < 8; step++) await pause(250);
    await first;
    await trial();
    assert.deepEqual(counts, { trials: 1, measured: 0 });
  });
});

describe("DownloadStream", () => {
  it("reads no further ahead than its window", () =>
    withRemote({}, async ({ downloader, requests }) => {
      downloader.connections = 8;
      const stream = new DownloadStream(downloader);
      await until(() => requests().length >= 7);
      for (let turns = 0; turns < 1000; turns++) await nextTurn();
      assert.equal(Math.max(...requests().map(endOf)), 16 * MIB);
      stream.close();
      assert.throws(() => void stream.read(new Uint8Array(1)), Interrupted);
    }));

  it("fails with SOURCE_NOT_FOUND if resuming gets a 404", () =>
    withRemote({ fault: (number) => (number === 1 ? { cutAfter: 3 * MIB } : { status: 404 }) }, ({ downloader }) =>
      assert.rejects(readAll(new DownloadStream(downloader)), { code: "SOURCE_NOT_FOUND" }),
    ));
});
