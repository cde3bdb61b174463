/**
 * The metrics of a real upload proxy and of a real clone worker.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { describe, it } from "node:test";
import { eventually } from "../cluster/e2e/eventually.ts";
import { noise } from "../support/builders/noise.ts";
import { withUploadCluster } from "../support/cluster/upload-cluster.ts";
import { loggedNumber, openRequest, send, withTransferSite, write } from "../support/process/transfer-workers.ts";
import { freePort } from "../support/servers/server-process.ts";
import { requireTools } from "../support/tools.ts";

const MIB = 1024 * 1024;

describe("metrics of transfers", { skip: requireTools("openssl") }, () => {
  it("the proxy counts an upload's bytes while it runs, and requests by their status", async () => {
    await withUploadCluster(async (cluster) => {
      cluster.proxyPort = 0;
      await cluster.startProxy("--probe-port=0");
      const url = `http://127.0.0.1:${loggedNumber(cluster.proxy.log(), "probePort")}/metrics`;
      const untilMetrics = async (active: number, mebibytes: number, requests: readonly string[]) =>
        await eventually(async () => {
          const page = await (await fetch(url)).text();
          const samples = (name: string) => page.match(new RegExp(`(?<=^decant_upload_proxy_${name}).+`, "gm")) ?? [];
          assert.deepEqual(
            [
              Number(samples("active_requests")),
              Math.floor(Number(samples("received_bytes_total")) / MIB),
              [...samples("requests_total")],
            ],
            [active, mebibytes, requests],
          );
        });
      await cluster.startWorker();
      const post = (token: string) => {
        return {
          ...cluster.endpoint,
          method: "POST",
          path: "/v1beta1/upload",
          headers: { authorization: `Bearer ${token}` },
        };
      };
      await send(post("invalid"));
      const disk = noise(0, 3 * MIB);
      const { request, reply } = openRequest(post(await cluster.token()));
      await write(request, disk.subarray(0, MIB));
      await untilMetrics(1, 1, ['{code="401"} 1']);
      request.end(disk.subarray(MIB));
      await reply;
      await untilMetrics(0, 3, ['{code="401"} 1', '{code="200"} 1']);
    });
  });

  it("a clone's receiver exports its progress under both of CDI's names", async () => {
    // A sender that never answers keeps the receiver running.
    await using silent = net.createServer((socket) => socket.on("error", () => undefined).resume());
    await once(silent.listen(0, "127.0.0.1"), "listening");
    await withTransferSite(async (site) => {
      const port = await freePort();
      site.receiver(site.place(), silent.address().port, {
        env: { OWNER_UID: "uid", DECANT_METRICS_PORT: String(port) },
      });
      await eventually(async () => {
        const { text } = await send({
          host: "127.0.0.1",
          port,
          method: "GET",
          path: "/metrics",
          rejectUnauthorized: false,
        });
        assert.deepEqual(text.match(/^kubevirt_.+/gm), [
          'kubevirt_cdi_import_progress_total{ownerUID="uid"} 0',
          'kubevirt_cdi_clone_progress_total{ownerUID="uid"} 0',
        ]);
      });
    });
  });
});
