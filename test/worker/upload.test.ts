/**
 * The upload worker as a process, called as the proxy calls it.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { CONTROLLER_IDENTITY, RETIRE_PATH, STATE_PATH, workerIdentity } from "../../importer/contract/transfer.ts";
import { partitionedDisk } from "../inputs/input-builder.ts";
import { EVERY_FORMAT, imageIn } from "../support/builders/all-formats.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { noise } from "../support/builders/noise.ts";
import { buildQcow2, dataFirst } from "../support/builders/qcow2.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { buildTar } from "../support/builders/tar.ts";
import { until } from "../support/process/start-decant.ts";
import {
  TARGET_UID,
  UPLOAD_COMPLETE,
  assertEnding,
  assertUploaded,
  diskIn,
  loggedNumber,
  openRequest,
  send,
  withTransferSite,
  write,
  type Reply,
  type UploadWorker,
} from "../support/process/transfer-workers.ts";
import { volumeFiles } from "../support/process/worker.ts";
import { withLoopDevice, withTmpfs } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireMounts, requireTools } from "../support/tools.ts";

const MIB = 1024 * 1024;
const image = sampleBytes("qcow2/zlib.qcow2");
const patterned = sampleBytes("raw/patterned.raw");
const raw = noise(0, 4 * MIB);
const options = { skip: requireTools("openssl"), concurrency: 2 };

async function untilLogged(worker: UploadWorker, text: string, times = 1): Promise<void> {
  await until(() => worker.log().split(text).length > times);
}

function formOf(name: string, content: Buffer, end = "\r\n--b--\r\n"): Buffer {
  const head = `--b\r\nContent-Disposition: form-data; name="${name}"; filename="x"\r\n\r\n`;
  return Buffer.concat([Buffer.from(head), content, Buffer.from(end)]);
}

describe(
  "the upload worker converts without spilling",
  { ...options, skip: requireTools("openssl", "qemu-img") },
  () => {
    const convert = async (body: Buffer, expected: Buffer): Promise<void> => {
      await withTransferSite(async (site) => {
        const worker = await site.upload();
        const { status, text } = await send(worker.endpoint, body);
        assert.deepEqual([status, text], [200, ""]);
        await assertUploaded(worker, expected);
        assert.equal(loggedNumber(worker.log(), "spilledBytes"), 0);
      });
    };
    for (const [index, format] of EVERY_FORMAT.entries()) {
      // Decompression does not depend on the disk format, so the formats take turns.
      const isCompressed = index % 2 === 1;
      it(`${format.name}${isCompressed ? " in zstd" : ""}`, async () => {
        const made = imageIn(format, baseDisk(2 * MIB));
        await convert(isCompressed ? zlib.zstdCompressSync(made.image) : made.image, made.raw);
      });
    }
    for (const name of [
      "xz/patterned.qcow2.xz",
      "bzip2/patterned.raw.bz2",
      "gzip/patterned.tar.gz",
      "zip/patterned.zip",
      "ova/sample.ova",
    ]) {
      it(name, () => convert(sampleBytes(name), patterned));
    }
  },
);

describe("a POST to the upload worker", options, () => {
  it("with a bad image gets 400 with the cause and leaves nothing, and the next one succeeds", async () => {
    await withTransferSite(async (site) => {
      const worker = await site.upload(site.place(), { env: { IMPORTER_IMAGE_SIZE: "68Mi" } });
      const gzip = zlib.gzipSync(raw);
      const cut = partitionedDisk(2 * MIB).subarray(0, MIB);
      const refusals: [body: Buffer, headers: Record<string, string>, code: string, cause: RegExp][] = [
        [
          buildQcow2({ size: 1024 * MIB }),
          {},
          "TARGET_TOO_SMALL",
          /effective image size \D* size to at least 1086Mi, then delete its PVC.* 1086Mi would work/,
        ],
        [zlib.gzipSync(Buffer.alloc(80 * MIB, 1)), {}, "TARGET_TOO_SMALL", /at least .* full uncompressed size/],
        [
          buildTar(["a", "b"].map((name) => ({ name, content: Buffer.from("text") }))),
          {},
          "FORMAT_UNSUPPORTED",
          /upload --member or the annotation .* set contentType: archive/,
        ],
        [sampleBytes("qcow2/backing-file.qcow2"), {}, "FORMAT_UNSUPPORTED", /backing file/],
        [Buffer.from(gzip).fill(0, MIB, MIB + 9), {}, "FORMAT_CORRUPT", /gzip/],
        [image, { "x-decant-checksum": "0".repeat(64) }, "SOURCE_CHECKSUM", /sha256 is/],
        [cut, { "x-decant-checksum": hash("sha256", cut) }, "FORMAT_INVALID", /RAW_SHORTER_THAN_LAYOUT/],
        [image, { "x-decant-format": "qed" }, "USAGE", /unknown disk format/],
        [image, { "x-decant-encoding": "sparse" }, "SOURCE_CHANGED", /invalid frame/],
        [Buffer.alloc(0), {}, "SOURCE_TRUNCATED", /empty/],
      ];
      for (const [body, headers, code, cause] of refusals) {
        const reply = await send({ ...worker.endpoint, headers }, body);
        assert.deepEqual(
          [reply.status, reply.headers["x-decant-error"], volumeFiles(worker.place)],
          [400, code, []],
          reply.text,
        );
        assert.match(reply.text, cause);
      }
      await untilLogged(worker, "effective image size is larger than the reported available");
      assert.equal((await send({ ...worker.endpoint, path: "/v1alpha1/upload-async" }, image)).status, 200);
      await assertUploaded(worker, Buffer.concat([patterned], 64 * MIB));
    });
  });

  it("that is too large is refused from its first bytes", async () => {
    await withTransferSite(async (site) => {
      const { endpoint } = await site.upload(site.place(), { env: { IMPORTER_IMAGE_SIZE: "64Mi" } });
      const headers = { "content-length": 1024 * MIB };
      const { request, reply } = openRequest({ ...endpoint, method: "POST", path: "/v1beta1/upload", headers });
      request.write(raw);
      assert.match((await reply).text, /is larger .* 1086Mi would work/);
    });
  });

  it("that is aborted or idle fails, and a concurrent one gets 503", async () => {
    await withTransferSite(async (site) => {
      const worker = await site.upload(site.place(), { env: { DECANT_STALL_SECONDS: "5" } });
      const post = { ...worker.endpoint, method: "POST", path: "/v1beta1/upload" };
      const bodies = [
        [raw, { "content-length": raw.length + 1 }],
        [raw, {}],
        [image, {}],
      ] as const;
      for (const [index, [body, headers]] of bodies.entries()) {
        const { request } = openRequest({ ...post, headers });
        await write(request, body);
        await untilLogged(worker, "upload started", index + 1);
        request.destroy();
        await untilLogged(worker, "the upload failed", index + 1);
        assert.deepEqual(volumeFiles(worker.place), []);
      }
      const idle = openRequest(post);
      await write(idle.request, raw);
      await untilLogged(worker, "upload started", 4);
      assert.equal((await send(post, image)).status, 503);
      assert.match((await idle.reply).text, /timed out \(idle for 5 s\)/);
      assert.equal((await send(post, Buffer.concat([image, raw]))).status, 200);
      await assertUploaded(worker, patterned);
    });
  });

  it("of a multipart form succeeds only with a complete part named file", async () => {
    await withTransferSite(async (site) => {
      const worker = await site.upload();
      const headers = { "content-type": "multipart/form-data; boundary=b" };
      const post = { ...worker.endpoint, path: "/v1beta1/upload-form-async", headers };
      assert.match((await send(post, formOf("other", raw))).text, /no part named "file"/);
      assert.equal((await send({ ...post, headers: {} }, raw)).status, 400);
      assert.equal((await send(post, formOf("file", raw, ""))).status, 400);
      assert.deepEqual(volumeFiles(worker.place), []);
      assert.equal((await send(post, formOf("file", raw))).status, 200);
      await assertUploaded(worker, raw);
    });
  });

  it("of an archive extracts it, and leaves no files when it fails", async () => {
    await withTransferSite(async (site) => {
      const worker = await site.upload(site.place(), { env: { IMPORTER_CONTENTTYPE: "archive" } });
      const post = { ...worker.endpoint, path: "/v1beta1/upload-archive" };
      const broken = buildTar([
        { name: "first", content: raw },
        { name: "../outside", content: raw },
      ]);
      assert.match((await send(post, broken)).text, /outside/);
      assert.equal((await send(post, zlib.gzipSync(buildTar([{ name: "second", content: image }])))).text, "");
      assertEnding(await worker.ended, '{"preallocationApplied":false,"message":"Upload Complete"}');
      assert.deepEqual(volumeFiles(worker.place), ["second"]);
      assert.ok(fs.readFileSync(path.join(worker.place.data, "second")).equals(image));
    });
  });

  it("writes a block volume, and zeroes its first MiB after a failure", { skip: requireLoopDevices() }, async () => {
    await withTransferSite(async (site) => {
      await withLoopDevice({ size: 64 * MIB }, async (device) => {
        const worker = await site.upload(site.place({ device }), { env: { DECANT_NO_SCRATCH_REASON: "a quota" } });
        const headers = { "x-decant-checksum": "0".repeat(32) };
        assert.equal((await send({ ...worker.endpoint, headers }, raw)).status, 400);
        assert.ok(fs.readFileSync(device).subarray(0, MIB).equals(Buffer.alloc(MIB)));
        const state = { ...worker.endpoint, ...site.identity(CONTROLLER_IDENTITY), path: STATE_PATH };
        assert.equal((await send(state)).text, "failed");
        assert.match(
          (await send(worker.endpoint, dataFirst(800))).text,
          /needs a temporary file.*no scratch volume: a quota.*send the image again/,
        );
        assert.equal((await send({ ...worker.endpoint, headers }, raw)).status, 400);
        assert.equal((await send(state)).text, "lacking", "a later attempt does not erase the lack");
        assert.equal((await send(worker.endpoint, image)).status, 200);
        assertEnding(await worker.ended, UPLOAD_COMPLETE);
        assert.ok(fs.readFileSync(device).subarray(0, patterned.length).equals(patterned));
      });
    });
  });

  it(
    "that lacks scratch space stops its retries once the controller has asked",
    { skip: requireLoopDevices() },
    async () => {
      await withTransferSite(async (site) => {
        await withLoopDevice({ size: 64 * MIB }, async (device) => {
          const { endpoint } = await site.upload(site.place({ device }));
          const ask = (route: string) => send({ ...endpoint, ...site.identity(CONTROLLER_IDENTITY), path: route });
          const used = dataFirst(800);
          assert.equal((await send(endpoint, used)).status, 400);
          const headers = { expect: "100-continue" };
          const { request, reply } = openRequest({ ...endpoint, method: "POST", path: "/v1beta1/upload", headers });
          await once(request, "continue");
          assert.deepEqual([(await ask(STATE_PATH)).text, (await ask(RETIRE_PATH)).status], ["lacking", 409]);
          request.end(used);
          assert.equal((await reply).status, 400);
          assert.equal((await send(endpoint, raw)).status, 503);
        });
      });
    },
  );

  it("that fills a volume is told which one", { skip: requireMounts() }, async () => {
    await withTransferSite(async (site) => {
      await withTmpfs(MIB, async (small) => {
        const refusal = async (place: object, body: Buffer): Promise<string> => {
          const { status, headers, text } = await send((await site.upload(site.place(place))).endpoint, body);
          return `${status} ${String(headers["x-decant-error"])} ${text}`;
        };
        assert.match(
          await refusal({ scratch: small }, dataFirst(800)),
          /^400 TARGET_NO_SPACE Saving stream failed: the scratch volume is too small: cannot .*scratch-size/,
        );
        assert.match(await refusal({ data: small }, raw), /^400 TARGET_\w+ Saving stream failed: effective image size/);
      });
    });
  });

  it("refuses a part of a file, which would pass for a raw disk", async () => {
    await withTransferSite(async (site) => {
      const { endpoint } = await site.upload();
      const statuses = [];
      for (const range of ["512-1023/1024", "0-511/1024", "0-511/512"])
        statuses.push(
          (await send({ ...endpoint, headers: { "content-range": `bytes ${range}` } }, Buffer.alloc(512, 1))).status,
        );
      assert.deepEqual(statuses, [400, 400, 200]);
    });
  });

  it("retires for the controller alone, and not during an upload", async () => {
    await withTransferSite(async (site) => {
      const [idle, busy] = await Promise.all([site.upload(), site.upload()]);
      const retire = async ({ endpoint }, caller: object = site.identity(CONTROLLER_IDENTITY)) =>
        (await send({ ...endpoint, ...caller, path: RETIRE_PATH })).status;
      assert.equal(await retire(busy, {}), 404);
      assert.equal(await retire(busy, site.identity(workerIdentity("receiver", TARGET_UID))), 401);
      const { request, reply } = openRequest({ ...busy.endpoint, method: "POST", path: "/v1beta1/upload" });
      await write(request, raw.subarray(0, 1));
      await untilLogged(busy, "upload started");
      assert.deepEqual([await retire(busy), await retire(idle), await retire(idle)], [409, 204, 204]);
      request.end(raw.subarray(1));
      assert.equal((await reply).status, 200);
      await assertUploaded(busy, raw);

      const tus = { path: "/v1beta1/tus/", headers: { "tus-resumable": "1.0.0", "upload-length": "512" } };
      assert.equal((await send(idle.endpoint, image)).status, 503);
      assert.equal((await send({ ...idle.endpoint, ...tus })).status, 503);
    });
  });

  it("needs the proxy's client certificate, a known route and headers under 16 KiB", async () => {
    await withTransferSite(async (site) => {
      const { endpoint, place } = await site.upload();
      const anonymous = { ...endpoint, key: undefined, cert: undefined };
      const statusOf = async (request: typeof endpoint): Promise<unknown> => (await send(request)).status;
      assert.equal(await statusOf(anonymous), 401);
      assert.equal(await statusOf({ ...endpoint, ...site.identity(workerIdentity("receiver", TARGET_UID)) }), 401);
      assert.equal(await statusOf({ ...anonymous, method: "GET", path: "/healthz" }), 200);
      assert.equal(await statusOf({ ...endpoint, method: "HEAD", path: "/v1beta1/upload-async" }), 200);
      assert.equal(await statusOf({ ...endpoint, method: "GET" }), 404);
      assert.equal(await statusOf({ ...endpoint, path: "/v1beta1/upload-archive" }), 400);
      assert.equal(await statusOf({ ...endpoint, headers: { long: "x".repeat(17_000) } }), 431);
      assert.deepEqual(volumeFiles(place), []);
    });
  });

  it("that SIGTERM interrupts leaves nothing", async () => {
    await withTransferSite(async (site) => {
      const worker = await site.upload();
      await write(openRequest({ ...worker.endpoint, method: "POST", path: "/v1beta1/upload" }).request, raw);
      await until(() => volumeFiles(worker.place).length > 0);
      worker.child.kill();
      const { status, message } = await worker.ended;
      assert.deepEqual([status, message, volumeFiles(worker.place)], [143, undefined, []]);
    });
  });
});

describe("a tus upload", options, () => {
  const BASE = "/v1beta1/tus/";
  const tus = (worker: UploadWorker, method: string, id: string, more = {}, body?: Buffer): Promise<Reply> => {
    const headers = { "tus-resumable": "1.0.0", "content-type": "application/offset+octet-stream", ...more };
    return send({ ...worker.endpoint, method, path: BASE + id, headers }, body);
  };

  it("resumes after a stalled connection, and reports completion until the client deletes it", async () => {
    await withTransferSite(async (site) => {
      const worker = await site.upload();
      const id = (await tus(worker, "POST", "", { "upload-length": raw.length })).headers.location ?? "";
      const headers = {
        "tus-resumable": "1.0.0",
        "content-type": "application/offset+octet-stream",
        "upload-offset": 0,
      };
      const { request } = openRequest({ ...worker.endpoint, method: "PATCH", path: BASE + id, headers });
      await write(request, raw.subarray(0, 3 * MIB));
      await until(() => volumeFiles(worker.place).length > 0);
      // The first connection stays half open.
      const offset = Number((await tus(worker, "HEAD", id)).headers["upload-offset"]);
      assert.ok(offset > 0 && offset <= 3 * MIB);
      assert.equal((await tus(worker, "PATCH", id, { "upload-offset": offset - 1 }, raw)).status, 409);
      assert.equal((await tus(worker, "PATCH", id, { "upload-offset": offset }, raw.subarray(offset))).status, 204);
      assert.ok(diskIn(worker.place).equals(raw));
      assert.equal((await tus(worker, "HEAD", id)).headers["upload-offset"], String(raw.length));
      assert.equal((await send(worker.endpoint, image)).status, 409);
      assert.equal((await tus(worker, "DELETE", id)).status, 204);
      await assertUploaded(worker, raw);
    });
  });

  it("keeps its worker while it is paused, and not after it has failed", async () => {
    await withTransferSite(async (site) => {
      const worker = await site.upload();
      const controller = { ...worker.endpoint, ...site.identity(CONTROLLER_IDENTITY) };
      const ask = async (): Promise<unknown[]> => [
        (await send({ ...controller, path: STATE_PATH })).text,
        (await send({ ...controller, path: RETIRE_PATH })).status,
      ];
      const id = (await tus(worker, "POST", "", { "upload-length": raw.length + 1 })).headers.location ?? "";
      assert.equal((await tus(worker, "PATCH", id, { "upload-offset": 0 }, raw)).status, 204);
      assert.deepEqual(await ask(), ["busy", 409]);
      assert.equal((await tus(worker, "PATCH", id, { "upload-offset": raw.length }, Buffer.alloc(2))).status, 400);

      // A form's upload starts only with its file, but the proxy can no longer send the request elsewhere.
      const headers = { "content-type": "multipart/form-data; boundary=b", expect: "100-continue" };
      const form = openRequest({ ...worker.endpoint, method: "POST", path: "/v1beta1/upload-form", headers });
      await once(form.request, "continue");
      assert.deepEqual(await ask(), ["busy", 409]);
      form.request.end();
      assert.equal((await form.reply).status, 400);
      assert.deepEqual(await ask(), ["failed", 204]);
    });
  });

  it("never reports a failed, overlong or cancelled upload as complete", async () => {
    await withTransferSite(async (site) => {
      const worker = await site.upload();
      const create = async (headers: object): Promise<string> =>
        (await tus(worker, "POST", "", headers)).headers.location ?? "";
      const metadata = `checksum ${btoa("0".repeat(32))}`;
      const wrong = await create({ "upload-defer-length": 1, "upload-metadata": metadata });
      assert.equal((await tus(worker, "PATCH", wrong, { "upload-offset": 0 }, raw)).status, 204);
      const last = await tus(worker, "PATCH", wrong, { "upload-offset": raw.length, "upload-length": raw.length });
      assert.deepEqual([last.status, last.headers["x-decant-error"]], [400, "SOURCE_CHECKSUM"]);
      assert.equal((await tus(worker, "HEAD", wrong)).status, 404);

      const short = await create({ "upload-length": MIB + 1 });
      assert.match((await tus(worker, "PATCH", short, { "upload-offset": 0 }, raw)).text, /longer than Upload-Length/);

      const cancelled = await create({ "upload-defer-length": 1 });
      await tus(worker, "PATCH", cancelled, { "upload-offset": 0 }, raw);
      assert.equal((await tus(worker, "POST", "", { "upload-length": 1 })).status, 503);
      assert.equal((await tus(worker, "DELETE", cancelled)).status, 204);
      assert.equal((await tus(worker, "HEAD", cancelled)).status, 404);
      assert.deepEqual(volumeFiles(worker.place), []);

      for (const headers of [
        {},
        { "upload-length": "-1" },
        { "upload-length": 1, "upload-metadata": `id ${btoa("../x")}` },
      ]) {
        assert.equal((await tus(worker, "POST", "", headers)).status, 400);
      }
      assert.equal((await tus(worker, "POST", "", { "tus-resumable": "0.2" })).status, 412);
    });
  });
});

describe("an upload to a filesystem with little room", { skip: options.skip || requireMounts() }, () => {
  it("reports the size of the smaller disk", async () => {
    await withTransferSite(async (site) => {
      await withTmpfs(64 * MIB, async (data) => {
        const worker = await site.upload(site.place({ data }), { env: { IMPORTER_IMAGE_SIZE: "70Mi" } });
        await send(worker.endpoint, image);
        assertEnding(await worker.ended, UPLOAD_COMPLETE.replace(",", `,"diskSize":${60 * MIB},`));
      });
    });
  });
});
