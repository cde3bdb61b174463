/**
 * The outcomes of an HTTP import: termination message, exit status, log lines and the files left on the volume. Under
 * CDI's controller a failure exits 1. Under decant's, a failure that no restart can fix exits 0 with `terminal: true`.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { baseDisk } from "../support/builders/base-disk.ts";
import { buildQcow2 } from "../support/builders/qcow2.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { buildTar } from "../support/builders/tar.ts";
import { volumeFiles, runWorker, workerPlace, type WorkerResult } from "../support/process/worker.ts";
import { withServer, type Fault } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const MIB = 1024 * 1024;
const disk = baseDisk(8 * MIB);
const image = sampleBytes("qcow2/zlib.qcow2");
const tar = Buffer.from(buildTar([{ name: "disk.raw", content: disk }]));
const notes = ["format-me", "keys"].map((name) => ({ name, content: Buffer.from("some text\n") }));
const tarOfNotes = Buffer.concat([Buffer.from(buildTar(notes))], 2 * MIB);
const imageDisk = sampleBytes("raw/patterned.raw");

/** The size of disk.img in a 100Mi PVC with an overhead of 0.06. */
const GROWN = 98_566_144;

const COMPLETE = '{"scratchSpaceRequired":false,"preallocationApplied":false,"message":"Import Complete"}';
const UNRECOGNISED = COMPLETE.replace("Complete", "Complete, with warnings: RAW_UNRECOGNISED");
const CONNECT = "Unable to connect to http data source: ";
const INFO = "Unable to process data: Unable to obtain information about data source: could not process image header: ";
const CONVERT = "Unable to process data: Unable to convert source data to target format: ";
const SCRATCH = "Unable to process data: Unable to transfer source data to scratch space: ";

interface Row {
  readonly name: string;
  readonly serve?: Buffer;
  readonly fault?: Fault;
  readonly env?: Readonly<Record<string, string>>;
  /** The termination message without its [CODE] suffix, or the whole JSON on success. */
  readonly text: string | RegExp;
  readonly code?: string;
  /** No restart can fix it. */
  readonly terminal?: true;
  /** The expected disk.img. Undefined: the volume stays empty. */
  readonly disk?: { readonly size: number; readonly starts: Buffer };
  readonly log?: RegExp;
}

const md5 = createHash("md5").update(image).digest("hex");
const wrong = (length: number): string => "0".repeat(length);

const ROWS: readonly Row[] = [
  { name: "a compressed qcow2", serve: image, text: COMPLETE, disk: { size: GROWN, starts: imageDisk } },
  {
    name: "a qcow2 with preallocation",
    serve: image,
    env: { PREALLOCATION: "true" },
    text: COMPLETE.replace('Applied":false', 'Applied":true'),
    disk: { size: GROWN, starts: imageDisk },
  },
  { name: "a raw disk", serve: disk, text: UNRECOGNISED, disk: { size: GROWN, starts: disk } },
  { name: "raw.gz", serve: zlib.gzipSync(disk), text: UNRECOGNISED, disk: { size: GROWN, starts: disk } },
  { name: "raw.zst", serve: zlib.zstdCompressSync(disk), text: UNRECOGNISED, disk: { size: GROWN, starts: disk } },
  {
    name: "a body of one sector",
    serve: disk.subarray(0, 512),
    text: UNRECOGNISED,
    disk: { size: GROWN, starts: disk.subarray(0, 512) },
  },
  {
    name: "a raw disk at its own size without IMPORTER_IMAGE_SIZE",
    serve: disk,
    env: { IMPORTER_IMAGE_SIZE: "" },
    text: UNRECOGNISED,
    disk: { size: disk.length, starts: disk },
  },
  {
    name: "the disk inside a tar",
    serve: tar,
    text: UNRECOGNISED,
    disk: { size: GROWN, starts: disk },
  },
  {
    name: "a raw disk that begins with a tar of text files, with a warning",
    serve: tarOfNotes,
    text: UNRECOGNISED.replace("RAW_", "SOURCE_RESTARTED,RAW_"),
    disk: { size: GROWN, starts: tarOfNotes },
    log: /^warning$/m,
  },
  {
    name: "a raw disk with CACHE_MODE=TRYNONE",
    serve: disk,
    env: { CACHE_MODE: "TRYNONE" },
    text: UNRECOGNISED,
    disk: { size: GROWN, starts: disk },
  },
  {
    name: "an image served as text/plain, with a warning",
    serve: image,
    fault: { headers: { "content-type": "text/plain; charset=utf-8" } },
    text: COMPLETE,
    disk: { size: GROWN, starts: imageDisk },
    log: /Unexpected content type 'text\/plain; charset=utf-8'\. Content might not be a KubeVirt image\./,
  },
  {
    name: "an image with a matching upper-case checksum",
    serve: image,
    env: { IMPORTER_CHECKSUM: ` MD5:${md5.toUpperCase()}` },
    text: COMPLETE,
    disk: { size: GROWN, starts: imageDisk },
    log: new RegExp(`Checksum verification passed: md5:${md5}`),
  },
  {
    name: "404",
    fault: { status: 404 },
    text: `${CONNECT}expected status code 200, got 404. Status: 404 Not Found`,
    code: "SOURCE_NOT_FOUND",
  },
  {
    name: "401 with a wrong password",
    fault: { status: 401, headers: { "www-authenticate": 'Basic realm="images"' } },
    env: { IMPORTER_ACCESS_KEY_ID: "me", IMPORTER_SECRET_KEY: "hunter2" },
    text: `${CONNECT}expected status code 200, got 401. Status: 401 Unauthorized`,
    code: "SOURCE_DENIED",
  },
  {
    name: "403",
    fault: { status: 403 },
    text: `${CONNECT}expected status code 200, got 403. Status: 403 Forbidden`,
    code: "SOURCE_DENIED",
  },
  {
    name: "no endpoint",
    env: { IMPORTER_ENDPOINT: "" },
    text: `${CONNECT}unable to parse endpoint "": endpoint "IMPORTER_ENDPOINT" is missing or blank`,
    code: "USAGE",
    terminal: true,
  },
  {
    name: "an invalid endpoint URL",
    env: { IMPORTER_ENDPOINT: "://me:hunter2@" },
    text: `${CONNECT}the source URL is invalid`,
    code: "USAGE",
    terminal: true,
  },
  {
    name: "a missing certificate directory",
    env: { IMPORTER_CERT_DIR: "/nowhere/certs" },
    text: `${CONNECT}the certificate directory /nowhere/certs does not exist. Mount it, or unset IMPORTER_CERT_DIR.`,
    code: "USAGE",
    terminal: true,
  },
  {
    name: "a qcow2 of 16 TiB",
    serve: buildQcow2({ size: 2 ** 44 }),
    text: new RegExp(
      `^${CONVERT}virtual image size 17592186044416 is larger than the reported available storage 104857600\\. A larger PVC is required: ` +
        "the volume has \\d+ bytes free and its PVC requests 104857600, so 98566144 are usable at an overhead of 0\\.06, " +
        "17592081186816 more are needed, and a PVC of 17783849Mi would work$",
    ),
    code: "TARGET_TOO_SMALL",
    terminal: true,
  },
  {
    name: "a raw image larger than the volume",
    serve: Buffer.alloc(9 * MIB, 1),
    env: { IMPORTER_IMAGE_SIZE: "8Mi" },
    text: /virtual image size (of at least 9436672|9437184) is larger than the reported available storage 8388608\. A larger PVC is required: .* would work$/,
    code: "TARGET_TOO_SMALL",
    terminal: true,
  },
  {
    name: "a raw.gz that outgrows the volume",
    serve: zlib.gzipSync(Buffer.alloc(32 * MIB, 1)),
    env: { IMPORTER_IMAGE_SIZE: "8Mi" },
    text: /virtual image size of at least \d+ is larger than the reported available storage 8388608\. A larger PVC is required/,
    code: "TARGET_TOO_SMALL",
    terminal: true,
  },
  {
    name: "an oversized L1 table",
    serve: oversizedL1Table(),
    text: new RegExp(`^${CONVERT}L1 size too big: `),
    code: "FORMAT_OUT_OF_BOUNDS",
    terminal: true,
  },
  {
    name: "a backing file",
    serve: sampleBytes("qcow2/backing-file.qcow2"),
    text: new RegExp(`^${CONVERT}.*backing file`),
    code: "FORMAT_UNSUPPORTED",
    terminal: true,
  },
  {
    name: "a web page",
    serve: Buffer.from("<!DOCTYPE html>\n<html><body>Log in</body></html>\n"),
    text: new RegExp(`^${INFO}http://[\\d.:]+/image is a web page, not a disk image`),
    code: "FORMAT_UNRECOGNISED",
    terminal: true,
  },
  {
    name: "an empty body",
    serve: Buffer.alloc(0),
    text: new RegExp(`^${INFO}http://[\\d.:]+/image is empty`),
    code: "SOURCE_TRUNCATED",
  },
  {
    name: "a gzip CRC mismatch",
    serve: gzipWithWrongCrc(),
    text: new RegExp(`^${CONVERT}`),
    code: "FORMAT_CORRUPT",
    terminal: true,
  },
  ...(["md5", "sha256"] as const).map((algorithm): Row => {
    const actual = createHash(algorithm).update(image).digest("hex");
    const expected = wrong(actual.length);
    return {
      name: `a wrong ${algorithm}`,
      serve: image,
      env: { IMPORTER_CHECKSUM: `${algorithm}:${expected}` },
      text: `${SCRATCH}checksum validation failed: checksum mismatch: expected ${algorithm}:${expected}, calculated ${algorithm}:${actual}`,
      code: "SOURCE_CHECKSUM",
      terminal: true,
    };
  }),
  {
    name: "a malformed checksum",
    env: { IMPORTER_CHECKSUM: `sha256:${wrong(65)}` },
    text: `${CONNECT}invalid checksum: invalid sha256 hash length: expected 64 hex characters, got 65`,
    code: "USAGE",
    terminal: true,
  },
  {
    name: "PREALLOCATION=maybe",
    env: { PREALLOCATION: "maybe" },
    text: /^PREALLOCATION "maybe"/,
    code: "USAGE",
    terminal: true,
  },
  {
    name: "IMPORTER_IMAGE_SIZE=xx",
    env: { IMPORTER_IMAGE_SIZE: "xx" },
    text: /^IMPORTER_IMAGE_SIZE "xx"/,
    code: "USAGE",
    terminal: true,
  },
  {
    name: "an unknown content type",
    env: { IMPORTER_CONTENTTYPE: "Archive" },
    text: "Unknown content type: Archive",
    code: "USAGE",
    terminal: true,
  },
  {
    name: "an unknown source",
    env: { IMPORTER_SOURCE: "glance" },
    text: "Unknown data source: glance",
    code: "USAGE",
    terminal: true,
  },
  {
    name: "a registry source with content type archive",
    env: { IMPORTER_SOURCE: "registry", IMPORTER_CONTENTTYPE: "archive" },
    text: /^content type "archive" is not supported/,
    code: "USAGE",
    terminal: true,
  },
  {
    name: "a blank disk",
    env: { IMPORTER_SOURCE: "none" },
    text: '{"preallocationApplied":false,"message":"Import Complete"}',
    disk: { size: GROWN, starts: Buffer.alloc(4096) },
  },
  {
    name: "a blank disk with content type archive",
    env: { IMPORTER_SOURCE: "none", IMPORTER_CONTENTTYPE: "archive" },
    text: "Cannot create empty disk with content type archive",
    code: "USAGE",
    terminal: true,
  },
];

describe("the worker over HTTP", { concurrency: 3 }, () => {
  for (const row of ROWS) {
    // The controller only changes how a failure is reported, so CDI's form is checked once for each kind of failure.
    const isFirstOfKind = ROWS.find(({ code }) => code === row.code) === row;
    const variants = row.code === undefined ? [false] : isFirstOfKind ? [false, true] : [true];
    const outcome = row.code === undefined ? `imports ${row.name}` : `fails with ${row.code} for ${row.name}`;
    for (const own of variants) {
      it(`${outcome}${own ? " (decant's controller)" : ""}`, async () => await check(row, own));
    }
  }

  it("says when a link expired, under either controller", () =>
    withServer({ bytes: image, fault: () => ({ status: 403 }) }, ({ origin }) =>
      withTemporaryFolder(async (folder) => {
        const env = {
          IMPORTER_SOURCE: "http",
          IMPORTER_ENDPOINT: `${origin}/image?sv=2022-11-02&se=2020-01-01&sig=hunter2`,
        };
        for (const controller of [{}, { DECANT_CONTROLLER: "1" }]) {
          const { message } = await runWorker(workerPlace(folder), { env: { ...env, ...controller } });
          assert.match(message, /the link expired at 2020-01-01 00:00:00 UTC\. Create the DataVolume again/);
          assert.match(message, /expected status code 200, got 403/);
          assert.doesNotMatch(message, /hunter2/);
        }
      }),
    ));

  it("exits 1 on a terminal error with DECANT_RESTART_ERRORS=1", async () => {
    await withTemporaryFolder(async (folder) => {
      const env = {
        IMPORTER_SOURCE: "http",
        IMPORTER_ENDPOINT: "",
        DECANT_CONTROLLER: "1",
        DECANT_RESTART_ERRORS: "1",
      };
      const { status, message } = await runWorker(workerPlace(folder), { env });
      assert.equal(status, 1);
      assert.match(message, /^[^{].*\[USAGE\]$/);
    });
  });
});

async function check(row: Row, own: boolean): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const place = workerPlace(folder);
    const { serve = image, fault } = row;
    const result = await withServer({ bytes: serve, etag: '"v1"', fault: () => fault }, async ({ origin }) => {
      const endpoint = `${origin}/image?signature=hunter2`;
      const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: endpoint, IMPORTER_IMAGE_SIZE: "100Mi", ...row.env };
      return await runWorker(place, { env: { ...env, ...(own ? { DECANT_CONTROLLER: "1" } : {}) } });
    });
    assert.doesNotMatch(result.log + (result.message ?? ""), /hunter2/);
    checkOutcome(row, own, result);
    if (row.log !== undefined) assert.match(result.lines.join("\n"), row.log);
    if (row.disk === undefined) {
      assert.deepEqual(volumeFiles(place), []);
      return;
    }
    assert.deepEqual(volumeFiles(place), ["disk.img"]);
    const file = path.join(place.data, "disk.img");
    const stat = statSync(file);
    assert.equal(stat.size, row.disk.size);
    assert.equal((stat.mode & 0o777).toString(8), "660");
    const expected = row.disk.starts;
    const bytes = readFileSync(file);
    assert.ok(bytes.subarray(0, expected.length).equals(expected), "the disk differs");
    assert.ok(
      bytes.subarray(expected.length).equals(Buffer.alloc(bytes.length - expected.length)),
      "the rest is not zero",
    );
    const allocated = stat.blocks * 512;
    if (row.env?.["PREALLOCATION"] === "true") assert.ok(allocated >= stat.size, `${allocated} bytes are allocated`);
    else assert.ok(allocated < expected.length + MIB, `${allocated} bytes are allocated`);
    const line = `Successfully completed fsync(${file}) syscall, committed to disk`;
    assert.ok(result.lines.includes(line), result.log);
  });
}

function checkOutcome(row: Row, own: boolean, { status, message, log }: WorkerResult): void {
  const { text, code, terminal } = row;
  if (code === undefined) {
    assert.deepEqual([status, message], [0, text], log);
    return;
  }
  const isTerminal = code === "SOURCE_CHECKSUM" || (own && terminal === true);
  assert.equal(status, isTerminal ? 0 : 1, log);
  const fields = isTerminal ? (JSON.parse(message ?? "") as Record<string, unknown>) : { message };
  const marks = { code, terminal: true, scratchSpaceRequired: true, deadlinePassed: true };
  assert.deepEqual({ ...fields, message: "" }, { message: "", ...(own && isTerminal ? marks : {}) });
  const shown = String(fields["message"]);
  assert.ok(shown.endsWith(` [${code}]`), shown);
  const sentence = shown.slice(0, -` [${code}]`.length);
  const forms = own && sentence.includes("Unable to") ? inCdiOrder(sentence) : [sentence];
  assert.ok(
    forms.some((form) => (typeof text === "string" ? form === text : text.test(form))),
    `${sentence} is not ${text}`,
  );
}

/** Turns `cause (CDI: text)` around. CDI's text replaces the cause or precedes it, and may repeat its first words. */
function inCdiOrder(sentence: string): string[] {
  const [, cause, cdi] =
    /^(?!Unable to)(.*?)(?:\. A DataVolume's size .*)? \(CDI: (.*)\)$/.exec(sentence) ?? assert.fail(sentence);
  return [cdi, [...cdi.split(": ").filter((part) => !cause.startsWith(part)), cause].join(": ")];
}

/** An L1 table of 2^32 - 1 entries. */
function oversizedL1Table(): Buffer {
  const bytes = buildQcow2({ size: 2 ** 30 });
  bytes.writeUInt32BE(0xffff_ffff, 36);
  return bytes;
}

/** A gzip file with a wrong CRC. */
function gzipWithWrongCrc(): Buffer {
  const bytes = zlib.gzipSync(disk);
  bytes.writeUInt32LE(0, bytes.length - 8);
  return bytes;
}
