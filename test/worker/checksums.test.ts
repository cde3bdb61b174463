/**
 * IMPORTER_CHECKSUM with every source. A mismatch is found only after the image was written, so nothing bootable may
 * remain.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { RECORD_LENGTH } from "../../importer/targets/device/leftover.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import {
  buildArtifact,
  buildImage,
  buildLayer,
  digestOf,
  file,
  type BuiltImage,
} from "../support/builders/container-image.ts";

import { volumeFiles, runWorker, workerPlace, withoutWarning } from "../support/process/worker.ts";
import { withServer, type MisbehavingServer, type Fault } from "../support/servers/misbehaving-server.ts";
import { withNbdServer } from "../support/servers/nbd-server.ts";
import { importEnvironment, withOvirt } from "../support/servers/ovirt-engine.ts";
import { withStubRegistry } from "../support/servers/stub-registry.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";

const MIB = 1024 * 1024;
const COMPLETE = '{"scratchSpaceRequired":false,"preallocationApplied":false,"message":"Import Complete"}';
const MISMATCH = "Unable to transfer source data to scratch space: checksum validation failed: checksum mismatch: ";
const ALGORITHMS = ["md5", "sha1", "sha256", "sha512"] as const;

type Algorithm = (typeof ALGORITHMS)[number];
type Env = Readonly<Record<string, string>>;

/** Large enough to be read with range requests. */
const disk = baseDisk(8 * MIB);
const gz = zlib.gzipSync(disk);

/** A source of `disk`, in some wrapper or none. */
interface Row {
  readonly name: string;
  /** The bytes that the checksum covers. */
  readonly stored: Buffer;
  readonly algorithms: readonly Algorithm[];
  readonly serve: (use: (env: Env) => Promise<void>) => Promise<void>;
  readonly skip?: false | string;
  /** Also tested on a block device, because its failure path differs from the other sources'. */
  readonly onDevice?: true;
}

/** @param check asserts on the requests that the server received */
function web(env: (origin: string) => Env, bytes: Buffer, fault: Fault = {}, check = assertOneGet): Row["serve"] {
  return async (use) => {
    await withServer({ bytes, etag: '"v1"', fault: () => fault }, async (server) => {
      await use(env(server.origin));
      check(server);
    });
  };
}

/** The whole file is fetched by one GET without a range. */
function assertOneGet({ requests }: MisbehavingServer): void {
  assert.ok(requests.every(({ method }) => method === "GET"));
  assert.ok(requests.some(({ headers }) => headers.range === undefined));
}

function registry(image: BuiltImage): Row["serve"] {
  return async (use) => {
    await withStubRegistry({ images: { "disks/a:v1": image } }, async ({ host }) => {
      await use({
        IMPORTER_SOURCE: "registry",
        IMPORTER_ENDPOINT: `docker://${host}/disks/a:v1`,
        INSECURE_TLS: "true",
      });
    });
  };
}

const ROWS: readonly Row[] = [
  {
    name: "HTTP without range support",
    onDevice: true,
    stored: gz,
    algorithms: ALGORITHMS,
    serve: web((origin) => ({ IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${origin}/disk.gz` }), gz, {
      ignoresRange: true,
      headers: { "accept-ranges": "none" },
    }),
  },
  {
    name: "HTTP with range support",
    onDevice: true,
    stored: disk,
    algorithms: ["sha1"],
    serve: web((origin) => ({ IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${origin}/disk` }), disk),
  },
  {
    name: "node pull",
    stored: gz,
    algorithms: ["sha256"],
    serve: web(
      (origin) => ({
        IMPORTER_SOURCE: "http",
        IMPORTER_ENDPOINT: `${origin}/disk.gz`,
        IMPORTER_PULL_METHOD: "node",
      }),
      gz,
    ),
  },
  {
    name: "S3",
    stored: disk,
    algorithms: ["md5"],
    serve: web((origin) => ({ IMPORTER_SOURCE: "s3", IMPORTER_ENDPOINT: `${origin}/bucket/disk` }), disk),
  },
  {
    name: "Google Cloud Storage",
    stored: gz,
    algorithms: ["sha512"],
    serve: web((origin) => ({ IMPORTER_SOURCE: "gcs", IMPORTER_ENDPOINT: `${origin}/bucket/disk.gz` }), gz),
  },
  {
    name: "the disk file in a container image",
    onDevice: true,
    stored: gz,
    algorithms: ["sha256"],
    serve: registry(buildImage([buildLayer([file("disk/disk.gz", gz), file("README", "more of the layer")])])),
  },
  {
    name: "the blob of an OCI artifact",
    stored: disk,
    algorithms: ["sha512"],
    serve: registry(buildArtifact([{ bytes: disk, diffId: "", mediaType: "application/vnd.test.disk" }])),
  },
  {
    name: "an oVirt disk, holes included",
    onDevice: true,
    stored: disk,
    algorithms: ["sha1"],
    serve: async (use) => {
      await withOvirt({ disk }, async ({ endpoint }) => {
        await use(importEnvironment(endpoint));
      });
    },
  },
  {
    name: "a VMware disk, holes included",
    stored: disk,
    algorithms: ["md5"],
    skip: requireTools("nbdkit"),
    serve: async (use) => {
      await withTemporaryFolder(async (folder) => {
        const raw = path.join(folder, "disk.raw");
        fs.writeFileSync(raw, disk);
        await withNbdServer(folder, ["nbdkit", "file", raw], async (socket) => {
          await use({
            IMPORTER_SOURCE: "vddk",
            IMPORTER_ENDPOINT: "https://vcenter.invalid",
            IMPORTER_UUID: "42161d28",
            IMPORTER_BACKING_FILE: "[store] vm/disk.vmdk",
            DECANT_NBDKIT_SOCKET: socket,
          });
        });
      });
    },
  },
];

function hash(algorithm: Algorithm, bytes: Uint8Array): string {
  return createHash(algorithm).update(bytes).digest("hex");
}

/** The digest of other bytes. */
function wrong(algorithm: Algorithm): string {
  return hash(algorithm, Buffer.from("another image"));
}

describe("IMPORTER_CHECKSUM", { concurrency: 3 }, () => {
  for (const { name, stored, algorithms, serve, skip = false } of ROWS) {
    it(`passes when it matches: ${name}`, { skip }, async () => {
      for (const algorithm of algorithms) {
        await serve(async (env) => await assertPasses(env, `${algorithm}:${hash(algorithm, stored)}`));
      }
    });

    it(`fails the import and empties the volume when it differs: ${name}`, { skip }, async () => {
      const [algorithm = "md5"] = algorithms;
      await serve(async (env) => await assertMismatch(env, algorithm, hash(algorithm, stored)));
    });
  }
});

async function assertPasses(env: Env, checksum: string): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const place = workerPlace(folder);
    const { status, message, lines, log } = await runWorker(place, { env: { ...env, IMPORTER_CHECKSUM: checksum } });
    assert.deepEqual([status, withoutWarning(message)], [0, COMPLETE], log);
    assert.ok(lines.includes(`Checksum verification passed: ${checksum}`), log);
    assert.deepEqual(volumeFiles(place), ["disk.img"]);
    assert.ok(fs.readFileSync(path.join(place.data, "disk.img")).equals(disk));
  });
}

async function assertMismatch(env: Env, algorithm: Algorithm, actual: string): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const place = workerPlace(folder);
    const expected = wrong(algorithm);
    const result = await runWorker(place, { env: { ...env, IMPORTER_CHECKSUM: `${algorithm}:${expected}` } });
    assert.equal(result.status, 0, result.log);
    const text = `${MISMATCH}expected ${algorithm}:${expected}, calculated ${algorithm}:${actual} [SOURCE_CHECKSUM]`;
    assert.deepEqual(JSON.parse(result.message ?? ""), { message: `Unable to process data: ${text}` });
    assert.doesNotMatch(result.log, /Checksum verification passed/);
    assert.deepEqual(volumeFiles(place), []);
  });
}

describe("a checksum mismatch on a block volume", { skip: requireLoopDevices(), concurrency: 3 }, () => {
  for (const { name, serve, algorithms } of ROWS.filter((row) => row.onDevice === true)) {
    it(`zeroes the disk's first and last MiB: ${name}`, async () => {
      await serve(async (env) => {
        await withLoopDevice({ size: 12 * MIB }, async (device, backing) => {
          await withTemporaryFolder(async (folder) => {
            const [algorithm = "md5"] = algorithms;
            const checksum = { IMPORTER_CHECKSUM: `${algorithm}:${wrong(algorithm)}` };
            const { status, message, log } = await runWorker(workerPlace(folder, { device }), {
              env: { ...env, ...checksum },
            });
            assert.equal(status, 0, log);
            assert.match(message ?? "", /^\{"message":".*checksum mismatch: .*\}$/);
            const after = fs.readFileSync(backing);
            const zeros = Buffer.alloc(MIB);
            assert.ok(after.subarray(0, MIB).equals(zeros), "the first MiB");
            assert.ok(after.subarray(disk.length - MIB, disk.length).equals(zeros), "the last MiB");
            const middle = [MIB + RECORD_LENGTH, 2 * MIB];
            assert.ok(after.subarray(...middle).equals(disk.subarray(...middle)), "it was being written");
          });
        });
      });
    });
  }
});

describe("a registry layer that does not match its digest", () => {
  it("fails the import with both digests and empties the volume", async () => {
    const layer = buildLayer([file("disk/disk.raw", disk)], "none");
    const image = buildImage([layer]);
    const damaged = Buffer.from(layer.bytes);
    damaged.write("damaged", MIB);
    const digest = digestOf(layer.bytes);
    const settings = {
      images: { "disks/a:v1": { ...image, blobs: new Map([...image.blobs, [digest, damaged] as const]) } },
    };
    await withStubRegistry(settings, async ({ host }) => {
      await withTemporaryFolder(async (folder) => {
        const place = workerPlace(folder);
        const env = {
          IMPORTER_SOURCE: "registry",
          IMPORTER_ENDPOINT: `docker://${host}/disks/a:v1`,
          INSECURE_TLS: "true",
        };
        const { status, message, log } = await runWorker(place, { env });
        assert.equal(status, 0, log);
        const both = `expected ${digest}, calculated ${digestOf(damaged)}`;
        const own = `layer ${digest} has the digest ${digestOf(damaged)}, not ${digest}`;
        assert.ok(message?.includes(`checksum mismatch: ${both}: ${own}`), message);
        assert.deepEqual(volumeFiles(place), []);
      });
    });
  });
});
