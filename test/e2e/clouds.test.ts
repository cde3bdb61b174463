/**
 * decant convert from real S3 and Google Cloud Storage servers.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { baseDisk } from "../support/builders/base-disk.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withFakeGcs } from "../support/servers/fake-gcs.ts";
import { goProgram } from "../support/servers/go-programs.ts";
import { withVersitygw } from "../support/servers/versitygw.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const DISK = baseDisk(16 * 1024 * 1024);
/** Makes the image large enough for range requests. */
const PREALLOCATED = ["-o", "preallocation=full"];

const versitygw = await goProgram("versitygw");
const fakeGcs = await goProgram("fake-gcs-server");
const qemuImg = requireTools("qemu-img");

describe("decant convert s3://", { skip: versitygw.skip || qemuImg }, () => {
  it("converts a qcow2 with signed range requests, and exits 6 for a wrong --checksum", async () => {
    await withTemporaryFolder(async (folder) => {
      await withVersitygw(versitygw.path, "images", async ({ endpoint, credentials, put, statuses }) => {
        await put("images/disk.qcow2", imageOf(DISK, "qcow2", PREALLOCATED));
        const env = {
          HOME: folder,
          AWS_ENDPOINT_URL: endpoint,
          AWS_ACCESS_KEY_ID: credentials.accessKeyId,
          AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
        };
        const target = path.join(folder, "disk.raw");
        const { status, stderr } = await runDecant(["convert", "s3://images/disk.qcow2", target], { env });
        assert.equal(status, 0, stderr);
        assert.ok(fs.readFileSync(target).equals(DISK));
        assert.ok((await statuses(3)).includes(206), "ranges, each of them signed");
        const checked = path.join(folder, "checked.raw");
        const checksum = ["--checksum", "md5:00000000000000000000000000000000"];
        const wrong = await runDecant(["convert", ...checksum, "s3://images/disk.qcow2", checked], { env });
        assert.equal(wrong.status, 6, wrong.stderr);
        assert.ok(!fs.existsSync(checked));
      });
    });
  });

  it("reports a wrong secret key without printing it", async () => {
    await withTemporaryFolder(async (folder) => {
      await withVersitygw(versitygw.path, "images", async ({ endpoint, credentials, put }) => {
        await put("images/disk.raw", DISK);
        const env = {
          HOME: folder,
          AWS_ENDPOINT_URL: endpoint,
          AWS_ACCESS_KEY_ID: credentials.accessKeyId,
          AWS_SECRET_ACCESS_KEY: "hunter2",
          AWS_REGION: "eu-test-1",
        };
        const { status, stdout, stderr } = await runDecant(["convert", "s3://images/disk.raw", "null:"], { env });
        assert.equal(status, 5);
        assert.equal(
          stderr,
          `decant: cannot read s3://images/disk.raw: the signature does not match (SignatureDoesNotMatch) at ${new URL(endpoint).host}. ` +
            "Check the access key and the secret key. [SOURCE_DENIED]\n",
        );
        assert.equal(stdout, "");
      });
    });
  });
});

describe("decant convert gs://", { skip: fakeGcs.skip || qemuImg }, () => {
  it("converts a raw disk and a qcow2", async () => {
    await withTemporaryFolder(async (folder) => {
      const bucket = path.join(folder, "storage", "images");
      fs.mkdirSync(bucket, { recursive: true });
      fs.writeFileSync(path.join(bucket, "disk.raw"), DISK);
      fs.writeFileSync(path.join(bucket, "disk.qcow2"), imageOf(DISK, "qcow2", PREALLOCATED));
      await withFakeGcs(fakeGcs.path, path.dirname(bucket), async (endpoint) => {
        for (const name of ["disk.raw", "disk.qcow2"]) {
          const target = path.join(folder, `${name}.converted`);
          const env = { STORAGE_EMULATOR_HOST: endpoint };
          const { status, stderr } = await runDecant(["convert", `gs://images/${name}`, target], { env });
          assert.equal(status, 0, stderr);
          assert.ok(fs.readFileSync(target).equals(DISK), name);
        }
      });
    });
  });
});
