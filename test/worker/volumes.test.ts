/**
 * The worker on small real filesystems and loop devices. The expected sizes are those of CDI's importer, to the byte.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { partialPath } from "../../importer/targets/file/partial-file.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { buildVmArtifact, ociArchive } from "../support/builders/container-image.ts";
import { buildQcow2, dataFirst } from "../support/builders/qcow2.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { withReadableProject } from "../support/process/start-decant.ts";
import {
  volumeFiles,
  runWorker,
  workerPlace,
  withoutWarning,
  type WorkerPlace,
  type WorkerResult,
  type WorkerStart,
} from "../support/process/worker.ts";
import { withServer, type Fault } from "../support/servers/misbehaving-server.ts";
import { withExt2, withExt4, withFolder, withLoopDevice, withTmpfs } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireMounts } from "../support/tools.ts";

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;
const COMPLETE = '{"scratchSpaceRequired":false,"preallocationApplied":false,"message":"Import Complete"}';

const disk = baseDisk(8 * MIB);
const small = sampleBytes("qcow2/zlib.qcow2");
const smallDisk = sampleBytes("raw/patterned.raw");

interface Served {
  readonly bytes: Buffer;
  readonly fault?: Fault;
  readonly env?: Readonly<Record<string, string>>;
  readonly start?: WorkerStart;
}

/** Imports `bytes` over http into `place`. */
async function importInto(place: WorkerPlace, { bytes, fault, env, start }: Served): Promise<WorkerResult> {
  return await withServer({ bytes, etag: '"v1"', fault: () => fault }, async ({ origin }) => {
    const source = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${origin}/disk` };
    return await runWorker(place, { ...start, env: { ...source, ...env } });
  });
}

describe("the worker on a filesystem volume", { skip: requireMounts(), concurrency: 2 }, () => {
  const rows: readonly [
    name: string,
    volume: number,
    bytes: Buffer,
    env: Readonly<Record<string, string>>,
    size: number,
    warns?: true,
  ][] = [
    ["the request includes the overhead", 2 * GIB, small, { IMPORTER_IMAGE_SIZE: "1138166334" }, GIB],
    // 1095216660 bytes, rounded to whole pages.
    [
      "less space is free than requested",
      267_387 * 4096,
      small,
      { IMPORTER_IMAGE_SIZE: "1138166334" },
      985 * MIB,
      true,
    ],
    ["1Gi is requested", 2 * GIB, small, { IMPORTER_IMAGE_SIZE: "1Gi" }, 966 * MIB],
    ["the image is as large as the request", 2 * GIB, buildQcow2({ size: GIB }), { IMPORTER_IMAGE_SIZE: "1Gi" }, GIB],
    ["the request is small", 2 * GIB, buildQcow2({ size: 18 * MIB }), { IMPORTER_IMAGE_SIZE: "24452793" }, 22 * MIB],
    ["the overhead is 0.5", 2 * GIB, small, { IMPORTER_IMAGE_SIZE: "1G", FILESYSTEM_OVERHEAD: "0.5" }, 635 * MIB],
    ["the overhead is 0", 2 * GIB, small, { IMPORTER_IMAGE_SIZE: "1G", FILESYSTEM_OVERHEAD: "0" }, 999_292_928],
    ["the disk is blank", 2 * GIB, small, { IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: "1Gi" }, 966 * MIB],
    [
      "the disk is blank and space is short",
      64 * MIB,
      small,
      { IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: "1Gi" },
      60 * MIB,
      true,
    ],
  ];
  for (const [name, volume, bytes, env, size, warns] of rows) {
    it(`sizes disk.img to ${size} bytes when ${name}`, async () => {
      await withFolder(async (folder) => {
        await withTmpfs(volume, async (data) => {
          const place = workerPlace(folder, { data });
          const { status, lines, log } = await importInto(place, { bytes, env });
          assert.equal(status, 0, log);
          assert.deepEqual(volumeFiles(place), ["disk.img"]);
          assert.equal(fs.statSync(path.join(data, "disk.img")).size, size);
          assert.equal(
            lines.some((line) => /^available space \d+ is less than the requested size/.test(line)),
            warns === true,
          );
        });
      });
    });
  }

  for (const [name, filler, expected, size = "8Mi"] of [
    ["reports a short blank disk on a shared filesystem", 12 * MIB, /"diskSize":3145728,"sharedFilesystem":true/],
    ["makes no blank disk on a full shared filesystem", 16 * MIB, /will not help.*\[TARGET_NO_SPACE\]$/],
    ["makes no blank disk on a full volume", 16 * MIB, /TARGET_TOO_SMALL/, "16Mi"],
  ] as const) {
    it(name, async () => {
      await withFolder(async (folder) => {
        await withTmpfs(16 * MIB, async (data) => {
          fs.writeFileSync(path.join(data, "filler"), Buffer.alloc(filler));
          const env = { IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: size, DECANT_CONTROLLER: "1" };
          assert.match((await runWorker(workerPlace(folder, { data }), { env })).message ?? "", expected);
        });
      });
    });
  }

  it("fits a VM artifact's sparse layer into a PVC of exactly its size, says what would fill it, and refuses a larger or a full one", async () => {
    await withFolder(async (folder) => {
      const archive = path.join(folder, "vm.tar");
      const root = Buffer.concat([disk, Buffer.alloc(24 * MIB)]);
      fs.writeFileSync(archive, ociArchive(buildVmArtifact({ root })));
      const env = {
        DECANT_CONTROLLER: "1",
        IMPORTER_SOURCE: "registry",
        IMPORTER_ENDPOINT: `oci-archive:${archive}`,
        DECANT_LAYER: '{"io.kubevirt.disk.name":"root"}',
      };
      // The filesystem has less room than its PVC requests, as ext4 has.
      await withTmpfs(30 * MIB, async (data) => {
        const run = async (size) =>
          JSON.parse(
            (await runWorker(workerPlace(folder, { data }), { env: { ...env, IMPORTER_IMAGE_SIZE: size } })).message,
          );
        assert.equal((await run("31Mi")).code, "TARGET_TOO_SMALL");
        assert.ok((await run("32Mi")).requiredSize > 32 * MIB);
        assert.ok(fs.readFileSync(path.join(data, "disk.img")).equals(root));
        fs.rmSync(path.join(data, "disk.img"));
        fs.writeFileSync(archive, ociArchive(buildVmArtifact({ root: Buffer.alloc(32 * MIB, 0xa5) })));
        const { code, terminal } = await run("32Mi");
        assert.deepEqual([code, terminal, fs.readdirSync(data)], ["TARGET_TOO_SMALL", true, []]);
      });
    });
  });

  it("removes only its own leftovers before it measures the free space", async () => {
    await withFolder(async (folder) => {
      await withTmpfs(24 * MIB, async (data) => {
        const place = workerPlace(folder, { data });
        const old = path.join(data, "disk.img");
        const leftovers = [old, partialPath(old), path.join(data, ".decant-0b06ed5c-9a37-4d3c-8c17-7d04a9f3a6a1")];
        for (const name of leftovers) fs.writeFileSync(name, Buffer.alloc(7 * MIB, 1));
        const others = ["lost+found", ".decant-notes", "disk.img.bak", ".disk.img.other-partial"];
        for (const name of others) fs.writeFileSync(path.join(data, name), "kept");
        const { status, log, lines } = await importInto(place, { bytes: Buffer.alloc(12 * MIB, 1) });
        assert.equal(status, 0, log);
        assert.deepEqual(volumeFiles(place), [...others, "disk.img"].sort());
        assert.equal(lines.filter((line) => line === "removed a leftover of an earlier attempt").length, 3);
      });
    });
  });

  it("preallocates on ext4, and on ext2 where fallocate is unsupported", async () => {
    for (const withVolume of [withExt4, withExt2]) {
      await withVolume(64 * MIB, async (data) => {
        await withFolder(async (folder) => {
          const place = workerPlace(folder, { data });
          const env = { IMPORTER_IMAGE_SIZE: "20Mi", PREALLOCATION: "true" };
          const { status, message, log } = await importInto(place, { bytes: small, env });
          assert.deepEqual(
            [status, withoutWarning(message)],
            [0, COMPLETE.replace('Applied":false', 'Applied":true')],
            log,
          );
          const { size, blocks } = fs.statSync(path.join(data, "disk.img"));
          assert.equal(size, 18 * MIB);
          assert.ok(blocks * 512 >= size, `${blocks} blocks`);
        });
      });
    }
  });

  for (const own of [false, true]) {
    it(`fails with TARGET_NO_SPACE when the volume fills up midway${own ? " (decant's controller)" : ""}`, async () => {
      await withFolder(async (folder) => {
        await withTmpfs(20 * MIB, async (data) => {
          const place = workerPlace(folder, { data });
          const bytes = Buffer.alloc(18 * MIB, 1);
          const served = { bytes, etag: '"v1"', fault: (number: number) => fill(number, path.join(data, "filler")) };
          const { status, message, log } = await withServer(served, async ({ origin }) => {
            const source = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${origin}/disk` };
            return await runWorker(place, { env: { ...source, ...(own ? { DECANT_CONTROLLER: "1" } : {}) } });
          });
          assert.equal(status, 1, log);
          assert.match(message ?? "", /Unable to process data: .*no space left on device.* \[TARGET_NO_SPACE\]$/);
          assert.equal(message.startsWith("cannot write"), own, message);
          assert.deepEqual(volumeFiles(place), ["filler"]);
        });
      });
    });
  }

  it("refuses an image that is too large from its first bytes, and writes nothing", async () => {
    await withFolder(async (folder) => {
      const place = workerPlace(folder);
      const large = Buffer.alloc(64 * MIB, 1);
      const qcow2 = buildQcow2({ size: 64 * MIB, content: large });
      for (const [bytes, ignoresRange] of [
        [large, true],
        [large, false],
        [qcow2, true],
        [qcow2, false],
      ] as const) {
        const fault = { stallAfter: 900_000, ignoresRange };
        const { status, message, log } = await importInto(place, {
          bytes,
          fault,
          env: { IMPORTER_IMAGE_SIZE: "32Mi" },
        });
        assert.equal(status, 1, log);
        assert.match(
          message ?? "",
          /is larger than the reported available storage 33554432\. A larger PVC is required: /,
        );
        assert.match(
          message ?? "",
          /\d+ bytes free and its PVC requests 33554432, so 31457280 are usable .* more are needed, and a PVC of .*\dMi would work/,
        );
        assert.deepEqual(volumeFiles(place), []);
      }
    });
  });
});

/** Fills the volume on the first request, after the worker has measured its free space. */
function fill(number: number, filler: string): Fault | undefined {
  if (number === 1) fs.writeFileSync(filler, Buffer.alloc(8 * MIB, 2));
  return undefined;
}

describe("the worker on a block volume", { skip: requireLoopDevices(), concurrency: 2 }, () => {
  for (const sectorSize of [512, 4096] as const) {
    for (const [name, bytes, content] of [
      ["a qcow2", small, smallDisk],
      ["a raw stream", zlib.gzipSync(disk.subarray(0, 5 * MIB + 512)), disk.subarray(0, 5 * MIB + 512)],
    ] as const) {
      it(`writes ${name} and keeps the bytes after it, with ${sectorSize}-byte sectors`, async () => {
        await withLoopDevice({ size: 32 * MIB, sectorSize }, async (device, backing) => {
          await withFolder(async (folder) => {
            const before = fs.readFileSync(backing);
            const place = workerPlace(folder, { device });
            const { status, message, log, lines } = await importInto(place, {
              bytes,
              env: { IMPORTER_IMAGE_SIZE: "32Mi" },
            });
            assert.deepEqual([status, withoutWarning(message)], [0, COMPLETE], log);
            assert.ok(lines.includes(`Successfully completed fsync(${device}) syscall, committed to disk`));
            const after = fs.readFileSync(backing);
            assert.ok(after.subarray(0, content.length).equals(content));
            const end = Math.ceil(content.length / sectorSize) * sectorSize;
            assert.ok(after.subarray(end).equals(before.subarray(end)));
          });
        });
      });
    }
  }

  it("refuses an image that is too large and leaves the device unchanged", async () => {
    await withLoopDevice({ size: 16 * MIB }, async (device, backing) => {
      await withFolder(async (folder) => {
        const digest = digestOf(backing);
        const place = workerPlace(folder, { device });
        for (const bytes of [buildQcow2({ size: 10 * GIB }), Buffer.alloc(17 * MIB, 1)]) {
          const { status, message, log } = await importInto(place, {
            bytes,
            fault: { stallAfter: 900_000, ignoresRange: true },
          });
          assert.equal(status, 1, log);
          assert.match(
            message ?? "",
            /is larger than the reported available storage 16777216\. A larger PVC is required/,
          );
          assert.equal(digestOf(backing), digest);
        }
      });
    });
  });

  it("leaves the device unchanged for a blank disk, or zeroes the requested size with preallocation", async () => {
    await withLoopDevice({ size: 16 * MIB }, async (device, backing) => {
      await withFolder(async (folder) => {
        const digest = digestOf(backing);
        const before = fs.readFileSync(backing);
        const place = workerPlace(folder, { device });
        const env = { IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: "12Mi" };
        const alone = await runWorker(place, { env });
        assert.deepEqual([alone.status, alone.message], [0, undefined], alone.log);
        assert.equal(digestOf(backing), digest);
        const filled = await runWorker(place, { env: { ...env, PREALLOCATION: "true" } });
        assert.deepEqual(
          [filled.status, filled.message],
          [0, '{"preallocationApplied":true,"message":"Import Complete"}'],
        );
        const after = fs.readFileSync(backing);
        assert.ok(after.subarray(0, 12 * MIB).equals(Buffer.alloc(12 * MIB)));
        assert.ok(after.subarray(12 * MIB).equals(before.subarray(12 * MIB)));
      });
    });
  });

  it("fails with a remedy, to be restarted, when the device is owned by root", async () => {
    const remedy =
      /^cannot open \/dev\/loop\d+: Permission denied, it is owned by user 0 and group \d+\. Set device_ownership_from_security_context = true in .* \[(\w+)\]$/;
    await withLoopDevice({ size: 16 * MIB }, async (device) => {
      await withFolder(async (folder) => {
        fs.chmodSync(folder, 0o777);
        const starts: [string, WorkerStart][] = [
          ["TARGET_DENIED", { env: { IMPORTER_SOURCE: "http" } }],
          ["TARGET_DENIED", { env: { IMPORTER_SOURCE: "none" } }],
          ["TARGET_DENIED", { task: ["upload"] }],
          ["TARGET_DENIED", { task: ["clone", "--sender", "127.0.0.1"] }],
          ["SOURCE_DENIED", { task: ["clone", "--source", device] }],
          ["SOURCE_DENIED", { task: ["clone-source", "--source", device] }],
        ];
        await withReadableProject(async (root) => {
          for (const [code, { task, env }] of starts) {
            const start = { task, env: { ...env, DECANT_CONTROLLER: "1" }, user: 107, root };
            const { status, message = "", log } = await runWorker(workerPlace(folder, { device }), start);
            assert.deepEqual([status, remedy.exec(message)?.[1]], [1, code], log);
          }
        });
      });
    });
  });
});

describe(
  "the worker with a streamed qcow2 whose data precedes its tables",
  { skip: requireMounts(), concurrency: 2 },
  () => {
    // 31 MiB, more than the 24 MiB that are kept in memory.
    const clusters = 500;
    const image = dataFirst(clusters);
    const content = image.subarray(65_536, (1 + clusters) * 65_536);
    const asStream = { ignoresRange: true, headers: { etag: undefined, "accept-ranges": "none" } };

    it("spills to the scratch volume if there is one", async () => {
      await withFolder(async (folder) => {
        await withTmpfs(40 * MIB, async (data) => {
          const scratch = path.join(folder, "scratch");
          fs.mkdirSync(scratch);
          const place = workerPlace(folder, { data, scratch });
          const { status, message, log } = await importInto(place, { bytes: image, fault: asStream });
          assert.deepEqual([status, withoutWarning(message)], [0, COMPLETE], log);
          assert.match(log, /spilling to the scratch volume/);
          assert.ok(fs.readFileSync(path.join(data, "disk.img")).subarray(0, content.length).equals(content));
          assert.deepEqual(fs.readdirSync(scratch), []);
        });
      });
    });

    it("spills to the target volume if it has room", async () => {
      await withFolder(async (folder) => {
        await withTmpfs(80 * MIB, async (data) => {
          const place = workerPlace(folder, { data });
          const { status, message, log } = await importInto(place, { bytes: image, fault: asStream });
          assert.deepEqual([status, withoutWarning(message)], [0, COMPLETE], log);
          assert.match(log, /spilling to the target volume/);
          assert.ok(fs.readFileSync(path.join(data, "disk.img")).subarray(0, content.length).equals(content));
          assert.deepEqual(volumeFiles(place), ["disk.img"]);
        });
      });
    });

    for (const own of [false, true]) {
      it(`reports scratchSpaceRequired when there is no room to spill${own ? " (decant's controller)" : ""}`, async () => {
        await withFolder(async (folder) => {
          await withTmpfs(40 * MIB, async (data) => {
            const place = workerPlace(folder, { data });
            const start = { args: ["--explain"] };
            const env = own ? { DECANT_CONTROLLER: "1" } : {};
            const { status, message, log, stdout } = await importInto(place, {
              bytes: image,
              fault: asStream,
              env,
              start,
            });
            const asks = '{"scratchSpaceRequired":true,"preallocationApplied":false,"message":"Import Complete"}';
            assert.deepEqual([status, message], [0, asks], log);
            assert.deepEqual(volumeFiles(place), []);
            assert.match(stdout, /\[stream → Transfer\].*\n {2}Transfer[^*]*$/);
          });
        });
      });
    }
  },
);

function digestOf(file: string): string {
  return createHash("sha256").update(fs.readFileSync(file)).digest("hex");
}
