/**
 * The upload proxy against nginx as a TLS proxy to the same worker, and its memory while workers are slow.
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { ANNOTATIONS } from "../../controller/api/names.ts";
import { PROXY_IDENTITY, workerIdentity } from "../../importer/contract/transfer.ts";
import { noise } from "../../test/support/builders/noise.ts";
import { NAME, withUploadCluster } from "../../test/support/cluster/upload-cluster.ts";
import type { UploadCluster } from "../../test/support/cluster/upload-cluster.ts";
import { isolatedEnv } from "../../test/support/isolation.ts";
import { UPLOAD_COMPLETE, assertEnding } from "../../test/support/process/transfer-workers.ts";
import { tlsDirectives, withNginx } from "../../test/support/servers/nginx.ts";
import { PeakMemory, race, rounded, secondsOf } from "./figures.ts";

const MIB = 1024 * 1024;
const IMAGE_LENGTH = 1024 * MIB;
const SLOW = { uploads: 20, length: 32 * MIB, bytesPerSecond: 2e6 };

export async function benchmarkUpload(place: string): Promise<object> {
  return {
    ...(await withUploadCluster(measureRates, place)),
    slowWorkers: await withUploadCluster(measureSlowWorkers, place),
  };
}

async function measureRates(cluster: UploadCluster): Promise<object> {
  const { site, identity, workerPort } = cluster;
  const image = noiseFile(cluster, IMAGE_LENGTH);
  const memory = { proxy: new PeakMemory(), worker: new PeakMemory(), client: new PeakMemory() };
  memory.proxy.watch(cluster.proxy.child);
  const checked = (upload: () => Promise<unknown>) => async (): Promise<number> => {
    cluster.createClaim();
    const worker = await cluster.startWorker();
    memory.worker.watch(worker.child);
    const seconds = await secondsOf(upload);
    assertEnding(await worker.ended, UPLOAD_COMPLETE);
    execFileSync("cmp", [image, path.join(worker.place.data, "disk.img")]);
    fs.rmSync(worker.place.data, { recursive: true });
    return seconds;
  };

  const directives = `${tlsDirectives(site.folder, identity)} ssl_protocols TLSv1.3; client_max_body_size 0;
    location / {
      proxy_pass https://127.0.0.1:${workerPort}; proxy_http_version 1.1; proxy_request_buffering off; client_body_buffer_size 256k;
      proxy_ssl_protocols TLSv1.3; proxy_ssl_certificate ${identity.directory}/tls.crt; proxy_ssl_certificate_key ${identity.directory}/tls.key;
    }`;
  const seconds = await withNginx(site.folder, { directives, listen: "ssl" }, async (nginx) => {
    return await race({
      curlThroughProxy: checked(async () => await curl(cluster, cluster.proxyPort, await cluster.token(), image)),
      curlThroughNginx: checked(() => curl(cluster, nginx.port, "none", image)),
      decantUpload: checked(async () => {
        const client = cluster.decant("upload", image, NAME);
        memory.client.watch(client.child);
        assert.equal((await client.ended).status, 0, client.log());
      }),
    });
  });
  return {
    bytes: IMAGE_LENGTH,
    seconds,
    rateOverNginx: rounded(seconds.curlThroughNginx / seconds.curlThroughProxy),
    memory,
  };
}

/** One server that reads slowly stands for all the workers. */
async function measureSlowWorkers(cluster: UploadCluster): Promise<object> {
  const image = noiseFile(cluster, SLOW.length);
  const ready = { [ANNOTATIONS.podReady]: "true", [ANNOTATIONS.uploadAddress]: "127.0.0.1" };
  const claims = Array.from(
    { length: SLOW.uploads },
    (_, index) => cluster.createClaim(ready, `disk-${index}`).metadata,
  );
  const names = claims.map(({ uid }) => `DNS:${workerIdentity("receiver", uid)}`);
  let received = 0;
  const server = https.createServer(cluster.site.identity("slow.test", ...names), (request, response) => {
    const read = async (): Promise<void> => {
      for await (const { length } of request as AsyncIterable<Buffer>) {
        received += length;
        await sleep((1000 * length) / SLOW.bytesPerSecond);
      }
    };
    read().then(
      () => response.end(),
      () => response.destroy(),
    );
  });
  await once(server.listen(cluster.workerPort, "127.0.0.1"), "listening");
  const proxy = new PeakMemory();
  proxy.watch(cluster.proxy.child);
  try {
    await Promise.all(
      claims.map(
        async ({ name }) =>
          await curl(cluster, cluster.proxyPort, await cluster.token(undefined, undefined, name), image),
      ),
    );
  } finally {
    server.close().closeAllConnections();
  }
  assert.equal(received, SLOW.uploads * SLOW.length);
  return { ...SLOW, proxy };
}

function noiseFile({ site }: UploadCluster, length: number): string {
  const file = path.join(site.directory(), "image.raw");
  for (let offset = 0; offset < length; offset += MIB) fs.appendFileSync(file, noise(offset, MIB));
  return file;
}

async function curl({ identity }: UploadCluster, port: number, token: string, file: string): Promise<void> {
  const route = ["--connect-to", `::127.0.0.1:${port}`, "--cacert", path.join(identity.directory, "ca.crt")];
  const request = [
    "-X",
    "POST",
    "-T",
    file,
    "-H",
    `Authorization: Bearer ${token}`,
    `https://${PROXY_IDENTITY}/v1beta1/upload`,
  ];
  await promisify(execFile)("curl", ["-fsS", ...route, ...request], {
    env: { ...isolatedEnv(), PATH: process.env["PATH"] },
  });
}
