import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { PassThrough, Readable } from "node:stream";
import { describe, it } from "node:test";
import { pathToFileURL } from "node:url";
import zlib from "node:zlib";
import {
  compare,
  convert,
  convertAllDisks,
  inspect,
  Interrupted,
  map,
  openMap,
  type Progress,
} from "../../../importer/index.ts";
import { noise } from "../../support/builders/noise.ts";
import { sampleBytes } from "../../support/builders/sample-images.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { withRawServer } from "../../support/servers/raw-server.ts";

const DISK = Buffer.concat([noise(0, 300 * 512), Buffer.alloc(2 << 20), noise(7, 512)]);
const IMAGE = zlib.gzipSync(DISK);

function withImage(use: (source: string, target: string, left: () => string[]) => Promise<void>) {
  return withTemporaryFolder(async (folder) => {
    fs.writeFileSync(path.join(folder, "an image"), IMAGE);
    const left = () => fs.readdirSync(folder).filter((name) => name !== "an image");
    await use(path.join(folder, "an image"), path.join(folder, "disk.raw"), left);
  });
}

/** Yields the start of a disk and then nothing. */
function stalled(): PassThrough {
  const stream = new PassThrough();
  stream.write(noise(0, 3 << 20));
  return stream;
}

describe("convert()", () => {
  for (const [name, open] of Object.entries({
    "a path": (file: string) => file,
    "a file URL": (file: string) => pathToFileURL(file),
    "a Node.js stream": (file: string) => fs.createReadStream(file),
    "a web stream": () => new Blob([IMAGE]).stream(),
    async *"a generator with empty chunks"() {
      yield* [IMAGE.subarray(0, 1), new Uint8Array(0), IMAGE.subarray(1)];
    },
  })) {
    it(`reads ${name}`, () =>
      withImage(async (source, target) => {
        const { wrappers, format, virtualSize } = await convert(open(source), target, { threads: 1 });
        assert.deepEqual([wrappers, format, virtualSize], [["gzip"], "raw", DISK.length]);
        assert.ok(fs.readFileSync(target).equals(DISK));
      }));
  }

  for (const [name, code, open] of [
    ["cannot be opened", "SOURCE_UNAVAILABLE", (file: string) => fs.createReadStream(`${file}.missing`)],
    ["is destroyed before its end", "SOURCE_UNAVAILABLE", () => stalled().destroy()],
    ["yields text", "USAGE", (file: string) => fs.createReadStream(file, "utf8")],
    ["is empty", "SOURCE_TRUNCATED", () => Readable.from([])],
    ["is truncated", "FORMAT_CORRUPT", () => Readable.from(IMAGE.subarray(0, -3))],
  ] as const) {
    it(`fails and leaves no file for a stream that ${name}`, () =>
      withImage(async (source, target, left) => {
        await assert.rejects(convert(open(source), target, { threads: 1 }), { code });
        assert.deepEqual(left(), []);
      }));
  }

  it("rejects an invalid option by name, and still closes the stream", async () => {
    for (const [name, value] of Object.entries({
      checkSum: "a",
      threads: 0,
      size: -1,
      force: "no",
      format: "iso",
      headers: new Headers(),
    })) {
      const stream = stalled();
      await assert.rejects(convert(stream, "null:", { [name]: value }), {
        code: "USAGE",
        message: new RegExp(`"${name}"`),
      });
      assert.ok(stream.destroyed);
    }
    await assert.rejects(convert(IMAGE as never, "null:"), { code: "USAGE" });
    await assert.rejects(convert("blank:1Mi", undefined as never), { code: "USAGE" });
  });

  it("does not replace the file that its stream reads", () =>
    withImage((source) =>
      assert.rejects(convert(fs.createReadStream(source), source, { force: true }), /is the same as the source/),
    ));

  it("reports progress from Info to Complete", () =>
    withImage(async (source) => {
      const seen: Progress[] = [];
      await convert(source, "null:", { onProgress: (progress) => seen.push(progress) });
      assert.deepEqual(seen[0], { phase: "Info", done: 0, total: IMAGE.length });
      assert.deepEqual(seen.at(-1), { phase: "Complete", done: IMAGE.length, total: IMAGE.length });
    }));

  it("says that it waits for the digest of a large disk", async () => {
    const controller = new AbortController();
    const onProgress = ({ waitingFor }: Progress) => waitingFor?.includes("digest") && controller.abort();
    const options = { digest: true, signal: controller.signal, onProgress };
    await assert.rejects(convert("blank:100Gi", "null:", options), { code: "INTERRUPTED" });
  });

  it("reports progress within a hole that is being hashed", async () => {
    const [controller, seen] = [new AbortController(), new Set()];
    const onProgress = ({ checking, done, total }: Progress) => {
      if (checking === undefined) return;
      assert.ok(done < total && checking.total === 2 ** 40);
      if (seen.add(checking.done).size === 3) controller.abort();
    };
    const options = { digest: true, signal: controller.signal, onProgress };
    await assert.rejects(convert("blank:1Ti", "null:", options), {
      code: "INTERRUPTED",
      message: /new disk is not usable/,
    });
  });

  it("does not call a streamed qcow2 raw when it is no VHD, since that hint would give a wrong disk", async () => {
    const stream = fs.createReadStream(new URL("../../../images/qcow2/two-partitions.qcow2", import.meta.url));
    await assert.rejects(convert(stream, "null:", { format: "vpc" }), { message: /not vpc: it has no VHD footer$/ });
  });

  it("counts both checks to the end", () =>
    withImage(async (source, target) => {
      let last;
      const { size } = await convert(source, target, { verify: true, digest: true, onProgress: (now) => (last = now) });
      assert.deepEqual([last.checking, last.done], [{ done: 2 * size, total: 2 * size }, last.total]);
    }));

  it("leaves no file after an abort or an exception from onProgress", () =>
    withImage(async (_, target, left) => {
      const controller = new AbortController();
      const failure = new Error("from the callback");
      for (const [stop, expected] of [
        [() => assert.fail(failure), failure],
        [() => controller.abort(), Interrupted],
      ] as const) {
        const stream = stalled();
        const onProgress = ({ phase }: Progress) => phase === "Transfer" && stop();
        await assert.rejects(convert(stream, target, { threads: 2, signal: controller.signal, onProgress }), expected);
        assert.deepEqual([left(), stream.destroyed], [[], true]);
      }
    }));

  it("reports a wait for the server before the source is open, and gives the signal's reason as the cause", () =>
    withServer({ bytes: DISK, fault: () => ({ status: 429, headers: { "retry-after": "120" } }) }, async (server) => {
      for (const run of [convert, convertAllDisks]) {
        const controller = new AbortController();
        const onProgress = ({ waitingFor }: Progress) => controller.abort(waitingFor);
        await assert.rejects(run(server.origin, "null:", { signal: controller.signal, onProgress }), {
          code: "INTERRUPTED",
          cause: "the server (HTTP 429, retry after 2 min 00 s)",
        });
      }
      for (const run of [inspect, map])
        await assert.rejects(run(server.origin, { signal: AbortSignal.abort("late") }), { cause: "late" });
    }));

  it("reports a server that is slow to answer its first request", () =>
    withRawServer({ answer: () => undefined }, async ({ origin }) => {
      const controller = new AbortController();
      const onProgress = ({ waitingFor }: Progress) => controller.abort(waitingFor);
      await assert.rejects(convert(origin, "null:", { signal: controller.signal, onProgress }), {
        cause: "the server to answer",
      });
    }));

  it("says when to return if the server asks for a longer pause than it waits", () =>
    withServer({ bytes: DISK, fault: () => ({ status: 503, headers: { "retry-after": "3000" } }) }, async (server) => {
      const started = Date.now();
      await assert.rejects(convert(server.origin, "null:"), ({ message, remedy, retry, context }) => {
        assert.match(message, /503 Service Unavailable, and asks for a pause of 3000 seconds$/);
        assert.match(remedy, /^Try again after [-\d]+ [:\d]+ UTC, or raise the option outageTimeout/);
        assert.ok(retry === "transient" && Date.parse(context.retryAt) >= started + 3_000_000);
        return true;
      });
      assert.equal(server.requests.length, 1);
    }));

  it("fails one of two concurrent calls for the same target with TARGET_BUSY", () =>
    withImage(async (source, target) => {
      await Promise.all([convert(source, target), assert.rejects(convert(source, target), { code: "TARGET_BUSY" })]);
      assert.ok(fs.readFileSync(target).equals(DISK));
    }));

  it("sends headers, and keeps the query out of the result", () =>
    withServer({ bytes: IMAGE }, async ({ origin, requests }) => {
      const result = await convert(new URL("/disk?token=hunter2", origin), "null:", { headers: { "X-Key": "a" } });
      assert.equal(requests[0]?.headers["x-key"], "a");
      assert.doesNotMatch(JSON.stringify(result), /hunter2/);
    }));
});

describe("inspect(), map() and compare()", () => {
  it("accept streams as sources", async () => {
    const qcow2 = sampleBytes("qcow2/zlib.qcow2");
    const { format, virtualSize } = await inspect(Readable.from(qcow2));
    const { rows } = await map(Readable.from(qcow2));
    assert.deepEqual([format, rows.reduce((sum, { length }) => sum + length, 0)], ["qcow2", virtualSize]);
    assert.equal((await compare(Readable.from(IMAGE), Readable.from(DISK))).equal, true);
    const changed = Buffer.from(DISK).fill(1, 1_000_000, 1_000_001);
    assert.equal((await compare(Readable.from(IMAGE), Readable.from(changed))).firstDifference, 1_000_000);
  });

  it("can be aborted while the source is stalled", async () => {
    // AbortSignal.timeout would let the event loop end, since a stalled stream does not keep it alive either.
    const stop = new AbortController();
    setTimeout(() => stop.abort(), 50);
    const options = { signal: stop.signal };
    const calls = [
      inspect(new PassThrough(), options),
      map(stalled(), options),
      compare(stalled(), stalled(), options),
    ];
    await Promise.all(calls.map((call) => assert.rejects(call, Interrupted)));
  });

  it("fail with Interrupted when rows are read from a closed map", () =>
    withImage(async (source) => {
      const { rows, close } = await openMap(source);
      await close();
      await assert.rejects(Array.fromAsync(rows), Interrupted);
    }));
});
