/**
 * A sample of formats and sources through the worker process. test/oracle/convert.test.ts has the full matrix.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { baseDisk } from "../support/builders/base-disk.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { volumeFiles, runWorker, workerPlace, withoutWarning } from "../support/process/worker.ts";
import { makeAuthority } from "../support/servers/certificates.ts";
import { withProxy } from "../support/servers/http-proxy.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { importEnvironment, withOvirt } from "../support/servers/ovirt-engine.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const COMPLETE = '{"scratchSpaceRequired":false,"preallocationApplied":false,"message":"Import Complete"}';
const patterned = sampleBytes("raw/patterned.raw");

type Env = Readonly<Record<string, string>>;

async function assertImports(env: Env, expected: Buffer): Promise<string> {
  return await withTemporaryFolder(async (folder) => {
    const place = workerPlace(folder);
    const { status, message, log } = await runWorker(place, { env: { HOME: folder, ...env } });
    assert.deepEqual([status, withoutWarning(message)], [0, COMPLETE], log);
    assert.deepEqual(volumeFiles(place), ["disk.img"]);
    const disk = fs.readFileSync(path.join(place.data, "disk.img"));
    assert.ok(disk.subarray(0, expected.length).equals(expected), "the disk differs");
    assert.ok(
      disk.subarray(expected.length).equals(Buffer.alloc(disk.length - expected.length)),
      "the rest is not zero",
    );
    return log;
  });
}

describe(
  "the worker over HTTPS, with a CA certificate in an arbitrarily named file",
  { skip: requireTools("openssl"), concurrency: 2 },
  () => {
    for (const name of [
      "vmdk/stream-optimized.vmdk",

      "vpc/fixed.vhd",
      "vhdx/dynamic.vhdx",

      "xz/patterned.qcow2.xz",
    ]) {
      it(`imports ${name}`, async () => {
        await withTemporaryFolder(async (keys) => {
          const authority = makeAuthority(keys);
          const certs = path.join(keys, "certs");
          fs.mkdirSync(certs);
          fs.writeFileSync(path.join(certs, "my odd (1) name"), authority.certificate);
          await withServer({ bytes: sampleBytes(name), tls: authority.issue("IP:127.0.0.1") }, async ({ origin }) => {
            const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${origin}/disk`, IMPORTER_CERT_DIR: certs };
            await assertImports(env, patterned);
          });
        });
      });
    }
  },
);

describe("the worker with Google Cloud Storage", { skip: requireTools("openssl") }, () => {
  it("sends anonymous requests without credentials, and does not ask the metadata server", async () => {
    await withTemporaryFolder(async (keys) => {
      const authority = makeAuthority(keys);
      const certs = path.join(keys, "certs");
      fs.mkdirSync(certs);
      fs.writeFileSync(path.join(certs, "ca.crt"), authority.certificate);
      const tls = authority.issue("DNS:storage.googleapis.com");
      await withServer({ bytes: patterned, tls }, async (google) => {
        await withServer({ bytes: Buffer.from("{}") }, async (metadata) => {
          await withProxy({ leadsTo: Number(new URL(google.origin).port) }, async (proxy) => {
            const env = {
              IMPORTER_SOURCE: "gcs",
              IMPORTER_ENDPOINT: "gs://bucket/folder/disk",
              IMPORTER_CERT_DIR: certs,
              https_proxy: `http://${proxy.host}`,
              METADATA_SERVER_DETECTION: "assume-present",
              GCE_METADATA_HOST: new URL(metadata.origin).host,
            };
            await assertImports(env, patterned);
            assert.deepEqual([google.requests[0]?.path, metadata.requests], ["/bucket/folder/disk", []]);
            assert.equal(google.requests[0]?.headers.authorization, undefined);
          });
        });
      });
    });
  });

  it("imports a raw disk and a qcow2", async () => {
    for (const name of ["raw/patterned.raw", "qcow2/plain.qcow2"]) {
      await withServer({ bytes: sampleBytes(name), etag: '"v1"' }, async ({ origin }) => {
        await assertImports({ IMPORTER_SOURCE: "gcs", IMPORTER_ENDPOINT: `${origin}/bucket/disk` }, patterned);
      });
    }
  });
});

describe("the worker with oVirt", () => {
  it("imports a disk with or without the extents API, and finalizes the transfer", async () => {
    const disk = baseDisk(2 * 1024 * 1024);
    for (const features of [["extents"], []]) {
      await withOvirt({ disk, features }, async (engine) => {
        const log = await assertImports(importEnvironment(engine.endpoint), disk);
        assert.equal(
          engine.calls.some(({ what }) => what.endsWith("/extents")),
          features.length > 0,
        );
        assert.deepEqual([engine.ended(), engine.complaints], ["finalize", []]);
        for (const secret of engine.secrets) assert.ok(!log.includes(secret));
      });
    }
  });
});
