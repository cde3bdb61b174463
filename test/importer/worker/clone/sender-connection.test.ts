import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { it } from "node:test";
import { SenderConnection } from "../../../../importer/worker/clone/sender-connection.ts";

it("names network policies only if no connection was made", async () => {
  const server = net.createServer((socket) => socket.once("data", () => socket.destroy())).listen(0, "127.0.0.1");
  await once(server, "listening");
  const sender = { host: "127.0.0.1", port: server.address().port, identity: "sender" };
  const read = () => new SenderConnection(sender, {}).read(new Uint8Array(1));
  await assert.rejects(read(), { code: "SOURCE_UNAVAILABLE", remedy: undefined });
  await once(server.close(), "close");
  await assert.rejects(read(), { remedy: /Network policies/ });
});
