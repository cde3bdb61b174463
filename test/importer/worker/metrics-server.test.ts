import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import https from "node:https";
import net from "node:net";
import { describe, it } from "node:test";
import { scrapeProgress } from "../../../controller/reconcile/progress.ts";
import tls from "node:tls";
import {
  MAX_CONNECTIONS,
  METRICS_PORT,
  startMetricsServer,
  type MetricsServerOptions,
} from "../../../importer/worker/metrics-server.ts";

const OWNER = "1b0c3a1e-3b1f-4f1e-9d6e-000000000001";

/** The pattern with which the controller reads the metric. */
const CONTROLLERS_MATCH = new RegExp(`kubevirt_cdi_import_progress_total\\{ownerUID="${OWNER}"\\} (\\d{1,3}\\.?\\d*)`);

interface Scrape {
  readonly status: number | undefined;
  readonly type: string | undefined;
  readonly text: string;
  readonly certificate: tls.PeerCertificate;
}

async function scrapeMetrics(port: number, path = "/metrics", method = "GET"): Promise<Scrape> {
  const request = https.request({ port, host: "127.0.0.1", path, method, rejectUnauthorized: false, agent: false });
  request.end(method === "POST" ? "a body" : undefined);
  const [response] = (await once(request, "response")) as [IncomingMessage];
  const certificate = (response.socket as tls.TLSSocket).getPeerCertificate();
  const parts: Buffer[] = [];
  for await (const part of response) parts.push(part as Buffer);
  const text = Buffer.concat(parts).toString();
  return { status: response.statusCode, type: response.headers["content-type"], text, certificate };
}

async function withServer(options: Partial<MetricsServerOptions>, use: (port: number) => Promise<void>): Promise<void> {
  const server = await startMetricsServer({
    port: 0,
    ownerUid: OWNER,
    progress: () => ({ done: 0, total: undefined }),
    ...options,
  });
  try {
    await use(server.port);
  } finally {
    await server.close();
  }
}

describe("metrics server", () => {
  it("serves the rate once there is progress, and the time left once there is a total", async () => {
    let progress = { done: 0, total: undefined };
    await withServer({ progress: () => progress }, async (port) => {
      const speed = async () => (await scrapeProgress({ host: "127.0.0.1", port, ownerUid: "" })).speed;
      assert.equal(await speed(), undefined);
      progress = { done: 1e6, total: undefined };
      assert.match(await speed(), /^[\d.]+ MB\/s, of an unknown total$/);
      progress = { done: 2e6, total: 1e7 };
      let text;
      while (!(text = await speed()).endsWith(" left")) assert.equal(text, "0.00 MB/s");
      assert.match(text, /^[\d.]+ MB\/s, .+ left$/);
    });
  });

  it("serves a progress that the controller can parse and that never decreases", async () => {
    const samples = [
      { done: 0, total: 3_000_000 },
      { done: 1, total: 2 ** 50 },
      { done: 400, total: 3_000_000 },
      { done: 1_000_000, total: 3_000_000 },
      { done: 0, total: undefined },
      { done: 500_000, total: 3_000_000 },
      { done: 2_999_999, total: 3_000_000 },
      { done: 3_000_000, total: 3_000_000 },
    ];
    const seen: string[] = [];
    let at = 0;
    await withServer({ progress: () => samples[at] ?? { done: 0, total: 0 } }, async (port) => {
      for (; at < samples.length; at++) {
        const { text } = await scrapeMetrics(port);
        const [line, percent] = CONTROLLERS_MATCH.exec(text) ?? [];
        assert.ok(text.split("\n").includes(line), "the line has nothing else in it");
        seen.push(percent);
      }
    });
    assert.deepEqual(seen, ["0", "0", "0.01", "33.33", "33.33", "33.33", "99.99", "100"]);
  });

  it("serves HELP, TYPE and process metrics in the Prometheus text format", async () => {
    await withServer({}, async (port) => {
      const { text, status, type } = await scrapeMetrics(port);
      assert.equal(status, 200);
      assert.match(type ?? "", /^text\/plain; version=0\.0\.4/);
      assert.match(text, /^# HELP kubevirt_cdi_import_progress_total The import progress in percentage$/m);
      assert.match(text, /^# TYPE kubevirt_cdi_import_progress_total counter$/m);
      assert.match(text, /^process_resident_memory_bytes \d+$/m);
    });
  });

  it("omits the progress metric without an owner UID", async () => {
    await withServer({ ownerUid: undefined }, async (port) => {
      const { text } = await scrapeMetrics(port);
      assert.doesNotMatch(text, /kubevirt_cdi_import_progress_total/);
      assert.match(text, /^process_resident_memory_bytes/m);
    });
  });

  it("answers GET and HEAD on any path, and other methods with 405", async () => {
    await withServer({}, async (port) => {
      for (const path of ["/", "/metrics", "/metrics?name=x", "/healthz/%00/../.."]) {
        assert.match((await scrapeMetrics(port, path)).text, CONTROLLERS_MATCH, path);
      }
      const head = await scrapeMetrics(port, "/metrics", "HEAD");
      assert.deepEqual([head.status, head.text], [200, ""]);
      for (const method of ["POST", "PUT", "DELETE", "OPTIONS"]) {
        assert.equal((await scrapeMetrics(port, "/metrics", method)).status, 405, method);
      }
    });
  });

  it("uses a new self-signed certificate for cloner_target on each start", async () => {
    const fingerprints: string[] = [];
    for (let run = 0; run < 2; run++) {
      await withServer({}, async (port) => {
        const { certificate } = await scrapeMetrics(port);
        assert.equal(certificate.subject.CN, "cloner_target");
        assert.equal(certificate.subjectaltname, "DNS:cloner_target");
        assert.equal(certificate.asn1Curve, "prime256v1");
        const ca = new X509Certificate(certificate.raw);
        assert.ok(ca.verify(ca.publicKey));
        const verified = tls.connect({ port, host: "127.0.0.1", servername: "cloner_target", ca: ca.toString() });
        await once(verified, "secureConnect");
        verified.destroy();
        fingerprints.push(certificate.fingerprint256);
      });
    }
    assert.notEqual(fingerprints[0], fingerprints[1]);
  });

  it("fails with EADDRINUSE if the port is taken", async () => {
    await withServer({}, async (port) => {
      await assert.rejects(startMetricsServer({ port, ownerUid: OWNER, progress: () => ({ done: 0, total: 1 }) }), {
        code: "EADDRINUSE",
      });
    });
    assert.equal(METRICS_PORT, 8443);
  });

  it("answers despite idle connections, enforces the connection limit and closes them all on close", async () => {
    const open = new Set<net.Socket>();
    const connect = async (port: number): Promise<net.Socket> => {
      const socket = net.connect(port, "127.0.0.1").resume();
      socket.on("error", () => undefined);
      socket.on("close", () => open.delete(socket));
      await once(socket, "connect");
      open.add(socket);
      return socket;
    };
    await withServer({}, async (port) => {
      while (open.size < MAX_CONNECTIONS - 1) await connect(port);
      assert.match((await scrapeMetrics(port)).text, CONTROLLERS_MATCH);
      // Room for one at the most: the scrape's own connection may not be gone yet.
      const more = [await connect(port), await connect(port)];
      await Promise.race(more.map((socket) => once(socket, "close")));
      assert.ok(open.size >= MAX_CONNECTIONS - 1 && open.size <= MAX_CONNECTIONS);
    });
    await Promise.all([...open].map((socket) => once(socket, "close")));
  });

  it("keeps serving after a malformed request and a plain HTTP one", async () => {
    await withServer({}, async (port) => {
      const socket = tls.connect({ port, host: "127.0.0.1", rejectUnauthorized: false });
      await once(socket, "secureConnect");
      socket.write("no request at all\r\n\r\n");
      const [answer] = (await once(socket, "data")) as [Buffer];
      assert.match(answer.toString(), /^HTTP\/1\.1 400 /);
      socket.destroy();
      const plain = net.connect(port, "127.0.0.1");
      plain.on("error", () => undefined);
      plain.write("GET /metrics HTTP/1.1\r\n\r\n");
      await once(plain, "close");
      assert.equal((await scrapeMetrics(port)).status, 200);
    });
  });
});
