import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { DISK, FILES, KINDS } from "../inputs/cases.ts";
import { skip, inputBuilder } from "../inputs/input-builder.ts";
import { volumeFiles, runWorker, workerPlace } from "../support/process/worker.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";

const make = inputBuilder(DISK);

async function expectImport(file: string, expected: Buffer | RegExp, more: Record<string, string> = {}) {
  const place = workerPlace(fs.mkdtempSync(`${file}-`));
  return await withServer({ bytes: fs.readFileSync(file) }, async ({ origin, requests }) => {
    const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${origin}/image`, DECANT_CONTROLLER: "1", ...more };
    const { message = "" } = await runWorker(place, { env });
    assert.match(message, expected instanceof RegExp ? expected : /Import Complete/);
    if (expected instanceof RegExp) assert.deepEqual(volumeFiles(place), []);
    else assert.ok(fs.readFileSync(path.join(place.data, "disk.img")).equals(expected));
    return requests;
  });
}

/** test/inputs/published-files.test.ts converts every kind. These need a system library or seeking, or have a remedy. */
const SAMPLE = /^(?:bzip2|7z|OVA packed on macOS|S3 error body|qcow2 overlay)$/;

describe("the worker", { skip }, () => {
  for (const [name, input, refusal] of KINDS.filter(([kind]) => SAMPLE.test(kind))) {
    it(`${refusal === undefined ? "imports" : "refuses"}: ${name}`, async () => {
      await expectImport(typeof input === "string" ? make(input, FILES) : make("", { out: input }), refusal ?? DISK);
    });
  }

  it("imports a zip under CDI's controller too", async () => {
    await expectImport(make("infozip disk.img"), DISK, { DECANT_CONTROLLER: "" });
  });

  it("names the member or format annotation in its error, and honours it", async () => {
    const two = make("image qcow2 other; infozip other disk.img");
    await expectImport(two, /with the annotation decant\.dev\/member\./);
    await expectImport(two, DISK, { DECANT_MEMBER: "disk.img" });
    const qed = make("image qed out");
    await expectImport(qed, /set the annotation decant\.dev\/format to raw/);
    await expectImport(qed, /unknown disk format/, { DECANT_FORMAT: "qed" });
    await expectImport(qed, fs.readFileSync(qed), { DECANT_FORMAT: "raw" });
  });

  it("strips a trailing newline from Secret values, but keeps a password's spaces", async () => {
    const env = { IMPORTER_ACCESS_KEY_ID: "me\n", IMPORTER_SECRET_KEY: " hunter2 \r\n" };
    const [request] = await expectImport(make("cp disk.img out"), DISK, env);
    assert.equal(request?.headers.authorization, `Basic ${btoa("me: hunter2 ")}`);
  });
});
