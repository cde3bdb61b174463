/**
 * localhost has two addresses, so Node.js reports a refused connection to it without a message.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import net from "node:net";
import path from "node:path";
import { describe, it } from "node:test";
import { ProxyClient } from "../../cmd/upload/proxy-client.ts";
import { CONNECT_OPTIONS } from "../../importer/network/local-lookup.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

async function closedPort(): Promise<number> {
  const server = net.createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

const CAUSE = /connect ECONNREFUSED 127\.0\.0\.1:\d+, connect E[A-Z]+ ::1:\d+/;

describe("a refused connection to a host with two addresses names its cause", () => {
  it("for the API server", async () => {
    await withTemporaryFolder(async (folder) => {
      const config = {
        "current-context": "c",
        clusters: [{ name: "c", cluster: { server: `https://localhost:${await closedPort()}` } }],
        users: [{ name: "u", user: { token: "made-up-token" } }],
        contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
      };
      const KUBECONFIG = path.join(folder, "config");
      fs.writeFileSync(KUBECONFIG, JSON.stringify(config));
      assert.match((await runDecant(["doctor", "--cluster"], { env: { KUBECONFIG } })).stderr, CAUSE);
    });
  });

  it("for the upload proxy, as behind a stopped port-forward", async ({ signal }) => {
    const access = async () => ({ agent: new https.Agent(CONNECT_OPTIONS), headers: {} });
    const route = { url: `https://localhost:${await closedPort()}`, isDirect: true, access };
    const client = new ProxyClient(route, async () => "token", signal);
    await assert.rejects(client.send({ method: "HEAD", id: "image" }), { message: CAUSE });
  });

  it("for an NBD server", async () => {
    assert.match((await runDecant(["inspect", `nbd://localhost:${await closedPort()}/`])).stderr, CAUSE);
  });

  it("for a proxy", async () => {
    const env = { https_proxy: `http://localhost:${await closedPort()}` };
    assert.match(
      (await runDecant(["inspect", "--outage-timeout", "0", "https://images.test/disk"], { env })).stderr,
      CAUSE,
    );
  });
});
