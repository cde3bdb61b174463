/**
 * Reads out of order, over as many connections as the server allows.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Connections } from "../../../importer/download/connections.ts";
import { ResumingReader } from "../../../importer/download/resuming-reader.ts";
import { Interrupted, SourceError } from "../../../importer/errors.ts";
import type { HttpOptions } from "../../../importer/http/http-options.ts";
import { SourceLocation } from "../../../importer/http/request/source-location.ts";
import { RateLimit } from "../../../importer/http/timing/rate-limit.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { withClient } from "../../support/fakes/http-client.ts";
import { remoteFile } from "../../support/fakes/remote-file.ts";
import { until } from "../../support/process/start-decant.ts";
import {
  withServer,
  type MisbehavingServer,
  type Fault,
  type ServerSettings,
} from "../../support/servers/misbehaving-server.ts";
import { isFilled } from "../../support/bytes.ts";

const BYTES = baseDisk(1_000_003);

type Settings = Partial<ServerSettings> & { readonly options?: Partial<HttpOptions> };

type File = Connections & { readonly resumes: () => number };

/** Starts without an initial GET. */
async function withFile<T>(settings: Settings, use: (file: File, server: MisbehavingServer) => Promise<T>): Promise<T> {
  const { options = {}, ...others } = settings;
  return await withServer({ bytes: BYTES, etag: '"one"', ...others }, (server) =>
    withClient(options, (client) => {
      const first = new ResumingReader(remoteFile(client, `${server.origin}/disk`, BYTES.length), 0);
      return use(
        Object.assign(new Connections(first, first, BYTES.length), { resumes: () => first.file.resumes }),
        server,
      );
    }),
  );
}

async function read(file: File, offset: number, length: number): Promise<void> {
  const into = Buffer.alloc(length, 0xa5);
  await file.readAt(into, offset);
  assert.ok(into.equals(BYTES.subarray(offset, offset + length)));
}

describe("Connections.readAt", () => {
  it("reuses one connection for sequential reads", async () => {
    await withFile({}, async (file, server) => {
      await read(file, 0, 1000);
      await read(file, 17, 600_000);
      await read(file, BYTES.length - 10, 10);
      assert.deepEqual([server.requests.length, server.connections(), file.resumes()], [3, 1, 0]);
    });
  });

  for (const status of [403, 429, 503]) {
    it(`uses fewer connections after ${status}, and repeats only the refused requests`, async () => {
      const fault = (number: number): Fault | undefined => (number > 4 && number <= 7 ? { status } : undefined);
      await withFile({ fault }, async (file, server) => {
        await Promise.all(Array.from({ length: 16 }, (_, i) => read(file, i * 50_000, 50_000)));
        await Promise.all(Array.from({ length: 16 }, (_, i) => read(file, i * 50_000, 50_000)));
        assert.equal(server.requests.length, 16 + 3 + 16);
      });
    });
  }

  for (const status of [403, 503, undefined]) {
    it(`marks ranges as unusable if the first range request gets ${status ?? "a reset"}`, async () => {
      const fault = (number: number): Fault | undefined =>
        number === 1 ? undefined : status === undefined ? { hangsUp: true } : { status };
      await withServer({ bytes: BYTES, etag: '"one"', fault }, ({ origin }) =>
        withClient({}, async (client) => {
          const first = await ResumingReader.open(client, SourceLocation.parse(origin));
          await assert.rejects(
            new Connections(first, first, BYTES.length).readAt(new Uint8Array(10), 500_000),
            (error) => {
              assert.ok(error instanceof SourceError);
              assert.deepEqual([error.context["ranges"], error.context["status"]], ["unusable", status]);
              return true;
            },
          );
        }),
      );
    });
  }

  it("serves concurrent reads with one request each", async () => {
    await withFile({}, async (file, server) => {
      await Promise.all(Array.from({ length: 20 }, (_, i) => read(file, i * 50_000, 50_000)));
      assert.equal(server.requests.length, 20);
    });
  });

  it("requests only the missing bytes after a dropped connection, and counts the resume", async () => {
    const fault = (number: number): Fault | undefined => (number === 2 ? { cutAfter: 70_000 } : undefined);
    await withFile({ fault }, async (file, server) => {
      await read(file, 0, 10);
      await read(file, 1000, 200_000);
      await read(file, 5, 10);
      assert.deepEqual(
        server.requests.map(({ headers }) => headers.range),
        ["bytes=0-9", "bytes=1000-200999", "bytes=71000-200999", "bytes=5-14"],
      );
      assert.equal(file.resumes(), 1);
    });
  });

  it("reads responses without a Content-Length", async () => {
    for (const fault of [{ framing: "chunked" }, { framing: "until-closed" }] as const) {
      await withFile({ fault: () => fault }, async (file, server) => {
        for (let i = 0; i < 6; i++) await read(file, i * 1000, 100_000);
        assert.equal(server.requests.length, 6);
        assert.equal(file.resumes(), 0);
      });
    }
  });

  it("reads under a rate limit", async () => {
    await withFile({ options: { rateLimit: new RateLimit(1e9) } }, async (file, server) => {
      await read(file, 5, 100_000);
      assert.equal(server.requests.length, 1);
    });
  });

  it("fails with a distinct code for a 404, an ignored Range and a changed ETag", async () => {
    for (const [fault, code] of [
      [{ status: 404 }, "SOURCE_NOT_FOUND"],
      [{ ignoresRange: true }, "SOURCE_TRUNCATED"],
      [{ headers: { etag: '"two"' }, ignoresIfRange: true }, "SOURCE_CHANGED"],
    ] as const) {
      await withFile({ fault: () => fault }, async (file) => {
        await assert.rejects(
          async () => await file.readAt(new Uint8Array(10), 0),
          (error) => error instanceof SourceError && error.code === code,
        );
      });
    }
  });

  it("rejects pending and later reads on close", async () => {
    await withFile({ fault: () => ({ stallAfter: 1000 }) }, async (file, server) => {
      const buffers = [0, 1, 2].map(() => Buffer.alloc(100_000, 0));
      const reads = buffers.map(async (buffer, i) => await file.readAt(buffer, i * 100_000));
      const outcomes = Promise.allSettled(reads);
      await until(() => server.served() === 3000);
      file.close();
      for (const outcome of await outcomes) {
        assert.ok(outcome.status === "rejected" && outcome.reason instanceof Interrupted, outcome.status);
      }
      for (const buffer of buffers) buffer.fill(0xa5);
      await assert.rejects(async () => await file.readAt(new Uint8Array(10), 0), Interrupted);
      file.close();
      assert.equal(server.requests.length, 3);
      assert.ok(buffers.every((buffer) => isFilled(buffer, 0xa5)));
    });
  });

  it("resolves or fails with Interrupted, whenever it is closed", async () => {
    for (let turns = 0; turns < 12; turns++) {
      await withFile({}, async (file) => {
        const outcome = Promise.allSettled([(async () => await file.readAt(new Uint8Array(100), 7))()]);
        for (let i = 0; i < turns; i++) await new Promise((resolve) => setImmediate(resolve));
        file.close();
        const [only] = await outcome;
        assert.ok(only.status === "fulfilled" || only.reason instanceof Interrupted);
      });
    }
  });
});

it("a server with one slot is asked anew for what lies behind a long gap", async () => {
  const bytes = baseDisk(12 << 20);
  // After one refusal no extra connection is tried, as the clock stands still.
  const fault = (number) => (number === 2 ? { status: 503 } : undefined);
  await withServer({ bytes, etag: '"one"', fault }, ({ origin, requests }) =>
    withClient({}, async (client) => {
      const first = await ResumingReader.open(client, SourceLocation.parse(origin));
      const file = new Connections(first, first, bytes.length);
      await file.readAt(new Uint8Array(10), bytes.length - 10);
      for (const offset of [0, 10 << 20])
        await file.readRun({ offset, length: 10 }, (fill) => fill(new Uint8Array(10), offset));
      assert.match(requests.at(-1).headers.range, /^bytes=10485760-/);
      file.close();
    }),
  );
});
