/**
 * --overlay: random chains against qemu-img, refusals, failures and restarts, on files and loop devices.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { KIB, MIB } from "../../formats/helpers/bytes.ts";
import { MAX_OVERLAYS } from "../../importer/contract/overlay-list.ts";
import { convert, type ConvertOptions, type Progress } from "../../importer/index.ts";
import { backupChain, type Layer } from "../support/builders/backup-chain.ts";
import { noise } from "../support/builders/noise.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { buildTar } from "../support/builders/tar.ts";
import { file } from "../support/builders/container-image.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withServer, type Fault, type MisbehavingServer } from "../support/servers/misbehaving-server.ts";
import { withExt2, withFolder, withLoopDevice, withXfs } from "../support/system/loop-device.ts";
import { requireFilesystem, requireLoopDevices, requireTools } from "../support/tools.ts";
import { seeds } from "../support/seeds.ts";
import { requireHoles } from "../support/system/capabilities.ts";

const skip = requireLoopDevices() || requireTools("qemu-img", "qemu-io");
const SEEDS = 10;
const CAPACITY = 20 * MIB;
const BASE = noise(0, 4 * MIB);

const sha256 = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");

/** Writes the images as 0.qcow2, 1.qcow2 and so on. */
function save(folder: string, images: readonly Buffer[]): [base: string, ...overlays: string[]] {
  const names = images.map((bytes, index) => {
    const name = path.join(folder, `${index}.qcow2`);
    fs.writeFileSync(name, bytes);
    return name;
  });
  return [names[0], ...names.slice(1)];
}

/** Serves /N.qcow2. `fault` gets N, and the number of GETs of that whole file so far. */
function withImages<T>(
  images: readonly Buffer[],
  fault: (index: number, gets: number) => Fault | undefined,
  use: (urls: string[], server: MisbehavingServer) => Promise<T>,
): Promise<T> {
  const gets = images.map(() => 0);
  return withServer(
    {
      bytes: Buffer.alloc(0),
      etag: '"one"',
      fault(_, { url = "", headers }) {
        const index = Number.parseInt(url.slice(1), 10);
        if (headers.range === undefined) gets[index] += 1;
        return { bytes: images[index], ...fault(index, gets[index]) };
      },
    },
    (server) =>
      use(
        images.map((_, index) => `${server.origin}/${index}.qcow2`),
        server,
      ),
  );
}

function drawCase(seed: number) {
  const numbers = noise(4096 * seed, 4096);
  let drawn = 0;
  const below = (limit: number): number => numbers.readUInt32LE(4 * drawn++) % limit;
  const pick = <T>(choices: readonly T[]): T => choices[below(choices.length)];
  const baseSize = pick([MIB / 2, 3 * MIB, 10 * MIB]) + 512 * below(500);
  let size = baseSize;
  const write = (): string => {
    const unit = pick([512, 4 * KIB, 64 * KIB]);
    const offset = unit * below(Math.floor(size / unit));
    const length = Math.min(size - offset, unit * (1 + below(pick([3, 40, 200]))));
    const verb = pick([`write -P ${1 + below(255)}`, "write -P 0", "write -z", "write -z -u", "discard"]);
    return `${verb} ${offset} ${length}`;
  };
  const layers = Array.from({ length: 1 + below(3) }, (): Layer => {
    size += pick([0, 0, 512 * below(4000)]);
    const options = pick(["compat=1.1", "compat=0.10", "cluster_size=512", "cluster_size=2M", "extended_l2=on"]);
    // Only an unallocated cluster can be written compressed.
    const compressed = options.startsWith("compat") ? [`write -c -P ${pick([0, 7])} ${64 * below(8)}k 64k`] : [];
    return {
      size,
      options,
      namesParent: below(2) === 0,
      writes: [...compressed, ...Array.from({ length: below(12) }, write)],
    };
  });
  const target = pick(["file", "file", "device", "4Kn device", "zeroed device"] as const);
  const options: ConvertOptions = {
    preallocate: pick(["off", "off", "falloc", "full"] as const),
    direct: below(3) === 0,
    threads: pick([1, 2]),
    size: pick([undefined, undefined, size + MIB]),
    assumeZero: target === "zeroed device",
  };
  const forms = [0, ...layers].map(() => ({
    packing: pick(["plain", "plain", "gzip", "zstd", "tar"] as const),
    place: pick(["local", "ranges", "stream"] as const),
  }));
  return { baseSize, isBaseRaw: below(3) === 0, layers, target, options, forms };
}

const PACKERS = {
  plain: (bytes: Buffer) => bytes,
  gzip: (bytes: Buffer) => zlib.gzipSync(bytes, { level: 1 }),
  zstd: (bytes: Buffer) => zlib.zstdCompressSync(bytes),
  tar: (bytes: Buffer) => buildTar([file("disk.img", bytes)]),
};

async function checkCase({ baseSize, isBaseRaw, layers, target, options, forms }: ReturnType<typeof drawCase>) {
  const base = noise(0, baseSize).fill(0, 128 * KIB, 256 * KIB);
  const chain = backupChain(base, layers);
  const images = chain.images.map((bytes, at) => PACKERS[forms[at].packing](at === 0 && isBaseRaw ? base : bytes));
  const expected = Buffer.concat([chain.disk], Number(options.size ?? chain.disk.length));
  const asStream = { ignoresRange: true, headers: { "accept-ranges": undefined } };
  const restore = (folder: string, disk: string): Promise<void> =>
    withImages(
      images,
      (index) => (forms[index].place === "stream" ? asStream : undefined),
      async (urls) => {
        const [source, ...overlays] = save(folder, images).map((name, at) =>
          forms[at].place === "local" ? name : urls[at],
        );
        // Some files are read through a server, although a copy lies where their overlay expects it.
        const result = await convert(source, disk, {
          ...options,
          overlays,
          digest: true,
          accept: "OVERLAY_PARENT_MOVED",
        });
        assert.ok(fs.readFileSync(disk).subarray(0, expected.length).equals(expected), "the disk differs");
        assert.deepEqual([result.virtualSize, result.size], [chain.disk.length, expected.length]);
        assert.equal(result.digest, sha256(expected));
      },
    );
  await withFolder(async (folder) => {
    if (target === "file") {
      const disk = path.join(folder, "disk.raw");
      await restore(folder, disk);
      const { size, blocks } = fs.statSync(disk);
      assert.equal(size, expected.length);
      if (options.preallocate !== "off") assert.ok(512 * blocks >= size, "the preallocation was lost");
      return;
    }
    const sectorSize = target === "4Kn device" ? 4096 : 512;
    const fill = target === "zeroed device" ? "zeros" : "random";
    await withLoopDevice({ size: CAPACITY, sectorSize, fill }, async (device) => {
      const end = Math.ceil(expected.length / sectorSize) * sectorSize;
      const behind = fs.readFileSync(device).subarray(end);
      await restore(folder, device);
      assert.ok(fs.readFileSync(device).subarray(end).equals(behind), "bytes behind the disk have changed");
    });
  });
}

describe("a chain of overlays", { skip }, () => {
  it("gives the disk that qemu-img reads, from any source and on any target", async () => {
    for (const seed of seeds(SEEDS)) {
      await checkCase(drawCase(seed)).catch((cause: unknown) => {
        throw new Error(`FUZZ_SEED=${seed}: ${JSON.stringify(drawCase(seed))}`, { cause });
      });
    }
  });

  const ZEROING = [{ writes: ["write -z 0 1M", "write -P 0 1M 1M", "write -P 5 3M 4k"] }];

  it(
    "is restored by the command line from standard input, and zeroed ranges take no space",
    { skip: requireHoles() },
    () =>
      withFolder(async (folder) => {
        const { images, disk } = backupChain(BASE, [...ZEROING, { writes: ["write -P 6 3M 512"], namesParent: true }]);
        const [, first, second] = save(folder, images);
        const target = path.join(folder, "disk.raw");
        const args = ["convert", "--overlay", first, "--overlay", second, "-", target];
        const { status, stderr } = await runDecant(args, { input: images[0] });
        assert.equal(status, 0, stderr);
        assert.ok(fs.readFileSync(target).equals(disk));
        assert.ok(512 * fs.statSync(target).blocks < 2.5 * MIB);
        assert.match(stderr, /applied the overlay .*1\.qcow2[^]*applied the overlay .*2\.qcow2/);
      }),
  );

  it("zeroes data on a filesystem that cannot punch holes", { skip: requireFilesystem("ext2") }, () =>
    withExt2(32 * MIB, async (folder) => {
      const { images, disk } = backupChain(BASE, ZEROING);
      const [base, ...overlays] = save(folder, images);
      await convert(base, path.join(folder, "disk.raw"), { overlays });
      assert.ok(fs.readFileSync(path.join(folder, "disk.raw")).equals(disk));
    }),
  );

  it("leaves a reflinked base as it was", { skip: requireFilesystem("xfs") || requireTools("mkfs.xfs") }, () =>
    withXfs(async (folder) => {
      const { images, disk } = backupChain(BASE, ZEROING);
      const [base, ...overlays] = save(folder, images);
      const result = await convert(base, path.join(folder, "disk.raw"), { overlays, reflink: true, strict: true });
      assert.equal(result.bytesShared, BASE.length);
      assert.ok(fs.readFileSync(path.join(folder, "disk.raw")).equals(disk));
      assert.ok(fs.readFileSync(base).equals(images[0]));
    }),
  );

  it("signs requests only for the source's server", async () => {
    const { images } = backupChain(BASE, ZEROING);
    const env = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "key", AWS_SESSION_TOKEN: "token" };
    const signs = ({ requests }: MisbehavingServer) => requests.some(({ headers }) => "authorization" in headers);
    const inBucket = (url: string) => url.replace(/\d\.qcow2$/, "$&/disk");
    await withImages(
      images,
      () => undefined,
      (own, ownServer) =>
        withImages(
          images,
          () => undefined,
          async (other, otherServer) => {
            await convert(inBucket(own[0]), "null:", { service: "s3", env, overlays: [inBucket(other[1])] });
            assert.deepEqual([signs(ownServer), signs(otherServer)], [true, false]);
          },
        ),
    );
  });

  it("sends headers only to the first overlay's server if the base is local", () =>
    withFolder(async (folder) => {
      const { images } = backupChain(BASE, [...ZEROING, ...ZEROING]);
      const [base] = save(folder, images);
      const list = Buffer.from(images.map((bytes, index) => `${sha256(bytes)}  ${index}.qcow2\n`).join(""));
      const tokens = ({ requests }: MisbehavingServer) => new Set(requests.map(({ headers }) => headers["x-token"]));
      await withImages(
        images,
        () => undefined,
        (own, ownServer) =>
          withImages(
            [...images, list],
            () => undefined,
            async (other, otherServer) => {
              const options = { headers: { "x-token": "secret" }, checksumFile: other[3] };
              await convert(base, "null:", { ...options, overlays: [own[1], other[2]] });
              assert.deepEqual([tokens(ownServer), tokens(otherServer)], [new Set(["secret"]), new Set([undefined])]);
            },
          ),
      );
    }));

  it("reads a checksum list from a pipe, and refuses a named pipe as an overlay without waiting for it", () =>
    withFolder(async (folder) => {
      const { images } = backupChain(BASE, ZEROING);
      const [base, ...overlays] = save(folder, images);
      const pipe = path.join(folder, "pipe");
      execFileSync("mkfifo", [pipe]);
      await assert.rejects(convert(base, "null:", { overlays: [pipe] }), { code: "USAGE", message: /only once/ });
      const list = images.map((bytes, index) => `${sha256(bytes)}  ${index}.qcow2\n`).join("");
      await Promise.all([fs.promises.writeFile(pipe, list), convert(base, "null:", { overlays, checksumFile: pipe })]);
    }));

  it("accepts an overlay that is given through a link to its directory", () =>
    withFolder(async (folder) => {
      const [base, overlay] = save(folder, backupChain(BASE, ZEROING).images);
      execFileSync("qemu-img", ["rebase", "-u", "-F", "qcow2", "-b", path.basename(base), overlay]);
      fs.symlinkSync(".", path.join(folder, "latest"));
      const overlays = [path.join(folder, "latest", path.basename(overlay))];
      assert.deepEqual((await convert(base, "null:", { overlays })).warnings, []);
    }));

  it("refuses an overlay that is marked corrupt before it changes a device", () =>
    withFolder((folder) =>
      withLoopDevice({ size: BASE.length }, async (device) => {
        const [base, overlay] = backupChain(BASE, ZEROING).images;
        const corrupt = Buffer.from(overlay).fill(2, 79, 80);
        const [source, ...overlays] = save(folder, [base, corrupt]);
        const before = fs.readFileSync(device);
        await assert.rejects(convert(source, device, { overlays }), { message: /QCOW2_CORRUPT/ });
        assert.ok(fs.readFileSync(device).equals(before));
      }),
    ));

  it("has one progress scale, and sends headers only to the source's server", async () => {
    const { images } = backupChain(BASE, [...ZEROING, ...ZEROING]);
    const seen: Progress[] = [];
    await withImages(
      images,
      () => undefined,
      (own, ownServer) =>
        withImages(
          images,
          () => undefined,
          async (other, otherServer) => {
            const options = { headers: { "x-token": "secret" }, onProgress: (one: Progress) => void seen.push(one) };
            await convert(own[0], "null:", { ...options, overlays: [own[1], other[2]], limitRate: 20 * MIB });
            assert.ok(ownServer.requests.every(({ headers }) => headers["x-token"] === "secret"));
            assert.ok(otherServer.requests.every(({ headers }) => headers["x-token"] === undefined));
          },
        ),
    );
    const total = Buffer.concat(images).length;
    assert.deepEqual(new Set(seen.map((one) => one.total)), new Set([total]));
    assert.deepEqual([seen[0].done, seen.at(-1)?.done], [0, total]);
  });

  it("is checked file by file against a checksum list", () =>
    withFolder(async (folder) => {
      const { images } = backupChain(BASE, ZEROING);
      const [base, ...overlays] = save(folder, images);
      const checksumFile = path.join(folder, "SHA256SUMS");
      fs.writeFileSync(checksumFile, images.map((bytes, index) => `${sha256(bytes)}  ${index}.qcow2\n`).join(""));
      await convert(base, "null:", { overlays, checksumFile });
      fs.appendFileSync(overlays[0], "x");
      await assert.rejects(convert(base, "null:", { overlays, checksumFile }), {
        code: "SOURCE_CHECKSUM",
        message: /^overlay \S+\/1\.qcow2: the source's sha256 is /,
      });
    }));
});

describe("an unfit chain", { skip }, () => {
  it("is refused before a device is touched", async () => {
    const named = { writes: ["write 0 4k"], namesParent: true };
    const { images } = backupChain(BASE, [named, named, { writes: [] }, { writes: [], size: 5 * MIB }]);
    const small = imageOf(Buffer.alloc(MIB), "qcow2");
    const large = backupChain(BASE, [{ writes: [], size: 9 * MIB }]).images[1];
    await withFolder((folder) =>
      withLoopDevice({ size: 8 * MIB }, async (device) => {
        const all = [...images, small, large, BASE, imageOf(BASE, "vmdk")];
        const [base, one, two, plain, grown, smaller, tooLarge, raw, vmdk] = save(folder, all);
        const before = fs.readFileSync(device);
        const rows: readonly [ConvertOptions, code: string, message: RegExp][] = [
          [
            { overlays: [two, one] },
            "FORMAT_INVALID",
            /2\.qcow2 names the backing file "1\.qcow2", but follows .*0\.qcow2/,
          ],
          [{ overlays: [two] }, "FORMAT_INVALID", /names the backing file "1\.qcow2"/],
          [{ overlays: [grown, plain] }, "FORMAT_INVALID", /3\.qcow2 \(4194304 bytes\) is smaller than the disk below/],
          [{ overlays: [smaller, grown] }, "FORMAT_INVALID", /5\.qcow2 \(1048576 bytes\) is smaller/],
          [{ overlays: [one, tooLarge] }, "TARGET_TOO_SMALL", /disk does not fit/],
          [{ overlays: [one, raw] }, "FORMAT_UNSUPPORTED", /7\.qcow2: its format is raw/],
          [{ overlays: [vmdk] }, "FORMAT_UNSUPPORTED", /its format is vmdk/],
          [{ overlays: [one, `${two}.missing`] }, "SOURCE_NOT_FOUND", /2\.qcow2\.missing/],
          [{ overlays: [plain, one, `${folder}/./3.qcow2`] }, "USAGE", /overlay 3 is the same as/],
          [{ overlays: [base] }, "USAGE", /overlay 1 is the same as/],
          [{ overlays: [device] }, "USAGE", /the target .* is the same as overlay 1/],
          [{ overlays: ["/dev/null"] }, "USAGE", /can be read only once/],
          [{ overlays: Array.from({ length: MAX_OVERLAYS + 1 }, () => plain) }, "USAGE", /more than 100/],
          [{ overlays: [grown], size: 4 * MIB }, "USAGE", /shrinking/],
          [{ overlays: [one], verify: true }, "USAGE", /the option verify/],
          [{ overlays: [one], resume: true }, "USAGE", /checkpoint/],
          [{ overlays: [one], checksum: sha256(images[0]) }, "USAGE", /one checksum/],
        ];
        for (const [options, code, message] of rows)
          await assert.rejects(convert(base, device, options), { code, message });
        await assert.rejects(convert(base, device, { overlays: [one, tooLarge] }), { remedy: /9437184 bytes/ });
        assert.ok(fs.readFileSync(device).equals(before));
        await assert.rejects(convert(base, "null:", { overlays: [one], digest: true }), { code: "USAGE" });
      }),
    );
  });
});

describe("a failure in a chain", { skip }, () => {
  const writes = ["write -P 1 0 2M", "write -c -P 2 3M 64k"];

  it("has a code and leaves nothing bootable, whichever file it is in", async () => {
    const { images } = backupChain(BASE, [{ writes }, { writes }]);
    const failures: readonly [
      code: string,
      fault: (bytes: Buffer, gets: number, stop: () => void) => Fault | undefined,
    ][] = [
      ["FORMAT_CORRUPT", (bytes) => ({ bytes: bytes.subarray(0, MIB) })],
      // Its CRC is checked after the last write.
      ["FORMAT_CORRUPT", (bytes) => ({ bytes: Buffer.concat([PACKERS.gzip(bytes).subarray(0, -8), Buffer.alloc(8)]) })],
      ["SOURCE_NOT_FOUND", (_, gets) => (gets > 1 ? { status: 404 } : undefined)],
      ["INTERRUPTED", (_, gets, stop) => void (gets > 1 && stop())],
      ["SOURCE_CHANGED", (_, gets) => (gets > 1 ? { bytes: imageOf(noise(1, 5 * MIB), "qcow2") } : undefined)],
    ];
    const fail = async (target: string, broken: number, [code, fault]: (typeof failures)[number]): Promise<void> => {
      const stop = new AbortController();
      const faultOf = (index: number, gets: number): Fault | undefined =>
        index === broken ? fault(images[index], gets, () => stop.abort()) : undefined;
      await withImages(images, faultOf, ([base, ...overlays]) =>
        assert.rejects(convert(base, target, { overlays, signal: stop.signal }), { code }),
      );
    };
    await withLoopDevice({ size: 6 * MIB }, async (device) => {
      for (const broken of [0, 1, 2]) {
        for (const failure of broken === 0 ? failures.slice(0, 2) : failures) {
          await withFolder(async (folder) => {
            await fail(path.join(folder, "disk.raw"), broken, failure);
            assert.deepEqual(fs.readdirSync(folder), []);
          });
          fs.writeFileSync(device, BASE);
          await fail(device, broken, failure);
          const after = fs.readFileSync(device);
          // A truncated base may be refused before the first write.
          if (broken === 0 && after.subarray(0, BASE.length).equals(BASE)) continue;
          for (const at of [0, 3 * MIB]) assert.ok(after.subarray(at, at + MIB).equals(Buffer.alloc(MIB)), failure[0]);
        }
      }
    });
  });
});

describe("an overlay that is replaced while it is downloaded", { skip }, () => {
  const base = noise(0, 12 * MIB);

  /** The new version has a hole where the old one has data, which is written before the change. */
  async function withChange(use: (urls: string[], server: MisbehavingServer, disk: Buffer) => Promise<void>) {
    const first = { writes: ["write -P 1 2M 64k"] };
    const old = backupChain(base, [first, { writes: ["write -P 2 0 10M"] }]).images;
    const { images, disk } = backupChain(base, [first, { writes: ["write -P 3 2M 10M"] }]);
    let isCut = false;
    const fault = (index: number, gets: number): Fault | undefined => {
      if (index < 2) return undefined;
      if (isCut)
        return { bytes: zlib.gzipSync(images[2], { level: 0 }), headers: { etag: '"two"' }, ignoresRange: true };
      isCut = gets === 2;
      return { bytes: zlib.gzipSync(old[2], { level: 0 }), ...(isCut && { cutAfter: 8 * MIB }) };
    };
    await withImages(images, fault, (urls, server) => use(urls, server, disk));
  }

  it("starts the whole chain again, so that nothing of the old version stays", async () => {
    const restore = (target: string, assumeZero = false): Promise<void> =>
      withChange(async ([source, ...overlays], _, disk) => {
        const { warnings } = await convert(source, target, { overlays, assumeZero });
        assert.ok(fs.readFileSync(target).equals(disk));
        assert.deepEqual(
          warnings.map(({ code }) => code),
          ["SOURCE_RESTARTED"],
        );
      });
    await withFolder((folder) => restore(path.join(folder, "disk.raw")));
    await withLoopDevice({ size: base.length, fill: "zeros" }, (device) => restore(device, true));
  });

  it("fails if the base cannot be read again", () =>
    withFolder((folder) =>
      withChange(async ([, ...overlays]) => {
        const running = convert(Readable.from(base), path.join(folder, "disk.raw"), { overlays });
        await assert.rejects(running, { code: "SOURCE_CHANGED", message: /2\.qcow2 changed or failed/ });
        assert.deepEqual(fs.readdirSync(folder), []);
      }),
    ));
});
