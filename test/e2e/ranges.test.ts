/**
 * decant convert from servers that support range requests: the disk is correct however often the connection drops, few
 * bytes are fetched twice, and nothing is spilled.
 */
import assert from "node:assert/strict";
import { createHash, randomFillSync } from "node:crypto";
import fs from "node:fs";
import type { IncomingMessage } from "node:http";
import path from "node:path";
import { before, describe, it } from "node:test";
import zlib from "node:zlib";
import type { ConvertJson } from "../../cmd/convert.ts";
import { OVERLAP_LENGTH } from "../../importer/download/overlap.ts";
import { EVERY_COMPRESSION, EVERY_FORMAT, imageIn } from "../support/builders/all-formats.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { convertWithoutScratch } from "../support/drivers/convert-without-scratch.ts";
import { randomNumbers } from "../support/fakes/delayed-access.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { startDecant, until } from "../support/process/start-decant.ts";
import {
  withServer,
  type MisbehavingServer,
  type Fault,
  type ServerSettings,
} from "../support/servers/misbehaving-server.ts";
import { withNginx } from "../support/servers/nginx.ts";
import { withRawServer } from "../support/servers/raw-server.ts";
import { withFolder, withLoopDevice } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { threadLog } from "../support/process/thread-log.ts";

const MIB = 1024 * 1024;
const CUTS = 20;

/** The client's buffer for a response body (body-reader.ts). */
const BODY_BUFFER = 256 * 1024;

/** The most that both ends' socket buffers can hold of an abandoned loopback connection. */
const SOCKET_BUFFERS = 12 * MIB;

/** Extra bytes for connection tuning: pauses after drops look like a slow network, so responses get split. */
const TUNING = 3 * SOCKET_BUFFERS;

/** Makes any unhandled rejection fatal, and keeps the network guard. */
const STRICT = { NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --unhandled-rejections=strict` };

interface Cutting {
  readonly settings: Pick<ServerSettings, "fault">;
  /** The number of drops still to come. */
  readonly left: () => number;
}

/** Drops the connection once at each of `CUTS` random offsets. */
function cutting(size: number, seed: number, resets: boolean): Cutting {
  const random = randomNumbers(seed);
  const places = new Set(Array.from({ length: CUTS }, () => Math.floor(random() * size)));
  const fault = (_: number, request: IncomingMessage): Fault | undefined => {
    const [start = 0, last = size - 1] = (/(\d+)-(\d*)/.exec(request.headers.range ?? "")?.slice(1) ?? [])
      .filter((text) => text !== "")
      .map(Number);
    const place = Math.min(...[...places].filter((at) => at > start && at <= last));
    if (place === Infinity) return undefined;
    places.delete(place);
    return { cutAfter: place - start, resets };
  };
  return { settings: { fault }, left: () => places.size };
}

interface Converted {
  readonly result: ConvertJson;
  readonly server: MisbehavingServer;
}

/** Converts from a server with `settings` in a child process, and checks the disk's digest. */
async function converting(
  settings: ServerSettings,
  args: readonly string[],
  digest: string,
  use: (converted: Converted) => void,
): Promise<void> {
  await withFolder(async (folder) => {
    await withServer(settings, async (server) => {
      const target = path.join(folder, "disk.raw");
      const command = ["convert", "--json", ...args, `${server.origin}/disk`, target];
      const { status, stdout, stderr } = await runDecant(command, { env: STRICT });
      assert.equal(status, 0, stderr + stdout);
      assert.equal(sha256(fs.readFileSync(target)), digest, "the disk");
      use({ result: JSON.parse(stdout) as ConvertJson, server });
    });
  });
}

/** A reset can discard the response's headers, and a drop can hit a response that was being abandoned. */
function assertResumes({ resumes }: ConvertJson): void {
  assert.ok(resumes > CUTS / 2 && resumes <= CUTS, `${resumes} resumes`);
}

function sha256(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

function hasRange({ headers }: { readonly headers: IncomingMessage["headers"] }): boolean {
  return headers.range !== undefined;
}

/** Incompressible bytes, behind a first sector that cannot show a signature by chance. */
function noise(length: number): Buffer {
  const piece = randomFillSync(Buffer.alloc(10 * MIB + 4096));
  return Buffer.alloc(length, piece).fill(0, 0, 512);
}

describe("a 300 MB download whose connection drops 20 times", () => {
  const size = 300_000_256; // whole sectors
  let bytes: Buffer = Buffer.alloc(0);
  let digest = "";
  before(() => {
    bytes = noise(size);
    digest = sha256(bytes);
  });

  it("resumes with range requests, refetching at most 36 MiB", async () => {
    const { settings, left } = cutting(size, 1, false);
    await converting({ bytes, etag: '"v1"', ...settings }, [], digest, ({ result, server }) => {
      assert.equal(left(), 0);
      assertResumes(result);
      assert.deepEqual([result.bytesRead, result.spilled, result.warnings], [size, false, []]);
      assert.equal(server.requests.filter((request) => !hasRange(request)).length, 1);
      assert.ok(server.served() <= size + TUNING, `${server.served() - size} bytes too many`);
      assert.ok(server.requests.length < 150, `${server.requests.length} requests`);
      assert.ok(result.maxRssBytes < 300 * MIB, `${result.maxRssBytes} bytes of memory`);
    });
  });

  it("resumes a rate-limited gzip stream, refetching at most one buffer per drop", async () => {
    const gz = zlib.gzipSync(bytes, { level: 0 });
    const { settings, left } = cutting(gz.length, 2, false);
    const args = ["--limit-rate", "100G"]; // a rate-limited compressed file uses a single GET
    await converting({ bytes: gz, etag: '"v1"', ...settings }, args, digest, ({ result, server }) => {
      assert.equal(left(), 0);
      assert.equal(result.resumes, CUTS);
      assert.ok(server.served() <= gz.length + CUTS * BODY_BUFFER, `${server.served() - gz.length} bytes too many`);
      assert.equal(server.requests.length, 1 + CUTS);
      assert.ok(result.maxRssBytes < 300 * MIB, `${result.maxRssBytes} bytes of memory`);
    });
  });
});

describe("range requests that are reset 20 times", () => {
  it("resume from the last byte received", async () => {
    const bytes = noise(48 * MIB);
    const { settings, left } = cutting(bytes.length, 4, true);
    await converting({ bytes, etag: '"v1"', ...settings }, [], sha256(bytes), ({ result, server }) => {
      assert.equal(left(), 0);
      assertResumes(result);
      const lost = SOCKET_BUFFERS + CUTS * SOCKET_BUFFERS;
      assert.ok(server.served() <= bytes.length + lost, `${server.served() - bytes.length} bytes too many`);
    });
  });
});

describe("a gzip download whose connection drops 20 times", { concurrency: true }, () => {
  const plain = noise(24 * MIB);
  const gz = zlib.gzipSync(plain, { level: 0 });

  for (const [what, resets, etag, lost] of [
    ["closed, with an ETag", false, '"v1"', 0],
    ["reset, with an ETag", true, '"v1"', SOCKET_BUFFERS],
    ["closed, without a validator", false, undefined, OVERLAP_LENGTH],
  ] as const) {
    it(`refetches at most one buffer per drop: ${what}`, async () => {
      const { settings, left } = cutting(gz.length, 3, resets);
      await converting({ bytes: gz, etag, ...settings }, [], sha256(plain), ({ result, server }) => {
        assert.equal(left(), 0);
        assertResumes(result);
        assert.deepEqual([result.bytesRead, result.spilled, result.wrappers], [gz.length, false, ["gzip"]]);
        const first = etag === undefined ? 0 : TUNING;
        assert.ok(server.served() <= gz.length + first + CUTS * lost, `${server.served() - gz.length} bytes too many`);
      });
    });
  }
});

describe("decant convert from a URL", { skip: requireTools("qemu-img", "xz", "zstd") }, () => {
  /** Large enough for range requests and worker threads in every format. */
  const large = baseDisk(24 * MIB);
  noise(4 * MIB).copy(large, 2 * MIB);
  noise(5 * MIB).copy(large, 12 * MIB);
  const small = baseDisk(4 * MIB);

  const compressions = Object.entries(EVERY_COMPRESSION);
  for (const [index, row] of EVERY_FORMAT.entries()) {
    const { name, format } = row;
    // test/oracle/convert.test.ts has every pair of format and compression.
    const [extension, compress] = compressions[index % compressions.length] ?? assert.fail();

    it(`reads ${name} in at most nine requests, without spilling`, async () => {
      const { image, raw } = imageIn(row, large);
      await convertFromServer([], image, raw, ({ result, server }) => {
        const [first, ...others] = server.requests;
        assert.equal(first?.headers.range, undefined);
        assert.ok(others.length <= 8 && others.every(hasRange), `${others.length} more requests`);
        assert.deepEqual([result.format, result.wrappers, result.resumes], [format, [], 0]);
        assert.ok(server.served() < image.length + SOCKET_BUFFERS);
      });
    });

    it(`reads ${name} inside ${extension} with one GET, without spilling`, async () => {
      const { image, raw } = imageIn(row, small);
      await convertFromServer(["--threads", "1"], compress(image), raw, ({ result, server }) => {
        assert.equal(server.requests.length, 1);
        assert.equal(result.wrappers.length, 1);
      });
    });
  }

  it("reads a qcow2 from nginx with range requests", { skip: requireTools("nginx") }, async () => {
    await withFolder(async (folder) => {
      const image = imageOf(large, "qcow2");
      fs.writeFileSync(path.join(folder, "disk.qcow2"), image);
      await withNginx(folder, {}, async ({ port, log }) => {
        const target = path.join(folder, "disk.raw");
        const url = `http://127.0.0.1:${port}/disk.qcow2`;
        const { status, stderr } = await runDecant(["convert", "--json", url, target], { env: STRICT });
        assert.equal(status, 0, stderr);
        assert.ok(fs.readFileSync(target).equals(large));
        await until(() => log().length > 1);
        const ranged = log().filter((line) => line.includes("bytes="));
        assert.ok(
          ranged.length > 0 && ranged.every((line) => line.startsWith("GET /disk.qcow2 206 ")),
          log().join("\n"),
        );
      });
    });
  });
});

describe("nginx that limits the rate of each connection", { skip: requireTools("nginx"), concurrency: true }, () => {
  const disk = noise(40 * MIB);
  for (const [name, bytes] of Object.entries({ raw: disk, gzip: zlib.gzipSync(disk, { level: 0 }) })) {
    it(`is read over several connections: ${name}`, async () => {
      await withFolder(async (folder) => {
        fs.writeFileSync(path.join(folder, "image"), bytes);
        await withNginx(folder, { directives: "limit_rate 1m;" }, async ({ port, log }) => {
          const target = path.join(folder, "disk.raw");
          const { status, stderr } = await runDecant(["convert", `http://127.0.0.1:${port}/image`, target], {
            env: STRICT,
          });
          assert.equal(status, 0, stderr);
          assert.ok(fs.readFileSync(target).equals(disk));
          assert.ok(log().filter((line) => line.includes(" 206 ")).length >= 4, log().join("\n"));
        });
      });
    });
  }
});

describe("nginx with limit_conn", { skip: requireTools("nginx"), concurrency: true }, () => {
  for (const most of [2, 1]) {
    it(`the download backs off after 503s and completes with ${most} connection(s) allowed`, async () => {
      await withFolder(async (folder) => {
        const disk = noise(24 * MIB);
        fs.writeFileSync(path.join(folder, "disk.qcow2"), imageOf(disk, "qcow2"));
        const directives = `limit_conn all ${most}; limit_rate ${most === 1 ? 4 : 1}m; limit_rate_after 256k;`;
        const zone = "limit_conn_zone $binary_remote_addr zone=all:1m;";
        await withNginx(folder, { directives, zone }, async ({ port, log }) => {
          const target = path.join(folder, "disk.raw");
          const url = `http://127.0.0.1:${port}/disk.qcow2`;
          const { status, stderr } = await runDecant(["convert", "--json", url, target], { env: STRICT });
          assert.equal(status, 0, stderr);
          assert.ok(fs.readFileSync(target).equals(disk));
          const refused = log().filter((line) => line.includes(" 503 ")).length;
          assert.ok(refused > 0, "the limit was never reached");
          assert.ok(refused < 60, `refused ${refused} times`);
        });
      });
    });
  }
});

/** Converts from a server that supports ranges, and asserts that no other file is created. */
async function convertFromServer(
  args: readonly string[],
  image: Buffer,
  expected: Buffer,
  use: (converted: Converted) => void,
): Promise<void> {
  await withServer({ bytes: image, etag: '"v1"' }, async (server) => {
    use({ result: await convertWithoutScratch([...args, `${server.origin}/image`], expected), server });
  });
}

describe("a stalled server", () => {
  const bytes = baseDisk(12 * MIB);

  it("before the response headers: one SIGINT ends the conversion", async () => {
    await withFolder(async (folder) => {
      await withRawServer({ answer: () => undefined }, async (server) => {
        const decant = startDecant(["convert", `${server.origin}/disk`, "disk.raw"], { cwd: folder, env: STRICT });
        await until(() => server.requests.length === 1);
        decant.child.kill("SIGINT");
        const { status, stderr } = await decant.ended;
        assert.deepEqual([status, stderr], [130, "decant: interrupted [INTERRUPTED]\n"]);
        assert.deepEqual(fs.readdirSync(folder), []);
      });
    });
  });

  it("during range requests: one SIGTERM ends the conversion and its thread", async (context) => {
    const { env, started } = threadLog(context);
    const fault = (number: number): Fault | undefined => ({
      ...(number === 1 && { cutAfter: 3 * MIB }),
      ...(number > 2 && { stallAfter: 1000 }),
    });
    await withFolder(async (folder) => {
      await withServer({ bytes, etag: '"v1"', fault }, async (server) => {
        const args = ["convert", `${server.origin}/disk`, "disk.raw"];
        const decant = startDecant(args, {
          cwd: folder,
          env: { ...env, NODE_OPTIONS: `${env.NODE_OPTIONS} --unhandled-rejections=strict` },
        });
        await until(() => server.requests.length >= 3 && started() > 0);
        decant.child.kill("SIGTERM");
        const { status, stderr } = await decant.ended;
        assert.deepEqual([status, stderr], [130, "decant: interrupted [INTERRUPTED]\n"]);
        assert.deepEqual(fs.readdirSync(folder), []);
      });
    });
  });

  it("is abandoned after --stall-timeout, and the download resumes on a new connection", async () => {
    const fault = (number: number): Fault | undefined => (number === 1 ? { stallAfter: 3 * MIB } : undefined);
    await converting({ bytes, etag: '"v1"', fault }, ["--stall-timeout", "1"], sha256(bytes), ({ result }) => {
      assert.ok(result.resumes >= 1);
    });
  });
});

describe("--assume-zero", { skip: requireLoopDevices() }, () => {
  it("no longer applies when the source changes and the import restarts on a written device", async () => {
    const old = noise(8 * MIB);
    const next = baseDisk(8 * MIB);
    const [oldGz, nextGz] = [zlib.gzipSync(old, { level: 0 }), zlib.gzipSync(next, { level: 0 })];
    await withLoopDevice({ size: 8 * MIB, fill: "zeros" }, async (device, backing) => {
      const fault = (number: number): Fault => {
        return number === 1 ? { bytes: oldGz, cutAfter: 6 * MIB } : { bytes: nextGz, headers: { etag: '"v2"' } };
      };
      await withServer({ bytes: oldGz, etag: '"v1"', fault }, async (server) => {
        const { status, stdout } = await runDecant([
          "convert",
          "--json",
          "--assume-zero",
          `${server.origin}/disk`,
          device,
        ]);
        assert.equal(status, 0, stdout);
        const { warnings } = JSON.parse(stdout) as ConvertJson;
        assert.deepEqual(
          warnings.map(({ code }) => code),
          ["SOURCE_RESTARTED"],
        );
      });
      assert.ok(fs.readFileSync(backing).equals(next));
    });
  });
});
