import assert from "node:assert/strict";
import https from "node:https";
import type { ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { describe, it } from "node:test";
import { scrapeProgress, Progress, progressIn, metricsEndpointOf } from "../../../controller/reconcile/progress.ts";
import { CSI_CLASS, LOCAL_CLASS, pod } from "../../support/cluster/objects.ts";
import { fromUrl } from "../../support/cluster/simulation/objects.ts";
import { start, vm } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";
import { makeAuthority } from "../../support/servers/certificates.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

const LINE = 'kubevirt_cdi_import_progress_total{ownerUID="uid"}';

describe("progressIn", () => {
  for (const [page, expected] of [
    [`${LINE} 0`, "0.00%"],
    [`# HELP x\n${LINE} 45.312\n`, "45.31%"],
    [`${LINE} 7.5\r`, "7.50%"],
    [`${LINE} 100`, undefined],
    [`${LINE} 100.5`, undefined],
    [`${LINE} 1e2`, undefined],
    [`${LINE} 1e308`, undefined],
    [`${LINE} Infinity`, undefined],
    [`${LINE} 0x10`, undefined],
    [`${LINE} 1.${"9".repeat(1000)}`, "2.00%"],
    [`${LINE} 99.999`, "100.00%"],
    [`${LINE} NaN`, undefined],
    [`${LINE} -1`, undefined],
    [`${LINE} 1234`, undefined],
    [`kubevirt_cdi_import_progress_total{ownerUID="other"} 5`, undefined],
    [`kubevirt_cdi_import_progress_total{ownerUID="uid",more="x"} 5`, undefined],
    ["", undefined],
  ] as const) {
    it(`parses ${JSON.stringify(page.slice(0, 80))} as ${expected}`, () =>
      assert.equal(progressIn(page, "uid"), expected));
  }
});

describe("metricsEndpointOf", () => {
  const container = { name: "importer", image: "i", env: [{ name: "OWNER_UID", value: "uid" }] };
  it("returns the metrics address only for a running pod with an IP and OWNER_UID", () => {
    const running = pod({ spec: { containers: [container] }, status: { phase: "Running", podIP: "10.0.0.1" } });
    assert.deepEqual(metricsEndpointOf(running), { host: "10.0.0.1", port: 8443, ownerUid: "uid" });
    for (const other of [
      pod({ spec: { containers: [container] }, status: { phase: "Pending", podIP: "10.0.0.1" } }),
      pod({ spec: { containers: [container] }, status: { phase: "Running" } }),
      pod({ spec: { containers: [] }, status: { phase: "Running", podIP: "10.0.0.1" } }),
      undefined,
    ]) {
      assert.equal(metricsEndpointOf(other), undefined);
    }
  });
});

describe("scrapeProgress", () => {
  it("accepts any certificate, and returns undefined for an oversized page or a closed port", async () => {
    const certificate = await withTemporaryFolder(async (folder) => makeAuthority(folder).issue("DNS:elsewhere"));
    let body = `${LINE} 12.5\n`;
    const server = https.createServer(certificate, (_, response) => response.end(body));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const page = { host: "127.0.0.1", port: (server.address() as AddressInfo).port, ownerUid: "uid" };
    try {
      assert.deepEqual(await scrapeProgress(page), { progress: "12.50%", waitingFor: undefined });
      for (const [line, waitingFor] of [
        ['{status="429"} 120', "the server (HTTP 429, retry after 2 min 00 s)"],
        ['{status="<b>"} 120', undefined],
        ['{status="429"} 1e308', undefined],
      ]) {
        body = `${LINE} 12.5\ndecant_worker_retry_after_seconds${line}\n`;
        assert.deepEqual(await scrapeProgress(page), { progress: "12.50%", waitingFor });
      }
      for (const wait of ["oVirt to release the locked disk", "<b>"]) {
        body = `${LINE} 12.5\ndecant_worker_waiting{for="${wait}"} 1\n`;
        assert.equal((await scrapeProgress(page)).waitingFor, wait === "<b>" ? undefined : wait);
      }
      body = `${LINE} 12.5\ndecant_worker_whole_copy{cause="CHANGE_TRACKING_RESET"} 1\n`;
      assert.match((await scrapeProgress(page)).speed, /^Copying the whole disk, because vSphere has reset/);
      for (const [rate, left, speed] of [
        ["12500000", "200", "12.5 MB/s, 3 min 20 s left"],
        ["0", "+Inf", "0.00 MB/s"],
        ["12500000", "<b>", "12.5 MB/s"],
        ["12500000", undefined, "12.5 MB/s, of an unknown total"],
        ["1e308", "200", undefined],
      ]) {
        body = `${LINE} 12.5\ndecant_worker_progress_bytes_per_second ${rate}\n`;
        if (left !== undefined) body += `decant_worker_remaining_seconds ${left}\n`;
        assert.equal((await scrapeProgress(page)).speed, speed);
      }
      body = `${"x".repeat(1_000_000)}\n${body}`;
      assert.equal(await scrapeProgress(page), undefined);
    } finally {
      server.closeAllConnections();
      server.close();
    }
    assert.equal(await scrapeProgress(page), undefined, "the port is closed");
  });
});

describe("scrapeProgress against a misbehaving metrics server", () => {
  for (const [what, serve] of [
    [
      "streams data without end",
      (response: ServerResponse) => {
        const piece = Buffer.alloc(64 * 1024, "x");
        const send = (): void => {
          let hasRoom = true;
          while (hasRoom && !response.destroyed) hasRoom = response.write(piece);
        };
        response.on("drain", send);
        send();
      },
    ],
    [
      "trickles data without end",
      (response: ServerResponse) => {
        const timer = setInterval(() => response.write("#\n"), 20);
        response.on("close", () => clearInterval(timer));
      },
    ],
    ["never responds", () => undefined],
    ["redirects", (response: ServerResponse) => response.writeHead(302, { location: "/" }).end(`${LINE} 1\n`)],
  ] as const) {
    it(`returns undefined and closes the connection when the server ${what}`, async () => {
      const certificate = await withTemporaryFolder(async (folder) => makeAuthority(folder).issue("DNS:elsewhere"));
      const server = https.createServer(certificate, (_, response) => void serve(response));
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
      const page = { host: "127.0.0.1", port: (server.address() as AddressInfo).port, ownerUid: "uid" };
      let received = 0;
      const { promise: closed, resolve } = Promise.withResolvers<void>();
      server.on("connection", (socket: Socket) => {
        socket.on("close", () => {
          received += socket.bytesWritten;
          resolve();
        });
      });
      try {
        assert.equal(await scrapeProgress(page), undefined);
        await closed;
        assert.ok(received < 16 * 1024 * 1024, `${received} bytes were sent`);
      } finally {
        server.closeAllConnections();
        server.close();
      }
    });
  }
});

describe("a worker that waits for its server", () => {
  for (const [storage, className] of [
    ["CSI storage", CSI_CLASS],
    ["other storage", LOCAL_CLASS],
  ]) {
    it(`says so in the DataVolume's Running condition while it waits, on ${storage}`, async () => {
      const cluster = new SimulatedCluster();
      await start(cluster, fromUrl("endless"), className);
      const messageFor = async (waitingFor) => {
        cluster.progress = { progress: "1.00%", waitingFor };
        cluster.restart();
        await cluster.settle();
        const { status, reason, message = "" } = vm(cluster).status.conditions.find(({ type }) => type === "Running");
        assert.deepEqual([status, reason], ["True", "Pod is running"]);
        return message;
      };
      assert.equal(await messageFor("the server (HTTP 429)"), "Waiting for the server (HTTP 429)");
      assert.equal(await messageFor(undefined), "");
    });
  }
});

describe("a running import", () => {
  for (const className of [CSI_CLASS, LOCAL_CLASS]) {
    it(`shows its speed in the same write as its progress, on the class ${className}`, async () => {
      const cluster = new SimulatedCluster();
      await start(cluster, fromUrl("endless"), className);
      await cluster.settle();
      cluster.progress = { progress: "7.00%", speed: "12.5 MB/s, 3 min 20 s left" };
      cluster.restart();
      const before = cluster.writes.length;
      await cluster.settle();
      const { progress, conditions } = vm(cluster).status;
      assert.deepEqual(
        [progress, conditions.find(({ type }) => type === "Running").message],
        Object.values(cluster.progress),
      );
      assert.equal(cluster.writes.slice(before).filter((write) => /DataVolume|Event/.test(write)).length, 1);
    });
  }
});

describe("Progress", () => {
  it("reports a rate that has fallen to zero, although the percentage stays", async () => {
    const [reported, speeds] = [[], ["5.0 MB/s, 9 s left", "0.00 MB/s", "0.00 MB/s"]];
    let time = 0;
    const progress = new Progress({
      endpoints: () => new Map([["a", { host: "h", port: 1, ownerUid: "uid" }]]),
      identityOf: () => "uid",
      onProgress: (key) => reported.push(progress.of(key).speed),
      scrape: async () => ({ progress: "1.00%", waitingFor: undefined, speed: speeds.shift() }),
      now: () => (time += 60_000),
    });
    while (speeds.length > 0) await progress.scrapeAll();
    assert.deepEqual(reported, ["5.0 MB/s, 9 s left", "0.00 MB/s"]);
  });

  it("reports the start and the end of a wait, although the percentage stays", async () => {
    const [reported, waits] = [[], [undefined, "the server", "the server", undefined]];
    let time = 0;
    const progress = new Progress({
      endpoints: () => new Map([["a", { host: "h", port: 1, ownerUid: "uid" }]]),
      identityOf: () => "",
      onProgress: (key) => reported.push(progress.of(key).waitingFor),
      scrape: async () => ({ progress: "1.00%", waitingFor: waits.shift() }),
      now: () => time,
    });
    for (; waits.length > 0; time += 2000) await progress.scrapeAll();
    assert.deepEqual(reported, [undefined, "the server", undefined]);
  });

  it("does not show a deleted import's progress for a new one of the same name", async () => {
    let [time, uid] = [0, "old"];
    const progress = new Progress({
      endpoints: () => new Map([["a", { host: "h", port: 1, ownerUid: uid }]]),
      identityOf: () => uid,
      onProgress: () => undefined,
      scrape: async () => ({ progress: "90.00%" }),
      now: () => time,
    });
    for (; time <= 2000; time += 2000) await progress.scrapeAll();
    assert.equal(progress.of("a").progress, "90.00%");
    uid = "new";
    assert.equal(progress.of("a"), undefined);
  });

  it("reports only changed progress, and forgets a worker that has ended", async () => {
    const reported: string[] = [];
    let pages = new Map([["a", { host: "h", port: 1, ownerUid: "uid" }]]);
    let text: string | undefined = "1.00%";
    const scrape = async () => ({ progress: text });
    let time = 0;
    const progress = new Progress({
      identityOf: () => "",
      endpoints: () => pages,
      onProgress: (key) => reported.push(key),
      scrape,
      now: () => time,
    });
    for (; time <= 10_000; time += 2000) await progress.scrapeAll();
    text = undefined;
    await progress.scrapeAll();
    assert.deepEqual([reported, progress.of("a").progress], [["a"], "1.00%"]);
    pages = new Map();
    await progress.scrapeAll();
    assert.equal(progress.of("a"), undefined);
  });

  it("backs off polling after each change of progress, but not while progress stalls", async () => {
    const pages = new Map([["a", { host: "h", port: 1, ownerUid: "uid" }]]);
    const reported: number[] = [];
    let time = 0;
    let isMoving = true;
    const scrape = async () => ({ progress: isMoving ? `${(time / 10_000).toFixed(2)}%` : "1.00%" });
    const onProgress = (): void => void reported.push(time / 1000);
    const progress = new Progress({
      identityOf: () => "",
      endpoints: () => pages,
      onProgress,
      scrape,
      now: () => time,
    });
    for (; time <= 130_000; time += 2000) await progress.scrapeAll();
    assert.deepEqual(reported, [2, 6, 14, 30, 60, 90, 120]);
    isMoving = false;
    for (; time <= 300_000; time += 2000) await progress.scrapeAll();
    assert.deepEqual(reported.splice(0).slice(7), [150], "unchanged progress is not reported again");
    isMoving = true;
    await progress.scrapeAll();
    assert.deepEqual(reported, [302], "it moves again");
    pages.clear();
    await progress.scrapeAll();
    pages.set("a", { host: "h", port: 1, ownerUid: "uid" });
    for (time = 400_000; time <= 406_000; time += 2000) await progress.scrapeAll();
    assert.deepEqual(reported, [302, 402, 406], "the backoff resets for a new worker");
  });
});
