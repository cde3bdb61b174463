/**
 * The container image as a cluster runs it: built from the Dockerfile, started by runc as an importer pod's container, fed by
 * real servers, writing to real volumes.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { after, before, describe, it } from "node:test";
import { buildImage, buildLayer, file } from "../support/builders/container-image.ts";
import { sampleBytes, samples } from "../support/builders/sample-images.ts";
import { CONTAINER_USER, runContainer, type Container, type ContainerResult } from "../support/process/container.ts";
import {
  buildDecantImage,
  requireImageBase,
  type BuiltDecantImage,
  type ImageConfig,
} from "../support/process/decant-image.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { pushImage, withDockerRegistry } from "../support/servers/docker-registry.ts";
import { withNginx } from "../support/servers/nginx.ts";
import { withExt4, withFolder, withLoopDevice } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { standaloneArchiveTests } from "./standalone-archive.ts";

const MiB = 1024 * 1024;
const MAX_IMAGE_SIZE = 400e6;
const SAMPLE = "qcow2/two-partitions.qcow2";
const sample = samples().find(({ name }) => name === SAMPLE);
/** An 80Mi PVC with 6 % overhead holds 75.2 MiB, rounded down to whole MiB. */
const CLAIM = "80Mi";
const CLAIM_DISK_SIZE = 75 * MiB;
const diskSize = sample?.virtualSize ?? 0;

/** The containers share the host's network, so the metrics port must not be the fixed 8443. */
const COMMON = {
  IMPORTER_CONTENTTYPE: "kubevirt",
  PREALLOCATION: "false",
  FILESYSTEM_OVERHEAD: "0.06",
  OWNER_UID: "1b2c",
  DECANT_METRICS_PORT: "0",
};

const skip =
  requireLoopDevices() || requireTools("runc", "nginx", "docker-registry", "mke2fs") || (await requireImageBase());

/** Makes the pod's shared directory, and the root of a container image with one disk. */
function prepareNodePull(folder: string) {
  const [shared, guest] = ["shared", "guest"].map((name) => path.join(folder, name)) as [string, string];
  for (const made of [shared, path.join(guest, "disk")]) fs.mkdirSync(made, { recursive: true });
  fs.chmodSync(folder, 0o755);
  fs.chownSync(shared, CONTAINER_USER, CONTAINER_USER);
  fs.writeFileSync(path.join(guest, "disk", "my disk.qcow2"), sampleBytes(SAMPLE));
  return { shared, guest };
}

describe("container image", { skip }, () => {
  let image: BuiltDecantImage;
  let root = "";
  let leave: () => void = () => undefined;
  let gone: Promise<void> = Promise.resolve();
  const mountsBefore = mounts();

  before(async () => {
    image = await buildDecantImage();
    await new Promise<void>((resolve, reject) => {
      gone = image.withRoot(async (folder) => {
        root = folder;
        await new Promise<void>((left) => {
          leave = left;
          resolve();
        });
      });
      gone.catch(reject);
    });
  });

  after(async () => {
    leave();
    await gone;
    assert.deepEqual(mounts(), mountsBefore, "mounts are left");
  });

  const run = (more: Partial<Container>): Promise<ContainerResult> => {
    return runContainer({ root, command: [...image.config.Entrypoint, "-v=3"], ...more });
  };

  it("runs cdi-importer as user 107, has OCI labels, and has no health check", () => {
    const { version } = JSON.parse(fs.readFileSync(path.join(ROOT, "package.json"), "utf8")) as { version: string };
    const { User, Entrypoint, Cmd, Labels, Healthcheck } = image.config satisfies ImageConfig;
    assert.deepEqual([User, Entrypoint], ["107:107", ["/usr/bin/cdi-importer", "-alsologtostderr"]]);
    assert.deepEqual(Cmd ?? [], []);
    assert.equal(Healthcheck ?? undefined, undefined);
    assert.equal(Labels["org.opencontainers.image.title"], "decant");
    assert.equal(Labels["org.opencontainers.image.version"], version);
    assert.equal(Labels["org.opencontainers.image.licenses"], "Apache-2.0");
  });

  it("has the Node.js that the tests run on", () => {
    const node = path.join(root, "usr/local/bin/node");
    assert.ok(fs.readFileSync(node).equals(fs.readFileSync(process.execPath)));
  });

  it("is smaller than 400 MB", () => {
    const size = Number(execFileSync("du", ["-s", "-x", "-B1", root], { encoding: "utf8" }).split("\t")[0]);
    assert.ok(size > 100e6 && size < MAX_IMAGE_SIZE, `${size} bytes`);
  });

  it("contains no sources, build tools, build secrets or writable files", () => {
    const program = path.join(root, "usr", "lib", "decant");
    assert.deepEqual(fs.readdirSync(program).sort(), [
      "LICENSE",
      "NOTICE",
      "bin",
      "dist",
      "node_modules",
      "package.json",
    ]);
    const there = (name: string): boolean => fs.existsSync(path.join(root, name));
    const unwanted = [
      "root/.npmrc",
      "root/.npm",
      "run/secrets/apt",
      "run/secrets/ca",
      "usr/local/bin/npm",
      "usr/bin/gcc",
    ];
    unwanted.push("usr/lib/decant/node_modules/typescript", "usr/local/include/node", "usr/local/lib/node_modules");
    assert.deepEqual(unwanted.filter(there), []);
    const writable = execFileSync("find", [root, "-xdev", "-type", "f", "-perm", "/022"], { encoding: "utf8" });
    assert.equal(writable, "");
    const elevated = execFileSync("find", [program, "-xdev", "-perm", "/6000"], { encoding: "utf8" });
    assert.equal(elevated, "");
  });

  it("has all system decoders and native addons, and a warm compile cache", async () => {
    const doctor = await run({ command: ["decant", "doctor", "/tmp"] });
    assert.equal(doctor.status, 0, doctor.output);
    for (const library of ["libisal2", "libdeflate0", "libzstd1", "liblzma5"]) {
      assert.match(doctor.output, new RegExp(` ${library} \\(`), doctor.output);
    }
    assert.match(doctor.output, /koffi\) +yes\n +O_DIRECT +yes\n/);

    const { version } = JSON.parse(fs.readFileSync(path.join(ROOT, "package.json"), "utf8")) as { version: string };
    const started = await run({ command: ["decant", "--version"], env: { NODE_DEBUG_NATIVE: "COMPILE_CACHE" } });
    assert.match(started.output, new RegExp(`^decant ${version}$`, "m"));
    assert.match(started.output, /was accepted/);
    assert.doesNotMatch(started.output, /(?<!cache )miss|rejected/);
  });

  it("runs without capabilities, on a read-only root filesystem", async () => {
    // One stream, since pieces of two would interleave.
    const script =
      "exec 2>&1; id; grep -E '^(Cap|NoNewPrivs|Seccomp:)' /proc/self/status; touch /x /etc/x /usr/lib/decant/x; touch /tmp/x";
    const { status, output } = await run({ command: ["sh", "-c", script] });
    assert.equal(status, 0, output);
    assert.match(output, /^uid=107\(qemu\) gid=107\(qemu\) groups=107\(qemu\)$/m);
    assert.equal(output.match(/^Cap\w+:\t0+$/gm)?.length, 5, output);
    assert.match(output, /^NoNewPrivs:\t1$/m);
    assert.match(output, /^Seccomp:\t2$/m);
    assert.equal(output.match(/Read-only file system/g)?.length, 3, output);
  });

  it("runs cdi-image-size-detection", async () => {
    await withFolder(async (folder) => {
      fs.chmodSync(folder, 0o755);
      fs.writeFileSync(path.join(folder, "disk.qcow2"), sampleBytes(SAMPLE));
      const command = ["cdi-image-size-detection", "-image-path", "/claim/disk.qcow2"];
      const { status, output, message } = await run({ command, volumes: { "/claim": folder } });
      assert.deepEqual([status, message], [0, String(diskSize)], output);
    });
  });

  it("has cdi-source-update-poller where CDI's CronJobs expect it", async () => {
    const { status, output } = await run({ command: ["/usr/bin/cdi-source-update-poller", "-h"] });
    assert.equal(status, 0, output);
    assert.match(output, /-ns NAMESPACE -cron NAME/);
  });

  /** Runs `use` with the variables of a source that serves the sample. */
  const sources: Record<string, (use: (env: Record<string, string>) => Promise<void>) => Promise<void>> = {
    http: async (use) => {
      await withFolder(async (folder) => {
        fs.chmodSync(folder, 0o755);
        fs.writeFileSync(path.join(folder, "disk.qcow2"), sampleBytes(SAMPLE));
        await withNginx(folder, {}, async ({ port }) => {
          await use({ IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `http://127.0.0.1:${port}/disk.qcow2` });
        });
      });
    },
    registry: async (use) => {
      await withFolder(async (folder) => {
        await withDockerRegistry(folder, {}, async ({ host }) => {
          const layer = buildLayer([file("disk/disk.qcow2", sampleBytes(SAMPLE))]);
          await pushImage(host, "guests/disk", "v1", buildImage([layer]));
          const endpoint = `docker://${host}/guests/disk:v1`;
          await use({ IMPORTER_SOURCE: "registry", IMPORTER_ENDPOINT: endpoint, INSECURE_TLS: "true" });
        });
      });
    },
  };

  for (const [name, withSource] of Object.entries(sources)) {
    it(`imports over ${name} into a filesystem volume`, async () => {
      await withSource(async (source) => {
        await withVolume(async (volume) => {
          const env = { ...COMMON, ...source, IMPORTER_IMAGE_SIZE: CLAIM };
          const result = await run({ env, volumes: { "/data": volume } });
          expectComplete(result);
          assert.deepEqual(listening(), [], "a container still listens on a port");
          const disk = path.join(volume, "disk.img");
          const { mode, uid, gid, blocks, size } = fs.statSync(disk);
          assert.deepEqual([mode & 0o7777, uid, gid, size], [0o660, CONTAINER_USER, CONTAINER_USER, CLAIM_DISK_SIZE]);
          assert.ok(blocks * 512 < 2 * MiB, `${blocks} blocks`);
          expectSample(fs.readFileSync(disk));
          assert.deepEqual(fs.readdirSync(volume).sort(), ["disk.img", "lost+found"]);
        });
      });
    });

    it(`imports over ${name} into a block volume`, async () => {
      await withSource(async (source) => {
        await withLoopDevice({ size: 72 * MiB }, async (device) => {
          const env = { ...COMMON, ...source, FILESYSTEM_OVERHEAD: "0", IMPORTER_IMAGE_SIZE: "72Mi" };
          const result = await run({ env, devices: { "/dev/cdi-block-volume": device } });
          expectComplete(result);
          assert.deepEqual(listening(), [], "a container still listens on a port");
          expectSample(fs.readFileSync(device).subarray(0, diskSize));
        });
      });
    });
  }

  it("makes a blank disk on a filesystem volume", async () => {
    await withVolume(async (volume) => {
      const env = { ...COMMON, IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: CLAIM };
      const { status, output, message } = await run({ env, volumes: { "/data": volume } });
      assert.equal(status, 0, output);
      assert.deepEqual(JSON.parse(message), { preallocationApplied: false, message: "Import Complete" });
      const { mode, size, blocks } = fs.statSync(path.join(volume, "disk.img"));
      assert.deepEqual([mode & 0o7777, size, blocks], [0o660, CLAIM_DISK_SIZE, 0]);
    });
  });

  it("leaves a blank block volume untouched", async () => {
    await withLoopDevice({ size: 8 * MiB, fill: "zeros" }, async (device) => {
      const env = { ...COMMON, FILESYSTEM_OVERHEAD: "0", IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: "8Mi" };
      const { status, output, message } = await run({ env, devices: { "/dev/cdi-block-volume": device } });
      assert.deepEqual([status, message], [0, ""], output);
      assert.ok(fs.readFileSync(device).equals(Buffer.alloc(8 * MiB)));
    });
  });

  it("fails with its reason in the termination log, and leaves nothing behind", async () => {
    await withVolume(async (volume) => {
      await withFolder(async (folder) => {
        await withNginx(folder, {}, async ({ port }) => {
          const endpoint = `http://127.0.0.1:${port}/missing.qcow2`;
          const env = { ...COMMON, IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: endpoint, IMPORTER_IMAGE_SIZE: CLAIM };
          const { status, output, message } = await run({ env, volumes: { "/data": volume } });
          assert.equal(status, 1, output);
          assert.match(message, /expected status code 200, got 404/);
          assert.deepEqual(fs.readdirSync(volume), ["lost+found"]);
        });
      });
    });
  });

  it("imports a mounted image as under CDI 1.67, with its own cdi-env-extractor", async () => {
    await withVolume(async (volume) => {
      await withFolder(async (folder) => {
        const { shared, guest } = prepareNodePull(folder);
        const [extractor, volumes] = ["/shared/env-extractor", { "/shared": shared }];
        const copied = await run({ command: ["sh", "-c", `cp /usr/bin/cdi-env-extractor ${extractor}`], volumes });
        assert.equal(copied.status, 0, copied.output);
        const env = { INSTANCETYPE_KUBEVIRT_IO_DEFAULT_INSTANCETYPE: "u1.small", NOTE: "a\nKUBEVIRT_IO_B=c" };
        const extract = (...flags: string[]) =>
          runContainer({ root: guest, command: [extractor, ...flags], env, volumes });
        assert.deepEqual([(await extract("-h")).status, fs.readdirSync(shared)], [0, ["env-extractor"]]);
        assert.equal((await extract("-env-file", "/shared/env")).status, 0);
        const result = await run({
          env: {
            ...COMMON,
            IMPORTER_SOURCE: "registry",
            IMPORTER_PULL_METHOD: "node",
            IMPORTER_ENDPOINT: "docker://127.0.0.1:9/guest:1",
            IMPORTER_IMAGE_ROOT_DIR: "/image",
            IMPORTER_ENV_FILE: "/shared/env",
            IMPORTER_IMAGE_SIZE: CLAIM,
          },
          volumes: { "/data": volume, "/image": guest, ...volumes },
        });
        expectComplete(result);
        assert.deepEqual(JSON.parse(result.message).labels, {
          "instancetype.kubevirt.io/default-instancetype": "u1.small",
        });
        expectSample(fs.readFileSync(path.join(volume, "disk.img")));
      });
    });
  });

  it("imports by node pull, with its own cdi-containerimage-server", async () => {
    await withVolume(async (volume) => {
      await withFolder(async (folder) => {
        const { shared, guest } = prepareNodePull(folder);
        const port = "18100";
        const server = "/shared/server";
        const volumes = { "/shared": shared };
        const copied = await run({ command: ["sh", "-c", `cp /usr/bin/cdi-containerimage-server ${server}`], volumes });
        assert.equal(copied.status, 0, copied.output);
        const flags = ["-p", port, "-image-dir", "/disk", "-ready-file", "/shared/ready", "-done-file", "/shared/done"];
        const served = runContainer({
          root: guest,
          command: [server, ...flags],
          env: { INSTANCETYPE_KUBEVIRT_IO_DEFAULT_INSTANCETYPE: "u1.small" },
          volumes,
        });
        const result = await run({
          env: {
            ...COMMON,
            IMPORTER_SOURCE: "http",
            IMPORTER_PULL_METHOD: "node",
            IMPORTER_ENDPOINT: `http://localhost:${port}/disk.img`,
            IMPORTER_READY_FILE: "/shared/ready",
            IMPORTER_DONE_FILE: "/shared/done",
            IMPORTER_IMAGE_SIZE: CLAIM,
          },
          volumes: { "/data": volume, ...volumes },
        });
        expectComplete(result);
        assert.match(result.message, /"instancetype\.kubevirt\.io\/default-instancetype":"u1\.small"/);
        expectSample(fs.readFileSync(path.join(volume, "disk.img")));
        const { status, output } = await served;
        assert.equal(status, 0, output);
        assert.deepEqual(fs.readdirSync(shared), ["server"]);
        assert.deepEqual(listening(), [], "a container still listens on a port");
      });
    });
  });
});

describe("standalone archive", { skip }, standaloneArchiveTests);

/** A volume with the ownership that the kubelet gives it for fsGroup. */
async function withVolume(use: (folder: string) => Promise<void>): Promise<void> {
  await withExt4(128 * MiB, async (folder) => {
    fs.chownSync(folder, 0, CONTAINER_USER);
    fs.chmodSync(folder, 0o2775);
    await use(folder);
  });
}

function expectComplete({ status, output, message }: ContainerResult): void {
  assert.equal(status, 0, output);
  const { scratchSpaceRequired, preallocationApplied, message: text } = JSON.parse(message) as Record<string, unknown>;
  assert.deepEqual([scratchSpaceRequired, preallocationApplied, text], [false, false, "Import Complete"]);
  assert.match(output, /Successfully completed fsync\(/);
}

/** Asserts the sample's disk, followed by zeros. */
function expectSample(disk: Buffer): void {
  const hash = createHash("sha256").update(disk.subarray(0, diskSize)).digest("hex");
  assert.equal(hash, sample?.contentSha256);
  const rest = disk.subarray(diskSize);
  assert.ok(rest.equals(Buffer.alloc(rest.length)));
}

/** Ports on which a process of the container's user listens. */
function listening(): string[] {
  const lines = ["/proc/net/tcp", "/proc/net/tcp6"].flatMap((name) => fs.readFileSync(name, "utf8").split("\n"));
  const fields = lines.map((line) => line.trim().split(/\s+/));
  return fields.filter((row) => row[3] === "0A" && row[7] === String(CONTAINER_USER)).map((row) => row[1] ?? "");
}

/** Only the mounts of images and containers, because other tests mount things concurrently. */
function mounts(): string[] {
  const lines = fs.readFileSync("/proc/self/mountinfo", "utf8").split("\n");
  return lines.map((line) => line.split(" ")[4] ?? "").filter((place) => /decant-tests|debootstrap/.test(place));
}
