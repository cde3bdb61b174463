/**
 * Formats and compressions from every source except HTTP, which ranges.test.ts covers. Most rows use stub servers; each
 * real service gets one.
 */
import assert from "node:assert/strict";
import { randomFillSync } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as inspect from "../../cmd/inspect.ts";
import * as map from "../../cmd/map.ts";
import type { ConvertJson } from "../../cmd/convert.ts";
import { EVERY_COMPRESSION, EVERY_FORMAT, imageIn, type ImageFormat } from "../support/builders/all-formats.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import {
  buildArtifact,
  buildImage,
  buildLayer,
  file,
  ociArchive,
  type BuiltImage,
  type Compression,
} from "../support/builders/container-image.ts";
import { convertWithoutScratch } from "../support/drivers/convert-without-scratch.ts";
import { runCommand, type Command } from "../support/process/command-io.ts";
import { pushImage, withDockerRegistry } from "../support/servers/docker-registry.ts";
import { withFakeGcs } from "../support/servers/fake-gcs.ts";
import { goProgram } from "../support/servers/go-programs.ts";
import { withServer, type SeenRequest } from "../support/servers/misbehaving-server.ts";
import { withStubRegistry } from "../support/servers/stub-registry.ts";
import { withRelay } from "../support/servers/tcp-relay.ts";
import { withVersitygw } from "../support/servers/versitygw.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const MIB = 1024 * 1024;

/** A source argument and the environment that it needs. */
interface SourceArgument {
  readonly source: string;
  readonly env?: Readonly<Record<string, string>>;
  /** The requests that the server has received, if there is a server. */
  readonly requests?: readonly SeenRequest[];
}

interface SourceRow {
  readonly name: string;
  /** The image is read once, in order, because it is in a layer or has a digest. */
  readonly isStream: boolean;
  readonly serve: (image: Buffer, use: (named: SourceArgument) => Promise<void>) => Promise<void>;
}

function containerImage(disk: Buffer, compression: Compression): BuiltImage {
  return buildImage([buildLayer([file("disk/image", disk)], compression)]);
}

function artifact(disk: Buffer): BuiltImage {
  return buildArtifact([{ bytes: disk, diffId: "", mediaType: "application/vnd.test.disk" }]);
}

async function inRegistry(image: BuiltImage, use: (named: SourceArgument) => Promise<void>): Promise<void> {
  await withStubRegistry({ images: { "a:v1": image } }, async ({ host, requests }) => {
    await use({ source: `docker://${host}/a:v1`, requests });
  });
}

const AWS = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret" };

const SOURCES: readonly SourceRow[] = [
  {
    name: "S3",
    isStream: false,
    serve: async (bytes, use) => {
      await withServer({ bytes, etag: '"v1"' }, async ({ origin, requests }) => {
        await use({ source: "s3://bucket/image", env: { ...AWS, AWS_ENDPOINT_URL: origin }, requests });
      });
    },
  },
  {
    name: "Google Cloud Storage",
    isStream: false,
    serve: async (bytes, use) => {
      await withServer({ bytes, etag: '"v1"' }, async ({ origin, requests }) => {
        await use({ source: "gs://bucket/image", env: { STORAGE_EMULATOR_HOST: origin }, requests });
      });
    },
  },
  {
    name: "a container image",
    isStream: true,
    serve: async (disk, use) => await inRegistry(containerImage(disk, "zstd"), use),
  },
  { name: "an OCI artifact", isStream: true, serve: async (disk, use) => await inRegistry(artifact(disk), use) },
  {
    name: "an OCI archive",
    isStream: true,
    serve: async (disk, use) => {
      await withTemporaryFolder(async (folder) => {
        const archive = path.join(folder, "image.tar");
        fs.writeFileSync(archive, ociArchive(containerImage(disk, "gzip")));
        await use({ source: `oci-archive:${archive}` });
      });
    },
  },
];

/** Uncompressed, or compressed as a whole. */
const VARIANTS = ["bare", ...(Object.keys(EVERY_COMPRESSION) as (keyof typeof EVERY_COMPRESSION)[])] as const;

/** Large enough for ranges, in every format and compression. */
const disk = baseDisk(6 * MIB);
randomFillSync(disk, MIB, 4.25 * MIB);

/** One of each family: ranges.test.ts reads all formats over HTTP, with the same reader. */
const FORMATS = EVERY_FORMAT.filter(({ name }) =>
  ["raw", "qcow2 with zlib", "vmdk, stream-optimized", "vhdx"].includes(name),
);

const images = new Map<ImageFormat, ReturnType<typeof imageIn>>();

/** Builds each image once. */
function imageOfDisk(row: ImageFormat): ReturnType<typeof imageIn> {
  const made = images.get(row) ?? imageIn(row, disk);
  images.set(row, made);
  return made;
}

async function assertConverts(
  { source, env = {} }: SourceArgument,
  expected: Buffer,
  row: ImageFormat,
): Promise<ConvertJson> {
  const result = await convertWithoutScratch(["--threads", "2", source], expected, env);
  assert.equal(result.format, row.format);
  assert.deepEqual(result.warnings, []);
  return result;
}

const skip = requireTools("qemu-img", "xz", "zstd");

for (const [s, { name: sourceName, serve }] of SOURCES.entries()) {
  describe(`decant convert from ${sourceName}`, { skip }, () => {
    for (const [f, row] of FORMATS.entries()) {
      const variant = VARIANTS[(s + f) % VARIANTS.length] ?? "bare";

      it(`converts ${row.name} (${variant === "bare" ? "uncompressed" : variant}) without spilling`, async () => {
        const { image, raw } = imageOfDisk(row);
        await serve(variant === "bare" ? image : EVERY_COMPRESSION[variant](image), async (named) => {
          const { wrappers } = await assertConverts(named, raw, row);
          assert.equal(wrappers.length, variant === "bare" ? 0 : 1);
          if (named.requests === undefined) return;
          const ranges = named.requests.filter(({ headers }) => headers.range !== undefined).length;
          assert.ok(ranges <= (variant === "bare" ? 8 : 0), `${ranges} range requests`);
        });
      });
    }
  });
}

/** What a command prints of a source, without the source's name and version. */
async function printed(command: Command, { source, env = {} }: SourceArgument): Promise<unknown> {
  const { status, stdout, stderr } = await runCommand(command, ["--json", source], { env });
  assert.equal(status, 0, stderr + stdout);
  const value: unknown = JSON.parse(stdout);
  return Array.isArray(value) ? value : { ...(value as object), source: "", sourceVersion: undefined };
}

/** Formats whose size is known only at the end of a stream. */
const OPEN_ENDED: readonly string[] = ["raw", "vhd, fixed"];

/** The expected output for such a format when it is streamed. */
async function expectedOfStream(command: Command, ofFile: unknown, file: string): Promise<unknown> {
  // map copies a stream to a sparse temporary file first.
  if (command === map) return await printed(map, { source: `${file}.gz` });
  const { notes } = await printed(inspect, { source: `${file}.gz` });
  assert.deepEqual(
    notes.map(({ code }) => code),
    ["RAW_UNRECOGNISED"],
  );
  return { ...(ofFile as object), format: "raw", features: [], virtualSize: null, notes };
}

describe("inspect and map print the same for every source as for a local file", { skip }, () => {
  for (const name of ["raw", "qcow2 with zlib", "vmdk, stream-optimized", "vhdx", "vhd, fixed"]) {
    it(name, async () => {
      const row = formatNamed(name);
      const { image } = imageOfDisk(row);
      await withTemporaryFolder(async (folder) => {
        const local = path.join(folder, "image");
        fs.writeFileSync(local, image);
        fs.writeFileSync(`${local}.gz`, EVERY_COMPRESSION.gz(image));
        for (const command of [inspect, map]) {
          const ofFile = await printed(command, { source: local });
          const ofStream = OPEN_ENDED.includes(name) ? await expectedOfStream(command, ofFile, local) : ofFile;
          for (const { name: sourceName, isStream, serve } of SOURCES) {
            await serve(image, async (named) => {
              assert.deepEqual(await printed(command, named), isStream ? ofStream : ofFile, sourceName);
            });
          }
        }
      });
    });
  }

  it("qcow2 in gzip", async () => {
    const gz = EVERY_COMPRESSION.gz(imageOfDisk(formatNamed("qcow2")).image);
    await withTemporaryFolder(async (folder) => {
      const local = path.join(folder, "image.gz");
      fs.writeFileSync(local, gz);
      for (const command of [inspect, map]) {
        const expected = await printed(command, { source: local });
        for (const { name, serve } of SOURCES) {
          await serve(gz, async (named) => assert.deepEqual(await printed(command, named), expected, name));
        }
      }
    });
  });
});

const versitygw = await goProgram("versitygw");
const fakeGcs = await goProgram("fake-gcs-server");

function formatNamed(wanted: string): ImageFormat {
  const row = EVERY_FORMAT.find(({ name }) => name === wanted);
  assert.ok(row !== undefined);
  return row;
}

describe("decant convert from real services", { skip }, () => {
  it("converts a VHDX in xz from versitygw", { skip: versitygw.skip }, async () => {
    const row = formatNamed("vhdx");
    const { image, raw } = imageOfDisk(row);
    await withVersitygw(versitygw.path, "bucket", async ({ endpoint, credentials, put }) => {
      await put("bucket/disk.vhdx.xz", EVERY_COMPRESSION.xz(image));
      const env = {
        AWS_ENDPOINT_URL: endpoint,
        AWS_ACCESS_KEY_ID: credentials.accessKeyId,
        AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      };
      assert.deepEqual((await assertConverts({ source: "s3://bucket/disk.vhdx.xz", env }, raw, row)).wrappers, ["xz"]);
    });
  });

  it("converts a VMDK in zstd from fake-gcs-server", { skip: fakeGcs.skip }, async () => {
    const row = formatNamed("vmdk");
    const { image, raw } = imageOfDisk(row);
    await withTemporaryFolder(async (folder) => {
      fs.mkdirSync(path.join(folder, "bucket"));
      fs.writeFileSync(path.join(folder, "bucket", "disk.vmdk.zst"), EVERY_COMPRESSION.zst(image));
      await withFakeGcs(fakeGcs.path, folder, async (endpoint) => {
        const named = { source: "gs://bucket/disk.vmdk.zst", env: { STORAGE_EMULATOR_HOST: endpoint } };
        assert.deepEqual((await assertConverts(named, raw, row)).wrappers, ["zstd"]);
      });
    });
  });

  it(
    "converts a gzipped qcow2 from docker-registry, and resumes a dropped blob download",
    { skip: requireTools("docker-registry") },
    async () => {
      await withTemporaryFolder(async (folder) => {
        await withDockerRegistry(folder, {}, async ({ host, log }) => {
          const qcow2 = formatNamed("qcow2 with zstd");
          const inLayer = imageOfDisk(qcow2);
          await pushImage(host, "a", "v1", containerImage(EVERY_COMPRESSION.gz(inLayer.image), "zstd"));
          assert.deepEqual((await assertConverts({ source: `docker://${host}/a:v1` }, inLayer.raw, qcow2)).wrappers, [
            "gzip",
          ]);
          const vdi = formatNamed("vdi");
          const asBlob = imageOfDisk(vdi);
          await pushImage(host, "b", "v1", artifact(asBlob.image));
          const port = Number(new URL(`http://${host}`).port);
          await withRelay({ port: () => port, counts: "to-client", cuts: [MIB] }, async (relay) => {
            await assertConverts({ source: `docker://127.0.0.1:${relay.port}/b:v1` }, asBlob.raw, vdi);
            assert.equal(relay.cuts(), 1);
          });
          assert.match(log(), /http.response.status=206/);
        });
      });
    },
  );
});
