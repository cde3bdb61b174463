import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import { describe, it } from "node:test";
import { createProxyMetrics } from "../../../../controller/server/upload-proxy/proxy-metrics.ts";

const REQUEST = "POST / HTTP/1.1\r\nhost: proxy\r\ncontent-length: 0\r\n\r\n";

describe("the proxy's metrics", () => {
  it("keep no request of a client that sends several at once and disconnects", async () => {
    const metrics = createProxyMetrics();
    const allSeen = Promise.withResolvers<net.Socket>();
    let seen = 0;
    await using server = http.createServer((request, response) => {
      metrics.track(response);
      if (++seen === 3) allSeen.resolve(request.socket);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const client = net.connect(server.address().port, "127.0.0.1");
    client.write(REQUEST.repeat(3));
    const closed = once(await allSeen.promise, "close");
    client.destroy();
    await closed;
    assert.deepEqual((await metrics.page()).text.match(/^decant_.+/gm), [
      'decant_upload_proxy_requests_total{code="none"} 3',
      "decant_upload_proxy_active_requests 0",
      `decant_upload_proxy_received_bytes_total ${3 * REQUEST.length}`,
    ]);
  });
});
