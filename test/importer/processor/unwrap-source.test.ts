/**
 * Which way a source's bytes come: in place, in ranges, or as the stream of its first answer, which is not given up before
 * ranges have been proved.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import type { ByteStream } from "../../../formats/byte-stream.ts";
import { DEFAULT_MEMORY_LIMIT } from "../../../formats/codecs/codec.ts";
import { FormatError } from "../../../formats/errors.ts";
import { SourceError } from "../../../importer/errors.ts";
import type { HttpOptions } from "../../../importer/http/http-options.ts";
import { CountedStream } from "../../../importer/io/counted-stream.ts";
import { unwrapSource } from "../../../importer/processor/unwrap-source.ts";
import type { UnwrapSourceOptions } from "../../../importer/processor/unwrap-source.ts";
import { openHttp } from "../../../importer/sources/http.ts";
import type { Source } from "../../../importer/sources/source.ts";
import type { Unwrapped } from "../../../importer/unwrap/unwrap.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { sampleBytes } from "../../support/builders/sample-images.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { withStored } from "../../support/drivers/job-files.ts";
import { readAll, withClient } from "../../support/fakes/http-client.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import type { MisbehavingServer, Misdeed, ServerSettings } from "../../support/servers/misbehaving-server.ts";

const MIB = 1024 * 1024;
const DISK = baseDisk(5 * MIB);

interface Way {
  readonly unwrapped: Unwrapped;
  readonly server: MisbehavingServer;
  /** Whether anything was put around a stream of the stored bytes. */
  readonly hasPassed: boolean;
}

type Settings = Partial<ServerSettings> & {
  readonly options?: Partial<UnwrapSourceOptions>;
  readonly http?: Partial<HttpOptions>;
};

function optionsWith(options: Partial<UnwrapSourceOptions>, passing: () => void): UnwrapSourceOptions {
  return {
    decoders: "auto",
    memoryLimit: DEFAULT_MEMORY_LIMIT,
    format: undefined,
    member: undefined,
    archives: true,
    inOrder: false,
    asOneStream: false,
    passing: (stream: ByteStream) => {
      passing();
      return new CountedStream(stream);
    },
    ...options,
  };
}

async function unwrapping(settings: Settings, use: (way: Way) => Promise<void>): Promise<void> {
  const { options = {}, http = {}, ...others } = settings;
  await withServer({ bytes: DISK, etag: '"one"', ...others }, async (server) => {
    await withClient(http, async (client) => {
      const source = await openHttp(`${server.origin}/disk`, client);
      let hasPassed = false;
      try {
        const unwrapped = await unwrapSource(
          source,
          optionsWith(options, () => (hasPassed = true)),
        );
        await use({ unwrapped, server, hasPassed });
        unwrapped.file?.close();
      } finally {
        source.close();
      }
    });
  });
}

/** The image came by its first GET, and nobody was asked for all of it again. */
async function assertOneGet({ unwrapped, server, hasPassed }: Way, expected: Buffer, ranges: number): Promise<void> {
  assert.equal(unwrapped.file, undefined);
  assert.ok(hasPassed);
  assert.ok(unwrapped.stream !== undefined);
  assert.ok((await readAll(unwrapped.stream)).equals(expected));
  const { requests } = server;
  assert.equal(requests.filter(({ headers }) => headers.range === undefined).length, 1, "one GET for all of it");
  assert.equal(requests.length, 1 + ranges);
}

/** What is done wrong with requests for a range. */
function onRanges(misdeed: Misdeed): Pick<ServerSettings, "misdeed"> {
  return { misdeed: (_, { headers }) => (headers.range === undefined ? undefined : misdeed) };
}

describe("unwrapSource", () => {
  it("opens a bare image for random access with one more request", async () => {
    await unwrapping({}, async ({ unwrapped: { file, format, wrappers }, server, hasPassed }) => {
      assert.deepEqual([format.name, wrappers, hasPassed, server.requests.length], ["raw", [], false, 2]);
      const into = Buffer.alloc(100_000);
      assert.equal(await file?.readAt(into, 2 * MIB), into.length);
      assert.ok(into.equals(DISK.subarray(2 * MIB, 2 * MIB + into.length)));
    });
  });

  it("knows a fixed VHD by its end, which a stream has not reached", async () => {
    const vhd = sampleBytes("vpc/fixed.vhd");
    const bytes = Buffer.concat([Buffer.alloc(6 * MIB, 1), vhd.subarray(-512)]);
    await unwrapping({ bytes }, async ({ unwrapped }) => {
      assert.equal(unwrapped.format.name, "vpc");
      await Promise.resolve();
    });
  });

  for (const [what, misdeed, ranges] of [
    ["ignores ranges", { ignoresRange: true }, 1],
    ["has no such range", { status: 416 }, 1],
    ["has a new file by now", { headers: { etag: '"two"' }, ignoresIfRange: true }, 1],
    ["serves all of a new file", { headers: { etag: '"two"' } }, 1],
    ["serves another range", { headers: { "content-range": `bytes 0-511/${DISK.length}` } }, 1],
    ["serves a longer file", { bytes: Buffer.alloc(6 * MIB) }, 1],
    ["answers once only (a ticket, a signed URL)", { status: 403 }, 1],
    ["has forgotten it", { status: 404 }, 1],
    ["is busy", { status: 503 }, 1],
    ["resets an extra connection", { hangsUp: true }, 1],
  ] as const) {
    it(`takes the first answer where the server ${what}`, async () => {
      await unwrapping(onRanges(misdeed), async (way) => await assertOneGet(way, DISK, ranges));
    });
  }

  it("takes the first answer after one timeout where the server queues the range", async () => {
    const settings = { ...onRanges({ stallAfter: 0 }), http: { stallMs: 1000 } };
    await unwrapping(settings, async (way) => await assertOneGet(way, DISK, 1));
  });

  for (const [what, settings, expected] of [
    ["is small", { bytes: DISK.subarray(0, 4 * MIB - 1) }, DISK.subarray(0, 4 * MIB - 1)],
    ["comes from a server whose ranges have failed", { options: { asOneStream: true } }, DISK],
    ["has nothing to vouch for it", { etag: undefined }, DISK],
    ["has a weak validator", { etag: 'W/"one"' }, DISK],
    [
      "comes from a server that says that it has no ranges",
      { misdeed: () => ({ headers: { "accept-ranges": "none" } }) },
      DISK,
    ],
    ["has no length", { misdeed: () => ({ framing: "chunked" }) }, DISK],
  ] as const satisfies readonly (readonly [string, Settings, Buffer])[]) {
    it(`asks once for an image that ${what}`, async () => {
      await unwrapping(settings, async (way) => await assertOneGet(way, expected, 0));
    });
  }

  for (const [what, bytes] of [
    ["is compressed", zlib.gzipSync(DISK, { level: 0 })],
    ["lies in an archive", buildTar([{ name: "disk.raw", content: DISK }])],
  ] as const) {
    it(`stays on the first GET for an image that ${what}`, async () => {
      await unwrapping({ bytes: Buffer.from(bytes) }, async (way) => await assertOneGet(way, DISK, 0));
    });
  }

  it("stays on the first GET for what has to pass in order", async () => {
    await unwrapping({ options: { inOrder: true } }, async (way) => await assertOneGet(way, DISK, 0));
  });

  it("asks for ranges of an image that is just long enough", async () => {
    await unwrapping({ bytes: DISK.subarray(0, 4 * MIB) }, async ({ unwrapped }) => {
      assert.notEqual(unwrapped.file, undefined);
      await Promise.resolve();
    });
  });

  it("reads a local file in place, or as one stream where it has to pass in order", async () => {
    await withStored(DISK, async (file) => {
      const source: Source = {
        name: "a file",
        path: undefined,
        size: file.size,
        file,
        stream: () => {
          const bytes = DISK;
          let at = 0;
          return {
            read(into) {
              const count = bytes.copy(into, 0, at);
              at += count;
              return count;
            },
            close: () => undefined,
          };
        },
        close: () => undefined,
      };
      let passed = 0;
      const inPlace = await unwrapSource(
        source,
        optionsWith({}, () => (passed += 1)),
      );
      assert.deepEqual([inPlace.file, inPlace.stream, passed], [file, undefined, 0]);
      const stream = await unwrapSource(
        source,
        optionsWith({ inOrder: true }, () => (passed += 1)),
      );
      assert.equal(passed, 1);
      assert.ok(stream.stream !== undefined && (await readAll(stream.stream)).equals(DISK));
    });
  });

  it("refuses a web page (N10), wrapped or not, unless the format was named", async () => {
    const page = Buffer.from("\n<!DOCTYPE html>\n<html><body>Please log in</body></html>");
    for (const bytes of [page, zlib.gzipSync(page)]) {
      await assert.rejects(
        unwrapping({ bytes }, async () => await Promise.resolve()),
        (error) =>
          error instanceof FormatError &&
          error.code === "FORMAT_UNRECOGNISED" &&
          /disk is a web page/.test(error.message),
      );
    }
    await unwrapping({ bytes: page, options: { format: "raw" } }, async ({ unwrapped }) => {
      assert.ok(unwrapped.stream !== undefined && (await readAll(unwrapped.stream)).equals(page));
    });
  });

  it("passes on why neither came", async () => {
    const misdeed = (number: number): Misdeed => (number === 1 ? { cutAfter: 10 } : { status: 404 });
    await assert.rejects(
      unwrapping({ misdeed }, async () => await Promise.resolve()),
      (error) => error instanceof SourceError && error.code === "SOURCE_NOT_FOUND",
    );
  });
});
