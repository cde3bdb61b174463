import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { describe, it } from "node:test";
import { limitConnections } from "../../../importer/contract/connection-limit.ts";
import { listen } from "../../../importer/contract/upload-http.ts";
import { until } from "../../support/process/start-decant.ts";
import { openIdle } from "../../support/servers/idle-connections.ts";

/** A server for three connections. `connect` adds one from each host of 127.0.0.0/8, and lists those that are open. */
async function withServer(use) {
  const server = net.createServer();
  const limit = limitConnections(server, 3);
  const accepted: net.Socket[] = [];
  server.on("connection", (socket) => accepted.push(socket.resume()));
  const port = await listen(server, 0);
  const clients: net.Socket[] = [];
  const connect = async (...hosts: number[]) => {
    for (const host of hosts) clients.push(...(await openIdle(port, 1, `127.0.0.${host}`)));
    await until(() => accepted.length === clients.length);
    return accepted.flatMap(({ destroyed }, index) => (destroyed ? [] : [index]));
  };
  await use({ limit, accepted, clients, connect }).finally(() => {
    for (const client of clients) client.destroy();
    server.close();
  });
}

describe("limitConnections", () => {
  it("lets one address use every slot, and frees the slot of a closed connection", async () => {
    await withServer(async ({ accepted, clients, connect }) => {
      assert.deepEqual(await connect(2, 2, 2), [0, 1, 2]);
      clients[1].end();
      await once(accepted[1], "close");
      assert.deepEqual(await connect(2), [0, 2, 3]);
    });
  });

  it("closes the oldest connection of the busiest address when the server is full", async () => {
    await withServer(async ({ connect }) => {
      assert.deepEqual(await connect(1, 2, 2, 2, 2), [0, 3, 4]);
      assert.deepEqual(await connect(3), [0, 4, 5]);
    });
  });

  it("refuses a new connection while all others are protected, and accepts one afterwards", async () => {
    await withServer(async ({ limit, accepted, connect }) => {
      await connect(1, 1, 1);
      const protections = accepted.map((socket) => limit.protect(socket));
      assert.deepEqual(await connect(2), [0, 1, 2]);
      protections[1][Symbol.dispose]();
      assert.deepEqual(await connect(2), [0, 2, 4]);
    });
  });
});
