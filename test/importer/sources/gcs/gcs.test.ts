import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { crc32c, gzipSync } from "node:zlib";
import type { ByteStream } from "../../../../formats/helpers/byte-stream.ts";
import { DEFAULT_MEMORY_LIMIT } from "../../../../formats/codecs/codec.ts";
import { errorText } from "../../../../importer/contract/outcome.ts";
import { SourceError } from "../../../../importer/errors.ts";
import { defaultHttpOptions } from "../../../../importer/http/http-options.ts";
import { unwrapSource } from "../../../../importer/sources/unwrap-source.ts";
import { openGcs, type OpenGcsOptions } from "../../../../importer/sources/gcs/gcs.ts";
import { baseDisk } from "../../../support/builders/base-disk.ts";
import { readAll } from "../../../support/fakes/http-client.ts";
import { readRange } from "../../../support/fakes/remote-file.ts";
import { withFakeGcs } from "../../../support/servers/fake-gcs.ts";
import { goProgram } from "../../../support/servers/go-programs.ts";
import { withGoogleAccount, type GoogleAccount } from "../../../support/servers/google-account.ts";
import { withServer } from "../../../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireTools } from "../../../support/tools.ts";

const BYTES = baseDisk(700_001);

// The library reads process.env; hide this machine's credentials from it.
process.env["HOME"] = "/nowhere";
process.env["METADATA_SERVER_DETECTION"] = "none";
delete process.env["GOOGLE_APPLICATION_CREDENTIALS"];

function options(more: Partial<OpenGcsOptions> = {}): OpenGcsOptions {
  return { http: defaultHttpOptions, env: {}, ...more };
}

async function bytesOf(name: string, more: Partial<OpenGcsOptions> = {}): Promise<Buffer> {
  const source = await openGcs(name, options(more));
  try {
    return await readAll(source.stream());
  } finally {
    source.close();
  }
}

/** The x-goog-hash header for `bytes`. */
function hashOf(bytes: Uint8Array): string {
  const sum = Buffer.alloc(4);
  sum.writeUInt32BE(crc32c(bytes));
  return `crc32c=${sum.toString("base64")},md5=1B2M2Y8AsgTpgAmY7PhCfg==`;
}

const fakeGcs = await goProgram("fake-gcs-server");

describe("source: GCS, from fake-gcs-server", { skip: fakeGcs.skip }, () => {
  it("reads an object by URL or gs:// name, whole and in ranges", async () => {
    await withTemporaryFolder(async (folder) => {
      const object = "with/slashes and ü+.raw";
      fs.mkdirSync(path.join(folder, "bucket", "with"), { recursive: true });
      fs.writeFileSync(path.join(folder, "bucket", object), BYTES);
      await withFakeGcs(fakeGcs.path, folder, async (endpoint) => {
        const url = `${endpoint}/bucket/with/slashes%20and%20%C3%BC+.raw`;
        assert.ok((await bytesOf(url)).equals(BYTES));
        const source = await openGcs(`gs://bucket/${object}`, options({ env: { STORAGE_EMULATOR_HOST: endpoint } }));
        assert.deepEqual([source.name, source.size], [`gs://bucket/${object}`, BYTES.length]);
        assert.match(source.headers.get("x-goog-hash") ?? "", /crc32c=/);
        assert.ok((await readAll(source.stream())).equals(BYTES));
        assert.ok(source.download.hasRanges);
        assert.ok(BYTES.subarray(9, 109).equals(await readRange(source.download.file, 9, 100)));
        source.close();
      });
    });
  });

  it("fails with SOURCE_NOT_FOUND for a missing object", async () => {
    await withTemporaryFolder(async (folder) => {
      fs.mkdirSync(path.join(folder, "bucket"));
      fs.writeFileSync(path.join(folder, "bucket", "k"), "k");
      await withFakeGcs(fakeGcs.path, folder, async (endpoint) => {
        const failure = await openGcs(`${endpoint}/bucket/absent`, options()).catch((error: unknown) => error);
        assert.ok(failure instanceof SourceError && failure.code === "SOURCE_NOT_FOUND");
        assert.equal(failure.message, `the object ${endpoint}/bucket/absent does not exist`);
      });
    });
  });
});

describe("source: GCS", () => {
  it("fails at EOF if the CRC-32C differs from x-goog-hash", async () => {
    for (const [bytes, isRight] of [
      [BYTES, true],
      [BYTES.subarray(1), false],
    ] as const) {
      const fault = () => ({ headers: { "x-goog-hash": hashOf(bytes) } });
      await withServer({ bytes: BYTES, etag: '"one"', fault }, async (server) => {
        const outcome = bytesOf(`${server.origin}/b/k`);
        if (isRight) assert.ok((await outcome).equals(BYTES));
        else await assert.rejects(outcome, (error) => error instanceof SourceError && error.code === "SOURCE_CHANGED");
      });
    }
  });

  it("verifies x-goog-hash for a resumed download that is unwrapped or read in order", async () => {
    const large = randomBytes(5 * 1024 * 1024).fill(0, 0, 512);
    const packed = gzipSync(large, { level: 0 });
    const unwrapping = {
      decoders: "auto",
      memoryLimit: DEFAULT_MEMORY_LIMIT,
      format: undefined,
      member: undefined,
      archives: true,
      asOneStream: false,
      wrapStream: (stream: ByteStream) => stream,
    } as const;
    for (const [bytes, told, inOrder] of [
      [packed, packed, false],
      [packed, large, false],
      [large, large, true],
      [large, packed, true],
    ] as const) {
      const fault = () => ({ headers: { "x-goog-hash": hashOf(told) }, cutAfter: 3_000_000 });
      await withServer({ bytes, etag: '"one"', fault }, async (server) => {
        const source = await openGcs(`${server.origin}/b/k`, options());
        const { stream } = await unwrapSource(source, { ...unwrapping, inOrder });
        assert.ok(stream !== undefined);
        if (bytes === told) assert.ok((await readAll(stream)).equals(large));
        else
          await assert.rejects(readAll(stream), (error) => {
            return error instanceof SourceError && error.code === "SOURCE_CHANGED";
          });
        assert.equal(server.requests.filter(({ headers }) => headers.range !== undefined).length, 1);
        await stream.close();
        source.close();
      });
    }
  });

  it("passes the hash check after a resume", async () => {
    const fault = (number: number) => ({
      headers: { "x-goog-hash": hashOf(BYTES) },
      ...(number === 1 ? { cutAfter: 300_000 } : {}),
    });
    await withServer({ bytes: BYTES, etag: '"one"', fault }, async (server) => {
      assert.ok((await bytesOf(`${server.origin}/b/k`)).equals(BYTES));
      assert.equal(server.requests.length, 2);
    });
  });

  it("requests a gzip-encoded object as stored, and skips the hash check if it was transcoded", async () => {
    const packed = gzipSync(BYTES);
    const hash = { "x-goog-hash": hashOf(packed), "x-goog-stored-content-encoding": "gzip" };
    const asStored = () => ({ bytes: packed, headers: { ...hash, "content-encoding": "gzip" } });
    await withServer({ bytes: BYTES, etag: '"one"', fault: asStored }, async (server) => {
      assert.ok((await bytesOf(`${server.origin}/b/k`)).equals(packed));
      assert.equal(server.requests[0]?.headers["accept-encoding"], "gzip");
    });
    await withServer({ bytes: BYTES, etag: '"one"', fault: () => ({ headers: hash }) }, async (server) => {
      assert.ok((await bytesOf(`${server.origin}/b/k`)).equals(BYTES));
    });
  });

  it("ignores a malformed x-goog-hash", async () => {
    for (const hash of ["", "crc32c=", "crc32c=AAAA", "md5=AAAAAA==", "xcrc32c=AAAAAA=="]) {
      const fault = () => ({ headers: { "x-goog-hash": hash } });
      await withServer({ bytes: BYTES, etag: '"one"', fault }, async (server) => {
        assert.ok((await bytesOf(`${server.origin}/b/k`)).equals(BYTES), hash);
      });
    }
  });

  it("mentions missing credentials after an anonymous request gets 403", async () => {
    await withServer({ bytes: BYTES, fault: () => ({ status: 403 }) }, async (server) => {
      const failure = await bytesOf(`${server.origin}/b/k`).catch((error: unknown) => error);
      assert.ok(failure instanceof SourceError && failure.code === "SOURCE_DENIED");
      assert.match(errorText(failure), /is denied \(403\)\. No credentials were found/);
    });
  });
});

describe("source: GCS with credentials", { skip: requireTools("openssl") }, () => {
  const withAccount = async (use: (account: GoogleAccount) => Promise<void>): Promise<void> =>
    await withTemporaryFolder(async (folder) => await withGoogleAccount(folder, use));

  it("sends the service account's token with every request, and renews it after a 401", async () => {
    await withAccount(async ({ file, http, asked }) => {
      const fault = (number: number) => (number === 2 ? { status: 401 } : undefined);
      await withServer({ bytes: BYTES, etag: '"one"', fault }, async (server) => {
        const source = await openGcs(`${server.origin}/b/k`, options({ credentialsFile: file, http }));
        assert.ok(source.download.hasRanges);
        await readRange(source.download.file, 0, 100);
        source.close();
        const sent = server.requests.map(({ headers }) => headers.authorization);
        assert.deepEqual(sent, ["Bearer token-1", "Bearer token-1", "Bearer token-2"]);
        assert.equal(asked(), 2);
        await bytesOf(`${server.origin}/b/k`, { env: { GOOGLE_APPLICATION_CREDENTIALS: file }, http });
        assert.equal(server.requests.at(-1)?.headers.authorization, "Bearer token-3");
      });
    });
  });

  it("does not reveal the token in an error", async () => {
    await withAccount(async ({ file, http }) => {
      await withServer({ bytes: BYTES, fault: () => ({ status: 403 }) }, async (server) => {
        const name = `${server.origin}/b/k?token=token-1`;
        const failure = await bytesOf(name, { credentialsFile: file, http }).catch((error: unknown) => error);
        assert.ok(failure instanceof SourceError && failure.code === "SOURCE_DENIED");
        assert.ok(!inspect(failure, { depth: 10, showHidden: true }).includes("token-1"));
      });
    });
  });

  it("sends default credentials only to Google, and retries anonymously after a 403", async () => {
    await withAccount(async ({ file, http }) => {
      process.env["GOOGLE_APPLICATION_CREDENTIALS"] = file;
      try {
        const fault = (number: number) => (number === 1 ? { status: 403 } : undefined);
        await withServer({ bytes: BYTES, etag: '"one"', fault }, async (server) => {
          const proxies = { ...http.proxies, http: server.origin };
          const name = "http://storage.googleapis.com/b/k";
          assert.ok((await bytesOf(name, { http: { ...http, proxies } })).equals(BYTES));
          const sent = server.requests.map(({ headers }) => headers.authorization);
          assert.deepEqual(sent, ["Bearer token-1", undefined]);
          await bytesOf(`${server.origin}/b/k`, { http });
          assert.equal(server.requests.at(-1)?.headers.authorization, undefined);
        });
      } finally {
        delete process.env["GOOGLE_APPLICATION_CREDENTIALS"];
      }
    });
  });
});
