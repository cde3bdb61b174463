import assert from "node:assert/strict";
import { once } from "node:events";
import https from "node:https";
import net from "node:net";
import { describe, it } from "node:test";
import { ProxyClient } from "../../cmd/upload/proxy-client.ts";

describe("the connection to the upload proxy", () => {
  it("times out after 15 s when the TLS handshake gets no answer", async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const server = net.createServer((socket) => socket.on("error", () => undefined).resume());
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    const url = `https://127.0.0.1:${(server.address() as net.AddressInfo).port}`;
    const route = { url, isDirect: true, access: () => Promise.resolve({ agent: new https.Agent(), headers: {} }) };
    const client = new ProxyClient(route, () => Promise.resolve("token"), t.signal);

    const sending = client.send({ method: "HEAD", id: "image" });
    await once(server, "connection");
    t.mock.timers.tick(15_000);
    await assert.rejects(sending, { message: `the connection to ${url} failed: timed out after 15 s` });
  });
});
