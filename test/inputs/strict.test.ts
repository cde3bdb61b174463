/**
 * Strict mode refuses a warning about the disk, but none about the options.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import path from "node:path";
import { describe, it } from "node:test";
import { convert } from "../../importer/index.ts";
import { buildImage, buildLayer, file } from "../support/builders/container-image.ts";
import { noise } from "../support/builders/noise.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { inputBuilder, partitionedDisk } from "./input-builder.ts";
import { DataProcessor } from "../../importer/processor/data-processor.ts";
import { openFile } from "../../importer/sources/file.ts";
import { SourceLocks } from "../../importer/sources/source-locks.ts";
import { openTarget } from "../../importer/targets/open-target.ts";
import { plainRun } from "../support/drivers/run-options.ts";
import { requireTools } from "../support/tools.ts";

const DISK = partitionedDisk(256 << 10);
const make = inputBuilder(DISK);

async function assertOnlyStrictFails(code: string, source: string) {
  await withTemporaryFolder(async (folder) => {
    const target = path.join(folder, "disk.raw");
    const strict = convert(source, target, { strict: true });
    await assert.rejects(strict, {
      code: "FORMAT_INVALID",
      message: new RegExp(code),
      remedy: /Without the option strict/,
    });
    assert.deepEqual(fs.readdirSync(folder), []);
    assert.equal((await convert(source, target)).warnings[0]?.code, code);
  });
}

describe("--strict", () => {
  it("lets warnings about the options pass", async () => {
    const source = make("gzip < disk.img > out");
    const { warnings } = await convert(source, `${source}.raw`, { reflink: true, strict: true });
    assert.deepEqual(
      warnings.map(({ code }) => code),
      ["TARGET_NOTE"],
    );
  });

  /** Calls `change` with the source's path once it has been read. */
  function convertChanged(script, isKept, change, date = "yesterday") {
    return withTemporaryFolder(async (folder) => {
      fs.writeFileSync(`${folder}/disk.img`, DISK);
      execSync(`${script}; touch -d ${date} out`, { cwd: folder });
      const file = `${folder}/out`;
      const options = { ...plainRun, strict: true, onPhase: (phase) => phase === "Resize" && change(file) };
      const [source, target] = [openFile(file, new SourceLocks("lock")), openTarget(isKept ? `${file}.raw` : "null:")];
      options.warnings.watch(() => source.locks.warnings);
      await new DataProcessor(source, target, options, new AbortController().signal).run();
      return options.warnings.shown();
    });
  }

  it("accepts a local source that is touched, but not one whose date keeps changing", async () => {
    let seconds = 0;
    const touch = (file) => fs.utimesSync(file, 0, ++seconds);
    const touched = ["cp disk.img out", "gzip < disk.img > out"].flatMap((script) =>
      [true, false].map(async (isKept) => assert.deepEqual((await convertChanged(script, isKept, touch)).warnings, [])),
    );
    const copied = convertChanged("cp disk.img out", true, (file) => {
      touch(file);
      setTimeout(touch, 3000, file);
    });
    await Promise.all([...touched, assert.rejects(copied, /SOURCE_IN_USE/)]);
  });

  it("refuses a local source that is overwritten after it was read", async () => {
    const overwrite = (file) => fs.writeFileSync(file, "new", { flag: "r+" });
    for (const isKept of [true, false])
      await assert.rejects(convertChanged("cp disk.img out", isKept, overwrite), /SOURCE_IN_USE/);
  });

  it("refuses a new local source that grows soon after it was read", async () => {
    const append = (file) => setTimeout(() => fs.appendFileSync(file, "more"), 1000);
    // Such a date stays new however slowly the test runs.
    await assert.rejects(convertChanged("cp disk.img out", false, append, "tomorrow"), /SOURCE_IN_USE/);
  });

  const [OLD, OLDER] = ["Mon, 01 Jan 2024 00:00:00 GMT", "Sun, 01 Jan 2023 00:00:00 GMT"];
  const checksum = hash("sha256", DISK);
  for (const [what, first, later, isAccepted, options = {}] of [
    ["the same ETag", { etag: '"1"' }, { etag: '"1"' }, true],
    ["the same date", { "last-modified": OLD }, { "last-modified": OLD }, true],
    ["no validator, but a checksum", {}, {}, true, { checksum }],
    ["no validator", {}, {}, false],
    ["another ETag", { etag: '"1"' }, { etag: '"2"' }, false],
    ["another date", { etag: '"1"', "last-modified": OLDER }, { etag: '"1"', "last-modified": OLD }, false],
  ] as const) {
    for (const ranges of [{}, { "accept-ranges": "none" }]) {
      it(`${isAccepted ? "accepts" : "refuses"} a broken connection with ${what}, and ${JSON.stringify(ranges)}`, async () => {
        let requests = 0;
        await using server = http.createServer((_, response) => {
          const isFirst = ++requests === 1;
          response.writeHead(200, { "content-length": DISK.length, ...ranges, ...(isFirst ? first : later) });
          if (isFirst) response.write(DISK.subarray(0, 100_000), () => response.destroy());
          else response.end(DISK);
        });
        await once(server.listen(0, "127.0.0.1"), "listening");
        const url = `http://127.0.0.1:${server.address().port}/disk`;
        const ended = await convert(url, "null:", { ...options, strict: true }).catch((error) => error);
        assert.deepEqual(
          [ended.code, ended.warnings.map(({ code }) => code)],
          [isAccepted ? undefined : "FORMAT_INVALID", ["SOURCE_RESTARTED"]],
        );
      });
    }
  }

  for (const isMoved of [false, true]) {
    it(`${isMoved ? "refuses" : "accepts"} a registry's broken download if the tag has ${isMoved ? "" : "not "}moved`, async () => {
      const [first, other] = [DISK, Buffer.from(DISK).fill(7, 9000, 9100)].map((disk) =>
        buildImage([buildLayer([file("disk/disk.img", disk)], "none")]),
      );
      const [, layer] = [...first.blobs].find(([, bytes]) => bytes.length > DISK.length);
      let isBroken = false;
      await using server = http.createServer(({ url }, response) => {
        const image = isBroken && isMoved ? other : first;
        const name = url.split("/").at(-1);
        const bytes =
          image.manifests.get(name === "1" ? image.digest : name) ?? first.blobs.get(name) ?? other.blobs.get(name);
        response.writeHead(200, { "content-length": bytes.length });
        if (bytes !== layer || isBroken) response.end(bytes);
        else response.write(bytes.subarray(0, 100_000), () => response.destroy());
        isBroken ||= bytes === layer;
      });
      await once(server.listen(0, "127.0.0.1"), "listening");
      const url = `http://127.0.0.1:${server.address().port}/vm:1`;
      const ended = await convert(url, "null:", { service: "registry", env: {}, strict: true }).catch((error) => error);
      assert.deepEqual(
        [ended.code, ended.warnings.map(({ code }) => code)],
        [isMoved ? "FORMAT_INVALID" : undefined, ["SOURCE_RESTARTED"]],
      );
    });
  }

  it(
    "forgets the warnings about a version that a restart has replaced",
    { skip: requireTools("qemu-img") },
    async () => {
      const sound = fs.readFileSync(make("image qcow2 out"));
      const corrupt = Buffer.from(sound).fill(2, 79, 80);
      const outdated = { bytes: corrupt, headers: { etag: '"1"' }, cutAfter: sound.length - 1000 };
      let requests = 0;
      const fault = () => (++requests === 1 ? outdated : undefined);
      await withServer({ bytes: sound, etag: '"2"', fault }, async ({ origin }) => {
        // A checksum makes the import read the first response as a stream.
        const options = { checksum: hash("sha256", sound), accept: "QCOW2_CORRUPT" };
        const { warnings } = await convert(`${origin}/disk`, "null:", options);
        assert.deepEqual(
          warnings.map(({ code }) => code),
          ["SOURCE_RESTARTED"],
        );
      });
    },
  );

  it("refuses a restart after a change", async () => {
    const outdated = { bytes: noise(0, DISK.length), headers: { etag: '"1"' }, cutAfter: 100_000 };
    let requests = 0;
    // Each import sees the old version first, and the new one when it resumes.
    const fault = (_: number, { headers }) => (headers.range === undefined && ++requests <= 2 ? outdated : undefined);
    await withServer({ bytes: DISK, etag: '"2"', fault }, ({ origin }) =>
      assertOnlyStrictFails("SOURCE_RESTARTED", `${origin}/disk`),
    );
  });
});
