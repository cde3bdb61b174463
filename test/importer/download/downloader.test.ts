import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { bytesStream } from "../../../formats/byte-stream.ts";
import type { ByteStream } from "../../../formats/byte-stream.ts";
import { MIB } from "../../../formats/bytes.ts";
import { Interrupted } from "../../../importer/errors.ts";
import { DownloadStream } from "../../../importer/download/download-stream.ts";
import { Downloader } from "../../../importer/download/downloader.ts";
import { endOf } from "../../../importer/download/response-cursor.ts";
import type { Span } from "../../../importer/download/response-cursor.ts";
import { dice } from "../../support/damage.ts";
import { readAll } from "../../support/http-client.ts";

const BYTES = randomBytes(20 * MIB + 123);

/** A file whose responses come in pieces of chance. @param onRead may change the connections, or throw */
function remote(onRead: (downloader: Downloader) => void = () => undefined, roll = dice(1)) {
  const requests: Span[] = [];
  const bodyOf = (span: Span): ByteStream => {
    const bytes = bytesStream(BYTES.subarray(span.offset, endOf(span)));
    let isClosed = false;
    return {
      async read(into) {
        for (let turns = roll(3); turns >= 0; turns--) await nextTurn();
        if (isClosed) throw new Interrupted();
        onRead(downloader);
        return await bytes.read(into.subarray(0, 1 + roll(400_000)));
      },
      close: () => void (isClosed = true),
    };
  };
  const open = (span: Span) => bodyOf(requests[requests.push(span) - 1] as Span);
  const downloader: Downloader = new Downloader({
    size: BYTES.length,
    open,
    withRange: (span, use) => use(open(span)),
    tryRange: () => Promise.reject(new Error("refused")),
  });
  downloader.adopt(bodyOf({ offset: 0, length: BYTES.length }));
  return { size: BYTES.length, downloader, requests, close: () => downloader.close() };
}

async function assertDownloads(downloader: Downloader, pieces: readonly Span[]): Promise<void> {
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
    },
  });
  assert.equal(taken.size, pieces.length);
}

const span = (offset: number, length: number): Span => ({ offset, length });

describe("Downloader", () => {
  it("stays on the first response over short gaps and overlaps, and seeks with one request per run", async () => {
    const { downloader, requests } = remote();
    await assertDownloads(downloader, [span(1000, MIB), span(MIB - 9000, MIB), span(2.5 * MIB, 1000)]);
    await assertDownloads(downloader, [span(2.5 * MIB + 500, MIB)]);
    assert.deepEqual(requests, []);
    await assertDownloads(downloader, [span(9 * MIB, MIB), span(10 * MIB, MIB), span(0, 10)]);
    assert.deepEqual(requests, [span(9 * MIB, 2 * MIB), span(0, 10)]);
  });

  it("does not read through the gaps between scattered clusters", async () => {
    const { downloader, requests } = remote();
    const pieces = Array.from({ length: 30 }, (_, index) => span(2 * MIB + index * 600_000, 65_536));
    await assertDownloads(downloader, pieces);
    assert.deepEqual(requests, pieces);
  });

  it("gives each of several connections a long segment", async () => {
    const { downloader, requests } = remote();
    downloader.connections = 4;
    await assertDownloads(
      downloader,
      Array.from({ length: 8 }, (_, index) => span(index * MIB, MIB)),
    );
    assert.deepEqual(
      requests,
      [2, 4, 6].map((at) => span(at * MIB, 2 * MIB)),
    );
  });

  for (let seed = 1; seed <= 12; seed++) {
    it(`delivers the right bytes whenever the number of connections changes, seed ${seed}`, async () => {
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
      await assertDownloads(remote(change, roll).downloader, pieces);
      assert.ok((await readAll(new DownloadStream(remote(change, roll)))).equals(BYTES));
    });
  }
});

describe("DownloadStream", () => {
  it("reads no further ahead than its window", async () => {
    const file = remote();
    file.downloader.connections = 8;
    const stream = new DownloadStream(file);
    for (let turns = 0; turns < 1000; turns++) await nextTurn();
    assert.equal(Math.max(...file.requests.map(endOf)), 16 * MIB);
    stream.close();
    assert.throws(() => void stream.read(new Uint8Array(1)), Interrupted);
  });

  it("fails as a response does", async () => {
    let reads = 0;
    const file = remote(() => assert.ok(++reads < 20, "cut"));
    await assert.rejects(readAll(new DownloadStream(file)), /cut/);
  });
});
