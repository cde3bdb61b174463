/**
 * Unusual volumes, paths, URLs and responses. Each run ends in a disk or a one-line error, never in a stack trace.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { sampleBytes } from "../support/builders/sample-images.ts";
import {
  runWorker,
  workerPlace,
  withoutWarning,
  type WorkerPlace,
  type WorkerResult,
} from "../support/process/worker.ts";
import { makeAuthority } from "../support/servers/certificates.ts";
import {
  withServer,
  type MisbehavingServer,
  type Fault,
  type ServerSettings,
} from "../support/servers/misbehaving-server.ts";
import { withRawServer, write } from "../support/servers/raw-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";
import { requireIpv6 } from "../support/system/capabilities.ts";

const image = sampleBytes("qcow2/zlib.qcow2");
const imageDisk = sampleBytes("raw/patterned.raw");
const COMPLETE = '{"scratchSpaceRequired":false,"preallocationApplied":false,"message":"Import Complete"}';

type Env = Readonly<Record<string, string>>;

interface Scenario {
  readonly server?: Partial<ServerSettings>;
  readonly prepare?: (place: WorkerPlace) => void;
  readonly env?: (server: MisbehavingServer, place: WorkerPlace) => Env;
}

async function withResult(
  { server: settings, prepare, env }: Scenario,
  check: (result: WorkerResult, place: WorkerPlace, server: MisbehavingServer) => void,
): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const place = workerPlace(folder);
    prepare?.(place);
    await withServer({ bytes: image, etag: '"v1"', ...settings }, async (server) => {
      const source = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${server.origin}/disk` };
      const result = await runWorker(place, { env: { HOME: folder, ...source, ...env?.(server, place) } });
      assert.doesNotMatch(result.log, /"stack"|INTERNAL/);
      check(result, place, server);
    });
  });
}

async function succeeds(scenario: Scenario, expected: Buffer = imageDisk): Promise<readonly string[]> {
  let asked: readonly string[] = [];
  await withResult(scenario, ({ status, message, log }, place, { requests }) => {
    assert.deepEqual([status, withoutWarning(message)], [0, COMPLETE], log);
    const disk = fs.readFileSync(path.join(place.data, "disk.img"));
    assert.ok(disk.subarray(0, expected.length).equals(expected), "the disk differs");
    asked = requests.map(({ path: name }) => name);
  });
  return asked;
}

async function fails(scenario: Scenario, text: RegExp): Promise<void> {
  await withResult(scenario, ({ status, message, log }) => {
    assert.equal(status, 1, log);
    assert.match(message ?? "", text);
    assert.doesNotMatch(log + (message ?? ""), /hunter2/);
  });
}

describe("the worker on an unusual volume", { concurrency: 2 }, () => {
  it("fails when disk.img is a directory", async () => {
    const prepare = ({ data }: WorkerPlace): void => fs.mkdirSync(path.join(data, "disk.img"));
    await fails(
      { prepare },
      /cannot create the disk: \S*disk\.img is a directory\. .* destroy the files in it\. \[TARGET_DENIED\]$/,
    );
  });

  it("replaces a disk.img symlink and leaves its target unchanged", async () => {
    const prepare = ({ data, folder }: WorkerPlace): void => {
      fs.writeFileSync(path.join(folder, "victim"), "precious");
      fs.symlinkSync("../victim", path.join(data, "disk.img"));
    };
    await withResult({ prepare }, ({ status, log }, { data, folder }) => {
      assert.equal(status, 0, log);
      assert.ok(fs.lstatSync(path.join(data, "disk.img")).isFile());
      assert.equal(fs.readFileSync(path.join(folder, "victim"), "utf8"), "precious");
    });
  });

  it("fails when the partial disk's path is a directory or a symlink", async () => {
    for (const make of [
      ({ data }: WorkerPlace): void => fs.mkdirSync(path.join(data, ".disk.img.decant-partial")),
      ({ data }: WorkerPlace): void => fs.symlinkSync("/etc/hostname", path.join(data, ".disk.img.decant-partial")),
    ]) {
      await fails(
        { prepare: make },
        /decant-partial already exists and is not a regular file\. .* destroys any files in it\. \[TARGET_DENIED\]$/,
      );
    }
  });

  it("fails when the volume is missing or is a file", async () => {
    await withResult({ prepare: ({ data }) => fs.rmdirSync(data) }, ({ status, message, log }) => {
      assert.equal(status, 1, log);
      assert.match(message, /^cannot get the free space of \S*data.* \[TARGET_IO\]$/);
    });
    const prepare = ({ data }: WorkerPlace): void => {
      fs.rmdirSync(data);
      fs.writeFileSync(data, "");
    };
    await fails({ prepare }, /target file: cannot create [^:]*disk\.img \(ENOTDIR\)/);
  });
});

describe("the worker with unusable pod files", { concurrency: 2 }, () => {
  it("logs an error when the done file or the termination log cannot be written", async () => {
    const env = (): Env => ({ IMPORTER_DONE_FILE: "/nowhere/done" });
    await withResult({ env }, ({ status, log }) => {
      assert.equal(status, 0);
      assert.match(log, /"error":"cannot make \/nowhere\/done/);
    });
    await withResult({ env: () => ({ DECANT_TERMINATION_LOG: "/" }) }, ({ status, log }) => {
      assert.equal(status, 1);
      assert.match(log, /"error":"cannot write \/ /);
    });
  });

  it("fails when the ready file is a directory", async () => {
    const env = (_: MisbehavingServer, { folder }: WorkerPlace): Env => ({ IMPORTER_READY_FILE: folder });
    await fails({ env }, / is not a regular file \[SOURCE_UNAVAILABLE\]$/);
  });
});

describe("IMPORTER_ENDPOINT", { concurrency: 2 }, () => {
  it("may contain spaces, non-ASCII letters or a fragment, or have no path", async () => {
    for (const [name, asked] of [
      ["/my disk ü.qcow2", "/my%20disk%20%C3%BC.qcow2"],
      ["/disk#part", "/disk"],
      ["", "/"],
    ] as const) {
      const paths = await succeeds({ env: ({ origin }) => ({ IMPORTER_ENDPOINT: origin + name }) });
      assert.equal(paths[0], asked);
    }
  });

  it("may be an IPv6 address", { skip: requireIpv6() }, async () => {
    const head = `HTTP/1.1 200 OK\r\nContent-Length: ${image.length}\r\nConnection: close\r\n\r\n`;
    const answer = async (socket: Parameters<typeof write>[0]): Promise<void> => {
      await write(socket, head);
      await write(socket, image);
      socket.end();
    };
    await withRawServer({ answer, host: "::1" }, async ({ origin }) => {
      await succeeds({ env: () => ({ IMPORTER_ENDPOINT: `${origin}/disk` }) });
    });
  });

  it("is refused when it is not a valid URL for the source type", async () => {
    for (const [source, endpoint, text] of [
      ["http", "file:///etc/passwd", /file:\/\/\/etc\/passwd is not an http or https URL \[USAGE\]$/],
      [
        "s3",
        "https://host/bucket/?key=hunter2",
        /host\/bucket does not name an object: a bucket and a key are required \[USAGE\]$/,
      ],
      ["gcs", "https://host/", /does not name an object/],
      ["registry", "docker://host/Fedora:41", /"Fedora" is not a valid repository name component \(lower case only\)/],
      ["registry", "quay.io/fedora:41", /Invalid image name "quay\.io\/fedora:41", unknown transport/],
    ] as const) {
      await fails({ env: () => ({ IMPORTER_SOURCE: source, IMPORTER_ENDPOINT: endpoint }) }, text);
    }
  });

  it("behind an unreachable proxy fails with an error that names the proxy", async () => {
    // A fixed closed port, because another test could take a free one.
    const proxy = "http://me:hunter2@127.0.0.1:1";
    const dead = { http_proxy: proxy, https_proxy: proxy, IMPORTER_ENDPOINT: "http://images.test/disk" };
    await fails(
      { env: () => dead },
      /http:\/\/images\.test\/disk through the proxy 127\.0\.0\.1:\d+: connect ECONNREFUSED/,
    );
    const unknown = { https_proxy: "http://proxy.invalid:3128", IMPORTER_ENDPOINT: "https://images.test/disk" };
    await fails(
      { env: () => unknown },
      /through the proxy proxy\.invalid:3128: cannot open a tunnel: getaddrinfo ENOTFOUND proxy\.invalid/,
    );
  });
});

describe("the worker with an unusual HTTP response", { concurrency: 2 }, () => {
  it("imports a body of one sector, a doubly gzipped image, and a response with a 12 kB header", async () => {
    const short = Buffer.alloc(512, "\0binary");
    await succeeds({ server: { bytes: short } }, short);
    await succeeds({ server: { bytes: zlib.gzipSync(zlib.gzipSync(image)) } });
    await succeeds({ server: { fault: () => ({ headers: { "x-long": "x".repeat(12_000) } }) } });
  });

  it("fails on an empty body, gzipped or not", async () => {
    for (const bytes of [Buffer.alloc(0), zlib.gzipSync(Buffer.alloc(0))]) {
      await fails({ server: { bytes } }, /could not process image header: .* is empty\. .* \[SOURCE_TRUNCATED\]$/);
    }
  });

  it("does not send credentials or extra headers after a redirect to another origin", async () => {
    await withServer({ bytes: image }, async (other) => {
      const fault = (): Fault => ({ status: 302, headers: { location: `${other.origin}/disk` } });
      const env = (): Env => ({
        IMPORTER_ACCESS_KEY_ID: "me",
        IMPORTER_SECRET_KEY: "hunter2",
        IMPORTER_EXTRA_HEADER_0: "X-Token: hunter3",
      });
      await withResult({ server: { fault }, env }, ({ status, log }, _, { requests }) => {
        assert.equal(status, 0, log);
        const basic = `Basic ${Buffer.from("me:hunter2").toString("base64")}`;
        assert.deepEqual([requests[0]?.headers.authorization, requests[0]?.headers["x-token"]], [basic, "hunter3"]);
        assert.ok(other.requests.length > 0);
        assert.doesNotMatch(JSON.stringify(other.requests), /authorization|x-token|hunter/i);
      });
    });
  });

  it("does not blame the credentials if the target of a redirect refuses the request", async () => {
    await withServer({ bytes: image, fault: () => ({ status: 401 }) }, async (other) => {
      const fault = () => ({ status: 302, headers: { location: `${other.origin}/disk` } });
      await fails({ server: { fault } }, /do not follow a redirect.* use its URL.* \[SOURCE_DENIED\]$/);
    });
  });

  it("fails on headers longer than 128 KiB", async () => {
    const fault = () => ({ headers: { "x-long": "x".repeat(200_000) } });
    await fails({ server: { fault } }, /its headers are longer than 131072 bytes \[SOURCE_UNAVAILABLE\]$/);
  });

  it("fails on a redirect to file://, an empty Location or a redirect loop", async () => {
    for (const [location, text] of [
      ["file:///etc/passwd", /redirects to a location that is not an http or https URL/],
      ["", /has a redirect loop/],
      ["/disk?again=hunter2", /has a redirect loop|redirects more than 10 times/],
    ] as const) {
      await fails({ server: { fault: () => ({ status: 302, headers: { location } }) } }, text);
    }
  });

  it(
    "follows a redirect from HTTPS to HTTP only when a checksum is set",
    { skip: requireTools("openssl") },
    async () => {
      await withTemporaryFolder(async (keys) => {
        const tls = makeAuthority(keys).issue("IP:127.0.0.1");
        await withServer({ bytes: image }, async (plain) => {
          const fault = () => ({ status: 302, headers: { location: `${plain.origin}/disk` } });
          const env = (checksum: string) => (): Env => ({ INSECURE_TLS: "true", IMPORTER_CHECKSUM: checksum });
          await fails(
            { server: { tls, fault }, env: env("") },
            /redirects from https to .*, which is not encrypted\W+Use a URL that stays on https.* \[SOURCE_TLS\]$/,
          );
          const hex = createHash("sha256").update(image).digest("hex");
          await succeeds({ server: { tls, fault }, env: env(`sha256:${hex}`) });
        });
      });
    },
  );
});
