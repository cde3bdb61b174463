/**
 * decant convert and inspect with an HTTP source.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import type { ConvertJson } from "../../cmd/convert.ts";
import type { Inspection } from "../../importer/api/types.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withFolder } from "../support/system/loop-device.ts";

const disk = baseDisk(8 * 1024 * 1024);

describe("an HTTP source", () => {
  for (const [name, bytes] of [
    ["raw", disk],
    ["raw.gz", zlib.gzipSync(disk)],
    ["raw.zst", zlib.zstdCompressSync(disk)],
  ] as const) {
    it(`${name} is converted with GET requests only, reading each byte once`, async () => {
      await withFolder(async (folder) => {
        await withServer({ bytes, etag: '"v1"' }, async (server) => {
          const target = path.join(folder, "disk.raw");
          const { status, stdout } = await runDecant(["convert", "--json", `${server.origin}/${name}`, target]);
          assert.equal(status, 0);
          assert.ok(readFileSync(target).equals(disk));
          assert.ok(server.requests.every(({ method }) => method === "GET"));
          if (name !== "raw") assert.equal(server.requests.length, 1, "what is compressed passes once");
          const result = JSON.parse(stdout) as { bytesRead: number; spilled: boolean };
          assert.deepEqual([result.bytesRead, result.spilled], [bytes.length, false]);
        });
      });
    });
  }

  it("is resumed after dropped connections, which the result counts", async () => {
    await withFolder(async (folder) => {
      const fault = (number: number) => (number <= 3 ? { cutAfter: 300_000 } : undefined);
      await withServer({ bytes: disk, etag: '"v1"', fault }, async (server) => {
        const target = path.join(folder, "disk.raw");
        const { status, stdout, stderr } = await runDecant(["convert", "--json", `${server.origin}/disk`, target]);
        assert.equal(status, 0, stderr);
        assert.ok(readFileSync(target).equals(disk));
        // A drop does not count if it hits a response that was being abandoned for range requests.
        const { resumes } = JSON.parse(stdout) as ConvertJson;
        assert.ok(resumes >= 1 && resumes <= 3, `${resumes} resumes`);
      });
    });
  });

  it("fails with SOURCE_CHANGED and leaves no file when its ETag keeps changing", async () => {
    await withFolder(async (folder) => {
      const fault = (number: number): object => ({ headers: { etag: `"v${number}"` }, cutAfter: 1_500_000 });
      await withServer({ bytes: disk, fault }, async (server) => {
        const target = path.join(folder, "disk.raw");
        const { status, stderr } = await runDecant(["convert", `${server.origin}/disk.raw`, target]);
        assert.equal(status, 5);
        assert.match(stderr, /\[SOURCE_CHANGED\]\n$/);
        assert.deepEqual(readdirSync(folder), []);
      });
    });
  });

  it("is reported without its credentials and query in an error", async () => {
    await withServer({ bytes: sampleBytes("qcow2/zlib.qcow2"), fault: () => ({ status: 404 }) }, async (server) => {
      const url = server.origin.replace("//", "//me:hunter2@");
      const { status, stdout, stderr } = await runDecant(["convert", `${url}/disk.qcow2?token=hunter3`, "null:"]);
      assert.equal(status, 5);
      assert.equal(stderr, `decant: ${server.origin}/disk.qcow2 returned 404 Not Found [SOURCE_NOT_FOUND]\n`);
      assert.doesNotMatch(stdout + stderr, /hunter/);
    });
  });

  it("is inspected by downloading less than 1 MB", async () => {
    const sample = sampleBytes("qcow2/plain.qcow2");
    const large = Buffer.alloc(300 * 1024 * 1024);
    sample.copy(large);
    const packed = zlib.gzipSync(Buffer.concat([sample, randomBytes(8 * 1024 * 1024)]), { level: 1 });
    for (const bytes of [large, packed]) {
      await withServer({ bytes, etag: '"v1"' }, async (server) => {
        const { status, stdout } = await runDecant(["inspect", "--json", `${server.origin}/disk.qcow2`]);
        assert.equal(status, 0);
        const { format, storedSize } = JSON.parse(stdout) as Inspection;
        assert.deepEqual([format, storedSize], ["qcow2", bytes.length]);
        assert.ok(server.served() < 1_000_000, `${server.served()} bytes`);
      });
    }
  });
});
