/** Nested codecs and archives, read from a file and from a stream. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { DEFAULT_MEMORY_LIMIT } from "../../../formats/codecs/codec.ts";
import { HEAD_LENGTH } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import {
  MAX_WRAPPERS,
  unwrapFile,
  unwrapStream,
  type Unwrapped,
  type UnwrapOptions,
} from "../../../importer/unwrap/unwrap.ts";
import { readAll } from "../../support/drivers/decode.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { buildQcow2 } from "../../support/builders/qcow2.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { buildFooter } from "../../support/builders/vhd.ts";
import { withStored } from "../../support/drivers/job-files.ts";
import { streamOf } from "../../support/fakes/streams.ts";

const plain: UnwrapOptions = {
  decoders: "auto",
  memoryLimit: DEFAULT_MEMORY_LIMIT,
  format: undefined,
  member: undefined,
  archives: true,
};
const qcow2 = buildQcow2({ content: baseDisk(200_000) });

const gzip = (bytes: Uint8Array): Buffer => zlib.gzipSync(bytes);
const zstd = (bytes: Uint8Array): Buffer => zlib.zstdCompressSync(bytes);
const tar = (bytes: Uint8Array): Uint8Array =>
  buildTar([
    { name: "README", content: Buffer.from("read me") },
    { name: "disk", content: bytes },
  ]);

interface Content {
  readonly wrappers: readonly string[];
  readonly format: string;
  readonly digest: string;
  /** Whether it supports random access. */
  readonly isFile: boolean;
}

async function contentOf({ wrappers, format, file, stream, head }: Unwrapped): Promise<Content> {
  let bytes: Buffer = Buffer.alloc(file?.size ?? 0);
  if (stream !== undefined) bytes = await readAll(stream);
  else await file?.readAt(bytes, 0);
  assert.ok(bytes.subarray(0, HEAD_LENGTH).equals(head), "the head is the image's own");
  const digest = createHash("sha256").update(bytes).digest("hex");
  return { wrappers, format: format.name, digest, isFile: file !== undefined };
}

/** Unwraps `bytes` as a file and as a stream. */
async function unwrapBothWays(bytes: Uint8Array, options: Partial<UnwrapOptions> = {}): Promise<[Content, Content]> {
  const asFile = await withStored(
    bytes,
    async (file) => await contentOf(await unwrapFile(file, { ...plain, ...options })),
  );
  return [
    asFile,
    await contentOf(
      await unwrapStream(
        streamOf(bytes, (i) => 1 + ((i * 911) % 30_000)),
        { ...plain, ...options },
      ),
    ),
  ];
}

async function assertRefused(
  bytes: Uint8Array,
  code: string,
  pattern: RegExp,
  options: Partial<UnwrapOptions> = {},
): Promise<void> {
  const isRefused = (error: unknown): boolean =>
    error instanceof FormatError && error.code === code && pattern.test(error.message);
  await assert.rejects(
    withStored(bytes, (file) => unwrapFile(file, { ...plain, ...options })),
    isRefused,
  );
  await assert.rejects(unwrapStream(streamOf(bytes), { ...plain, ...options }), isRefused);
}

const digest = createHash("sha256").update(qcow2).digest("hex");

describe("unwrap", () => {
  const rows: readonly [wrappers: readonly string[], bytes: Uint8Array][] = [
    [[], qcow2],
    [["gzip"], gzip(qcow2)],
    [["tar"], tar(qcow2)],
    [["gzip", "tar"], gzip(tar(qcow2))],
    [["tar", "gzip"], tar(gzip(qcow2))],
    [["tar", "tar"], tar(tar(qcow2))],
    [["zstd", "tar", "gzip", "zstd"], zstd(tar(gzip(zstd(qcow2))))],
  ];
  for (const [wrappers, bytes] of rows) {
    it(`finds a qcow2 image wrapped in ${wrappers.join(", ") || "nothing"}`, async () => {
      const [file, stream] = await unwrapBothWays(bytes);
      const expected = { wrappers, format: "qcow2", digest };
      // Archives keep random access, codecs end it.
      assert.deepEqual(file, { ...expected, isFile: wrappers.every((wrapper) => wrapper === "tar") });
      assert.deepEqual(stream, { ...expected, isFile: false });
    });
  }

  it("unwraps 8 nested layers and rejects 9", async () => {
    let bytes: Uint8Array = qcow2;
    for (let i = 0; i < MAX_WRAPPERS; i++) bytes = i % 2 === 0 ? gzip(bytes) : tar(bytes);
    const [file, stream] = await unwrapBothWays(bytes);
    assert.deepEqual([file.wrappers.length, file.digest, stream.digest], [MAX_WRAPPERS, digest, digest]);
    await assertRefused(gzip(bytes), "FORMAT_OUT_OF_BOUNDS", /more than 8 nested layers/);
  });

  it("treats a tar as a raw disk if archives are disabled", async () => {
    for (const content of await unwrapBothWays(tar(qcow2), { archives: false })) {
      assert.deepEqual([content.wrappers, content.format], [[], "raw"]);
    }
    for (const content of await unwrapBothWays(gzip(tar(qcow2)), { archives: false })) {
      assert.deepEqual([content.wrappers, content.format], [["gzip"], "raw"]);
    }
  });

  it("detects a fixed VHD by its footer in a file, but not in a stream", async () => {
    const data = baseDisk(65_536);
    const [file, stream] = await unwrapBothWays(
      Buffer.concat([data, buildFooter({ type: 2, currentSize: data.length })]),
    );
    assert.deepEqual([file.format, stream.format], ["vpc", "raw"]);
  });

  it("treats input shorter than any header as raw", async () => {
    for (const bytes of [Buffer.alloc(0), Buffer.from("QF"), Buffer.alloc(511, 1)]) {
      for (const content of await unwrapBothWays(bytes))
        assert.deepEqual([content.wrappers, content.format], [[], "raw"]);
    }
    for (const content of await unwrapBothWays(gzip(Buffer.alloc(0))))
      assert.deepEqual([content.wrappers, content.format], [["gzip"], "raw"]);
  });

  it("uses the requested format, and rejects an image of another format", async () => {
    for (const content of await unwrapBothWays(gzip(qcow2), { format: "qcow2" })) assert.equal(content.format, "qcow2");
    for (const content of await unwrapBothWays(qcow2, { format: "raw" }))
      assert.deepEqual([content.format, content.digest], ["raw", digest]);
    await assertRefused(gzip(qcow2), "FORMAT_UNRECOGNISED", /not vmdk: it looks like qcow2/, { format: "vmdk" });
  });

  it("opens the requested member, and rejects a missing one", async () => {
    const bytes = buildTar([
      { name: "a", content: Buffer.alloc(512, 1) },
      { name: "b", content: qcow2 },
    ]);
    for (const content of await unwrapBothWays(bytes, { member: "a" })) assert.equal(content.format, "raw");
    await assertRefused(bytes, "FORMAT_UNRECOGNISED", /no file "c"/, { member: "c" });
  });
});
