/**
 * The progress metric for sources other than plain HTTP, read while the server stalls halfway.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import https from "node:https";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { scrapeProgress } from "../../controller/reconcile/progress.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { buildImage, buildLayer, file } from "../support/builders/container-image.ts";
import { buildTar } from "../support/builders/tar.ts";
import { volumeFiles, startWorker, workerPlace } from "../support/process/worker.ts";
import { withServer, type Fault } from "../support/servers/misbehaving-server.ts";
import { freePort } from "../support/servers/server-process.ts";
import { withStubRegistry } from "../support/servers/stub-registry.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const MIB = 1024 * 1024;
const disk = baseDisk(8 * MIB);
const half = (): Fault => ({ stallAfter: 4 * MIB, ignoresRange: true });

type Env = Readonly<Record<string, string>>;
type Serve = (use: (env: Env) => Promise<void>) => Promise<void>;

const over =
  (source: string, bytes: Buffer, more: Env = {}): Serve =>
  async (use) => {
    await withServer({ bytes, etag: '"v1"', fault: half }, async ({ origin }) => {
      await use({ IMPORTER_SOURCE: source, IMPORTER_ENDPOINT: `${origin}/bucket/disk`, ...more });
    });
  };

/** As KubeVirt's export server sends it. Stored blocks keep the two halves the same size. */
const withoutLength =
  (bytes: Buffer, claimed: string, more: Env = {}): Serve =>
  async (use) => {
    const fault = (): Fault => ({
      ...half(),
      framing: "chunked",
      headers: { "x-decompressed-content-length": claimed },
    });
    await withServer({ bytes: gzipSync(bytes, { level: 0 }), fault }, async ({ origin }) => {
      await use({ IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${origin}/disk.img.gz`, ...more });
    });
  };

const registry: Serve = async (use) => {
  const image = buildImage([buildLayer([file("disk/disk.img", disk)], "none")], { architecture: "amd64" });
  const fault = (asked: string): Fault | undefined => {
    return asked.includes("/blobs/") && (image.blobs.get(asked.split("/").at(-1) ?? "")?.length ?? 0) > MIB
      ? half()
      : undefined;
  };
  await withStubRegistry({ images: { "disk:1": image }, fault }, async ({ host }) => {
    await use({ IMPORTER_SOURCE: "registry", IMPORTER_ENDPOINT: `docker://${host}/disk:1`, INSECURE_TLS: "true" });
  });
};

describe("a worker whose server asks for a pause", () => {
  const withPause = (seconds: number, use) =>
    withServer({ bytes: disk, fault: () => ({ status: 429, headers: { "retry-after": String(seconds) } }) }, (server) =>
      withTemporaryFolder(async (folder) => {
        const port = await freePort();
        const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: server.origin, DECANT_METRICS_PORT: String(port) };
        await use(startWorker(workerPlace(folder), { env }), port);
      }),
    );

  it("tells the controller what it waits for", () =>
    withPause(120, async ({ child, ended }, port) => {
      let waitingFor;
      while (waitingFor === undefined && child.exitCode === null) {
        await sleep(50);
        waitingFor = (await scrapeProgress({ host: "127.0.0.1", port, ownerUid: "owner" }))?.waitingFor;
      }
      child.kill("SIGTERM");
      await ended;
      assert.equal(waitingFor, "the server (HTTP 429, retry after 2 min 00 s)");
    }));

  it("ends with the time to return if the pause is too long", () =>
    withPause(3000, async ({ ended }) => {
      assert.match((await ended).message, /got 429\..* a pause of 3000 seconds\. .* again after .* UTC/);
    }));
});

describe("the worker's progress metric", { concurrency: 2 }, () => {
  for (const [name, serve] of [
    ["S3", over("s3", disk)],
    ["Google Cloud Storage", over("gcs", disk)],
    ["a registry", registry],
    ["a compressed stream with X-Decompressed-Content-Length", withoutLength(disk, String(disk.length))],
    [
      "such an archive",
      withoutLength(Buffer.from(buildTar([file("a", disk)])), String(disk.length), { IMPORTER_CONTENTTYPE: "archive" }),
    ],
    ["an archive", over("http", Buffer.from(buildTar([file("a", disk)])), { IMPORTER_CONTENTTYPE: "archive" })],
  ] as const) {
    it(`rises to about 50 % when half of the bytes have arrived: ${name}`, async () => {
      await withTemporaryFolder(async (folder) => {
        await serve(async (env) => {
          const place = workerPlace(folder);
          const port = await freePort();
          const own = { HOME: folder, OWNER_UID: "uid-1", DECANT_METRICS_PORT: String(port) };
          const { child, ended } = startWorker(place, { env: { ...env, ...own } });
          const seen: number[] = [];
          // Slightly under 50 %, because the last blocks may not be written yet.
          while ((seen.at(-1) ?? 0) < 45 && child.exitCode === null) {
            await sleep(50);
            const percent = await askForProgress(port);
            if (percent !== undefined) seen.push(percent);
          }
          child.kill("SIGTERM");
          const { log } = await ended;
          assert.ok((seen.at(-1) ?? 0) >= 45 && (seen.at(-1) ?? 0) <= 51, `${String(seen)}; ${log}`);
          assert.deepEqual(
            seen,
            seen.toSorted((a, b) => a - b),
          );
          assert.equal(fs.existsSync(`${place.data}/disk.img`), false, String(volumeFiles(place)));
        });
      });
    });
  }
});

describe("X-Decompressed-Content-Length", { concurrency: 2 }, () => {
  for (const claimed of ["1", String(2 ** 50), "-1", "many"]) {
    it(`is no check: ${claimed}`, async () => {
      const fault = (): Fault => ({ framing: "chunked", headers: { "x-decompressed-content-length": claimed } });
      await withServer({ bytes: gzipSync(disk), fault }, ({ origin }) =>
        withTemporaryFolder(async (folder) => {
          const place = workerPlace(folder);
          const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: origin, IMPORTER_IMAGE_SIZE: "" };
          const { status, log } = await startWorker(place, { env }).ended;
          assert.equal(status, 0, log);
          assert.ok(fs.readFileSync(`${place.data}/disk.img`).equals(disk));
        }),
      );
    });
  }
});

/** Undefined until the metrics server is up. */
async function askForProgress(port: number): Promise<number | undefined> {
  return await new Promise((resolve) => {
    https
      .get({ port, host: "127.0.0.1", path: "/metrics", rejectUnauthorized: false, agent: false }, (response) => {
        let page = "";
        response.setEncoding("utf8").on("data", (text: string) => (page += text));
        response.on("end", () => {
          const percent = /^kubevirt_cdi_import_progress_total\{ownerUID="uid-1"\} (\d{1,3}\.?\d*)$/m.exec(page)?.[1];
          resolve(percent === undefined ? undefined : Number(percent));
        });
      })
      .on("error", () => resolve(undefined));
  });
}
