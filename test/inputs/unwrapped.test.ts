/**
 * Raw disks whose handling depends on how they arrive, or on --no-unwrap.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";
import { buildTar } from "../support/builders/tar.ts";
import { convertFile, convertImage, type ConvertedImage } from "../support/drivers/convert-image.ts";
import { assertDisk, assertRefusal, expectDisk } from "../support/drivers/expect-conversion.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { partitionedDisk, skip, inputBuilder } from "./input-builder.ts";

const DISK = partitionedDisk(1 << 20);
const make = inputBuilder(DISK);

describe("--no-unwrap", () => {
  const args = ["--no-unwrap"];

  it("copies a raw disk that begins like an archive", async () => {
    for (const start of [buildTar([{ name: "marker", content: Buffer.from("format me") }]), "Rar!\x1a\x07"]) {
      const disk = Buffer.concat([Buffer.from(start)], 128 << 10);
      await expectDisk(disk, disk, { args });
    }
  });

  it("still decodes a disk format", { skip }, async () => {
    assertDisk(await convertImage(fs.readFileSync(make("image qcow2 out")), { args }), DISK);
  });

  it("is a usage error with --member", async () => {
    assert.equal((await convertImage(DISK, { args: [...args, "--member=a"] })).status, 2);
  });
});

describe("a raw download", () => {
  async function download(body: Buffer, hasLength: boolean): Promise<ConvertedImage> {
    const server = http.createServer((_, response) => {
      response.writeHead(200, hasLength ? { "content-length": body.length } : {}).end(body);
    });
    await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
    try {
      const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/disk`;
      return await withTemporaryFolder((folder) => convertFile(url, folder));
    } finally {
      server.close().closeAllConnections();
    }
  }

  it("without Content-Length fails only if it is shorter than its partitions", async () => {
    assertDisk(await download(DISK, false), DISK);
    assertRefusal(await download(DISK.subarray(0, 128 << 10), false), "SOURCE_TRUNCATED", [/no length/]);
  });

  it("with Content-Length is refused for good if it is shorter than its partitions", async () => {
    const { code, message } = await download(DISK.subarray(0, 128 << 10), true);
    assert.deepEqual([code, /RAW_SHORTER_THAN_LAYOUT/.test(message)], ["FORMAT_INVALID", true]);
  });
});
