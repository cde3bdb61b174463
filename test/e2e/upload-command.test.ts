/**
 * `decant upload` against a real proxy and real workers.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { withProxy } from "../support/servers/http-proxy.ts";
import { ANNOTATIONS, API_VERSION } from "../../controller/api/names.ts";
import { noise } from "../support/builders/noise.ts";
import { buildQcow2 } from "../support/builders/qcow2.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { makeSparseDisk } from "../support/builders/sparse-disk.ts";
import { buildTar } from "../support/builders/tar.ts";
import { NAME, withUploadCluster, type UploadCluster } from "../support/cluster/upload-cluster.ts";
import { until } from "../support/process/start-decant.ts";
import { assertUploaded } from "../support/process/transfer-workers.ts";
import { volumeFiles } from "../support/process/worker.ts";
import { makeIntermediateAuthority } from "../support/servers/certificates.ts";
import { withRelay, type Relay, type RelayOptions } from "../support/servers/tcp-relay.ts";
import { requireTools } from "../support/tools.ts";

const MIB = 1024 * 1024;
const image = sampleBytes("qcow2/zlib.qcow2");
const patterned = sampleBytes("raw/patterned.raw");

function fileOf(cluster: UploadCluster, bytes: Uint8Array): string {
  const file = path.join(cluster.site.directory(), "image");
  fs.writeFileSync(file, bytes);
  return file;
}

async function uploaded(
  cluster: UploadCluster,
  file: string,
  ...flags: string[]
): Promise<{ bytesSent: number; resumes: number }> {
  const { status, stdout, stderr } = await cluster.decant("upload", "--json", ...flags, file, NAME).ended;
  assert.equal(status, 0, stdout + stderr);
  assert.ok(cluster.tokens.every((token) => !(stdout + stderr).includes(token)));
  return JSON.parse(stdout) as { bytesSent: number; resumes: number };
}

const MARK = { [ANNOTATIONS.madeByUpload]: "true" };

async function fails(cluster: UploadCluster, args: readonly string[], exit: number, cause: RegExp): Promise<void> {
  const { status, stderr } = await cluster.decant("upload", ...args, NAME).ended;
  assert.equal(status, exit, stderr);
  assert.match(stderr, cause);
}

async function withCuts(
  cluster: UploadCluster,
  options: Partial<RelayOptions>,
  use: (relay: Relay) => Promise<void>,
): Promise<void> {
  await withRelay({ port: () => cluster.proxyPort, counts: "to-server", ...options }, async (relay) => {
    cluster.uploadProxyURL = `https://127.0.0.1:${relay.port}`;
    await use(relay);
  });
}

describe("decant upload", { skip: requireTools("openssl"), concurrency: 2 }, () => {
  it("sends at most 1.1 times the image despite 20 dropped connections and a proxy restart", async (test) => {
    await withUploadCluster(async (cluster) => {
      const disk = noise(0, 96 * MIB);
      const cuts = Array.from({ length: 20 }, (_, index) => Math.floor(((index + 0.7) * disk.length) / 20));
      let restart: Promise<void> | undefined;
      const onCut = (index: number): void => {
        if (index !== 9) return;
        cluster.proxy.child.kill("SIGKILL");
        restart = cluster.proxy.ended.then(() => cluster.startProxy());
      };
      await withCuts(cluster, { cuts, onCut }, async (relay) => {
        const { resumes } = await uploaded(cluster, fileOf(cluster, disk));
        await restart;
        test.diagnostic(`sent ${(relay.forwarded() / disk.length).toFixed(3)} times the image`);
        assert.deepEqual([relay.cuts(), resumes >= 20], [20, true]);
        assert.ok(relay.forwarded() <= 1.1 * disk.length, String(relay.forwarded()));
      });
      await assertUploaded(cluster.worker, disk);
    });
  });

  it("creates a block DataVolume of the image's size, and refuses a second upload to it", async () => {
    await withUploadCluster(async (cluster) => {
      const file = fileOf(cluster, image);
      const checksum = createHash("sha256").update(image).digest("hex");
      await uploaded(cluster, file, "--storage-class", "fast", "--volume-mode", "Block", "--checksum", checksum);
      await assertUploaded(cluster.worker, patterned);
      const storage = {
        resources: { requests: { storage: `${Math.ceil(patterned.length / MIB)}Mi` } },
        storageClassName: "fast",
        volumeMode: "Block",
      };
      assert.deepEqual(cluster.dataVolume?.["spec"], { source: { upload: {} }, storage });
      assert.deepEqual(cluster.dataVolume["metadata"].annotations, {
        ...MARK,
        [ANNOTATIONS.immediateBind]: "true",
        [ANNOTATIONS.scratchLimit]: String(300 * MIB),
        [ANNOTATIONS.scratchEstimate]: String(300 * MIB),
      });
      await fails(cluster, [file], 2, /images\/disk is already populated.*destroys the data/);
    });
  });

  it("notes a file that shows no sign of a disk, as the worker's log does", async () => {
    await withUploadCluster(async (cluster) => {
      const disk = noise(0, MIB);
      const { status, stderr } = await cluster.decant("upload", fileOf(cluster, disk), NAME).ended;
      assert.equal(status, 0, stderr);
      assert.match(stderr, /^note: .*set decant upload --format or .* to raw \[RAW_UNRECOGNISED\]$/m);
      await assertUploaded(cluster.worker, disk);
      assert.match((await cluster.worker.ended).log, /RAW_UNRECOGNISED/);
    });
  });

  it("goes through the API server if there is no URL, and sizes a compressed raw disk", async () => {
    await withUploadCluster(async (cluster) => {
      const disk = Buffer.concat([noise(0, MIB)], 5 * MIB + 512);
      const file = fileOf(cluster, zlib.gzipSync(disk));
      cluster.uploadProxyURL = "";
      cluster.allowsServiceProxy = false;
      await fails(cluster, [file], 1, /access to the upload proxy through the API server is forbidden.*--proxy-url/);
      cluster.allowsServiceProxy = true;
      await uploaded(cluster, file);
      await assertUploaded(cluster.worker, disk);
      assert.equal(cluster.dataVolume?.["spec"].storage.resources.requests.storage, "300Mi");
    });
  });

  for (const [name, bytes, flags, size] of [
    ["no scratch space for a raw disk", zlib.gzipSync(patterned), [], "0"],
    ["the default scratch space for a compressed image", zlib.gzipSync(image), [], undefined],
    ["the given scratch space", patterned, ["--scratch-size", "1Mi"], String(MIB)],
    ["no scratch space with --scratch-size 0", image, ["--scratch-size", "0"], "0"],
  ] as const) {
    it(`asks for ${name}`, async () => {
      await withUploadCluster(async (cluster) => {
        await uploaded(cluster, fileOf(cluster, bytes), "--no-force-bind", ...flags);
        assert.deepEqual(cluster.dataVolume?.["metadata"].annotations, {
          ...MARK,
          ...(size && { [ANNOTATIONS.scratchSize]: size }),
        });
      });
    });
  }

  it("asks for the default scratch space for a raw disk in a 7z archive", { skip: requireTools("7zz") }, async () => {
    await withUploadCluster(async (cluster) => {
      const file = fileOf(cluster, patterned);
      execFileSync("7zz", ["a", "-mx1", `${file}.7z`, file]);
      await uploaded(cluster, `${file}.7z`, "--no-force-bind");
      assert.deepEqual(cluster.dataVolume?.["metadata"].annotations, MARK);
    });
  });

  for (const [size, cause, output] of [
    ["300Mi", undefined, /^Uploaded/],
    [
      "100Mi",
      undefined,
      /^Warning: the image may need 300Mi of scratch space, but the upload has 100Mi.*scratch-size=300Mi, and delete the pod cdi-upload-prime\nUploaded/,
    ],
    [
      undefined,
      "static volumes",
      /^Warning: .* has none: static volumes\. .*correct that cause and delete the pod cdi-upload-prime\nUploaded/,
    ],
    [undefined, undefined, /^Warning: .* has none: its DataVolume's status.*\nUploaded/],
  ] as const) {
    it(`warns only of too little scratch space, and still uploads: ${size ?? cause ?? "none"}`, async () => {
      await withUploadCluster(async (cluster) => {
        cluster.createClaim({ [ANNOTATIONS.prime]: "prime" });
        const containers = [{ env: [{ name: "DECANT_NO_SCRATCH_REASON", value: cause }] }];
        if (cause !== undefined) cluster.pod = { metadata: { name: "cdi-upload-prime" }, spec: { containers } };
        if (size !== undefined) Object.assign(cluster, { claimSize: size }).createClaim({}, "prime-scratch");
        await cluster.startWorker();
        const { stderr } = await cluster.decant("upload", "--progress=none", fileOf(cluster, image), NAME).ended;
        assert.match(stderr, output);
      });
    });
  }

  it("gives no advice on the size while it waits for a finished upload to be marked", async () => {
    await withUploadCluster(async (cluster) => {
      const conditions = [
        { type: "Bound", status: "False", reason: "Pending", message: "PVC disk Pending" },
        { type: "Ready", status: "False", reason: "TransferRunning", message: "raise the size and delete PVC disk" },
      ];
      cluster.dataVolume = { spec: { source: { upload: {} } }, status: { phase: "UploadReady", conditions } };
      await cluster.startWorker();
      const client = cluster.decant("upload", fileOf(cluster, patterned), NAME);
      await until(() => client.log().includes("Waiting"));
      cluster.dataVolume["status"] = { phase: "Succeeded" };
      const { status, stderr } = await client.ended;
      assert.deepEqual([status, stderr.match(/^Waiting.*/gm)], [0, ["Waiting: PVC disk Pending"]]);
    });
  });

  it("does not send holes", async () => {
    await withUploadCluster(async (cluster) => {
      const file = path.join(cluster.site.directory(), "sparse");
      makeSparseDisk(file, { virtualSize: 256 * MIB, dataBytes: 8 * MIB });
      await withCuts(cluster, {}, async (relay) => {
        await uploaded(cluster, file);
        assert.ok(relay.forwarded() < 1.02 * 8 * MIB);
      });
      execFileSync("cmp", [file, path.join(cluster.worker.place.data, "disk.img")]);
    });
  });

  it("prints the cause of each failure and leaves the volume empty, then accepts a valid image", async () => {
    await withUploadCluster(async (cluster) => {
      const [good, gzip] = [noise(0, 8 * MIB), zlib.gzipSync(noise(0, 2 * MIB))];
      await fails(cluster, [fileOf(cluster, sampleBytes("qcow2/backing-file.qcow2"))], 3, /backing file/);
      assert.equal(cluster.dataVolume, undefined);
      const worker = await cluster.startWorker({ IMPORTER_IMAGE_SIZE: "8Mi" });
      const failures: [args: string[], exit: number, cause: RegExp][] = [
        [[fileOf(cluster, buildQcow2({ size: 1024 * MIB }))], 4, /1086Mi would work/],
        [[fileOf(cluster, noise(0, 40 * MIB))], 4, /43Mi would work/],
        [[fileOf(cluster, gzip.fill(0, gzip.length - 99, gzip.length - 90))], 3, /gzip.*FORMAT_CORRUPT/],
        [["--checksum", "0".repeat(64), fileOf(cluster, good)], 6, /sha256 is/],
      ];
      for (const [args, exit, cause] of failures) {
        await fails(cluster, args, exit, cause);
        assert.deepEqual(volumeFiles(worker.place), []);
      }
      await uploaded(cluster, fileOf(cluster, good));
      await assertUploaded(worker, good);
    });
  });

  it("resumes when run again, and detects a file that changed without a new mtime", async () => {
    await withUploadCluster(async (cluster) => {
      const disk = noise(0, 48 * MIB);
      const file = fileOf(cluster, disk);
      const rewrite = (bytes: Buffer): void => {
        fs.writeFileSync(file, bytes);
        fs.utimesSync(file, 1_700_000_000, 1_700_000_000);
      };
      const worker = await cluster.startWorker();
      const interrupt = async (): Promise<void> => {
        await withCuts(cluster, { cuts: [40 * MIB] }, () =>
          fails(cluster, ["--wait", "0", file], 1, /connection .* failed/),
        );
        cluster.uploadProxyURL = `https://127.0.0.1:${cluster.proxyPort}`;
      };
      rewrite(noise(1, disk.length));
      await interrupt();
      rewrite(disk);
      await fails(cluster, [file], 5, /changed in transit/);
      assert.deepEqual(volumeFiles(worker.place), []);
      await interrupt();
      assert.ok((await uploaded(cluster, file)).bytesSent < 16 * MIB);
      await assertUploaded(worker, disk);
    });
  });

  it("starts again after a worker restart, and renews a refused token", async () => {
    await withUploadCluster(async (cluster) => {
      const disk = noise(0, 40 * MIB);
      const first = await cluster.startWorker();
      const onCut = (): void => {
        first.child.kill("SIGKILL");
        cluster.createClaim();
        void first.ended.then(() => cluster.startWorker({}, first.place));
      };
      await withCuts(
        cluster,
        { cuts: [36 * MIB], onCut },
        async () => void (await uploaded(cluster, fileOf(cluster, disk))),
      );
      assert.equal(cluster.tokens.length, 2);
      await assertUploaded(cluster.worker, disk);
    });
  });

  it("does not repeat a password that a company's proxy refuses", () =>
    withUploadCluster((cluster) =>
      withProxy({ auth: "user:right" }, async ({ host, requests }) => {
        cluster.env = { https_proxy: `http://user:wrong@${host}` };
        const image = path.join(cluster.site.folder, "image");
        fs.writeFileSync(image, sampleBytes("qcow2/two-partitions.qcow2"));
        const { stderr } = await cluster.decant("upload", "--proxy-url=https://upload.test", image, NAME).ended;
        assert.match(stderr, /407.*check the user and password in https_proxy/);
        assert.equal(requests.length, 1);
      }),
    ));

  it("shows why the proxy cannot reach the worker", async () => {
    await withUploadCluster(async (cluster) => {
      cluster.createClaim({ [ANNOTATIONS.podReady]: "true", [ANNOTATIONS.uploadAddress]: "127.0.0.1" });
      await fails(cluster, ["--wait=0", fileOf(cluster, image)], 1, /cannot be reached on port \d+: .*NetworkPolicies/);
    });
  });

  it("gives up after --wait although the proxy holds its request", async () => {
    await withUploadCluster(async (cluster) => {
      Object.assign(cluster, { proxyPort: 0, uploadProxyURL: undefined });
      await cluster.startProxy("--worker-wait=86400");
      cluster.createClaim({ [ANNOTATIONS.podReady]: "true" });
      await fails(
        cluster,
        ["--wait=5", "--format=raw", fileOf(cluster, patterned)],
        1,
        /^decant[^\n]* has not answered in time/,
      );
    });
  });

  it("reports progress as JSON, and exits 130 on SIGINT", async () => {
    await withUploadCluster(async (cluster) => {
      const worker = await cluster.startWorker();
      const client = cluster.decant("upload", "--progress", "json", fileOf(cluster, noise(0, 64 * MIB)), NAME);
      client.child.stderr?.on("data", () => void (client.log().includes('"done"') && worker.child.kill("SIGSTOP")));
      await until(() => client.log().includes('"done"'));
      client.child.kill("SIGINT");
      const { status, stderr } = await client.ended;
      assert.equal(status, 130);
      assert.match(stderr, /^\{"phase":"Transfer","done":\d+,"total":67108864\}$[^]*the same command resumes/m);
    });
  });

  it("does not report success when another client populated the PVC", async () => {
    await withUploadCluster(async (cluster) => {
      await cluster.startWorker();
      const onCut = (): void =>
        void Object.assign(cluster.claim?.metadata.annotations ?? {}, { [ANNOTATIONS.podPhase]: "Succeeded" });
      await withCuts(cluster, { cuts: [MIB], onCut }, () =>
        fails(cluster, [fileOf(cluster, noise(0, 4 * MIB))], 1, /did not confirm/),
      );
    });
  });

  it("uploads an archive, to a proxy with its own certificate from an intermediate CA", async () => {
    await withUploadCluster(async (cluster) => {
      const authority = makeIntermediateAuthority(cluster.site.directory());
      const { key, cert } = authority.issue("IP:127.0.0.1");
      fs.writeFileSync(path.join(cluster.servingDir, "tls.key"), key);
      fs.writeFileSync(path.join(cluster.servingDir, "tls.crt"), cert);
      await until(() => cluster.proxy.log().includes("reloaded"));
      cluster.onDataVolume = () => cluster.startWorker({ IMPORTER_CONTENTTYPE: "archive" });
      const file = fileOf(cluster, buildTar([{ name: "file", content: image }]));
      const files = fileOf(cluster, buildTar(["a", "b"].map((name) => ({ name, content: Buffer.from("text") }))));
      await fails(cluster, [files], 3, /To unpack a tar of files instead, pass --archive/);
      await fails(cluster, ["--archive", "--size", "1Gi", file], 1, /certificate.*--cacert/);
      await uploaded(cluster, file, "--archive", "--cacert", fileOf(cluster, Buffer.from(authority.certificate)));
      assert.equal(cluster.dataVolume?.["spec"].contentType, "archive");
      assert.ok(fs.readFileSync(path.join(cluster.worker.place.data, "file")).equals(image));
    });
  });

  it("requests immediate binding for an existing DataVolume, unless --no-force-bind is given or that is forbidden", async () => {
    await withUploadCluster(async (cluster) => {
      const file = fileOf(cluster, image);
      const metadata = { namespace: "images", name: NAME, uid: "uid" };
      const waiting = { spec: { source: { upload: {} } }, metadata };
      cluster.dataVolume = { apiVersion: API_VERSION, kind: "DataVolume", ...waiting };
      await fails(cluster, ["--wait=0", "--no-force-bind", file], 1, /is not ready for the upload/);
      cluster.allowsPatch = false;
      await fails(
        cluster,
        ["--wait=0", file],
        1,
        /Warning: cannot request immediate binding.*is not ready for the upload/s,
      );
      cluster.allowsPatch = true;
      await uploaded(cluster, file, "--wait=30");
      assert.deepEqual(cluster.dataVolume["metadata"].annotations, { [ANNOTATIONS.immediateBind]: "true" });
    });
  });

  for (const [what, annotations, prepare, storageClassName] of [
    ["replaces its own DataVolume without a PVC", MARK, () => {}, "right"],
    ["replaces its own DataVolume whose PVC has no volume", MARK, (cluster) => cluster.createClaim(), "right"],
    ["keeps its own DataVolume that has a worker", MARK, (cluster) => cluster.startWorker(), "wrong"],
    ["keeps another's DataVolume without a PVC", {}, () => {}, "wrong"],
  ] as const) {
    it(`${what} for another class`, async () => {
      await withUploadCluster(async (cluster) => {
        const spec = { source: { upload: {} }, storage: { storageClassName: "wrong" } };
        const metadata = { name: NAME, namespace: "images", annotations };
        cluster.dataVolume = { apiVersion: "cdi.kubevirt.io/v1beta1", kind: "DataVolume", metadata, spec };
        await prepare(cluster);
        await uploaded(cluster, fileOf(cluster, image), "--storage-class", "right");
        assert.equal(cluster.dataVolume["spec"].storage.storageClassName, storageClassName);
      });
    });
  }

  it("reports a denied read, an invalid option, a non-upload DataVolume and an invalid PVC", async () => {
    await withUploadCluster(async (cluster) => {
      const file = fileOf(cluster, image);
      await fails(cluster, ["--context", "other", file], 1, /cannot read disk.*TARGET_DENIED/);
      await fails(cluster, ["--proxy-url", "http://127.0.0.1", file], 2, /must be https/);
      await fails(cluster, ["--link"], 2, /--size is required/);
      cluster.dataVolume = { spec: { source: { blank: {} } } };
      await fails(cluster, ["--context", "other", "-n", "images", file], 2, /is not an upload target/);
      const conditions = [{ status: "False", reason: "ErrClaimNotValid", message: "no \u001B[2Jsuch class" }];
      cluster.dataVolume = { spec: { source: { upload: {} } }, status: { conditions } };
      await fails(cluster, [file], 2, /not ready for the upload: Pending; no +\[2Jsuch class/);
    });
  });
});
