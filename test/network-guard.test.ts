/**
 * The guard is narrowed to 127.0.0.1 here, so that a server of this test on 127.0.0.2 can play the outside host.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";
import path from "node:path";
import { describe, it } from "node:test";
import { NO_CLOUD_METADATA, withNetworkGuard } from "./support/isolation.ts";
import { runWorker, workerPlace } from "./support/process/worker.ts";
import { withTemporaryFolder } from "./support/system/temporary-folder.ts";

const IGNORE = `.on("error", () => {}).on("connect", function () { this.destroy(); })`;
const SOCKET = `require("net").connect(PORT, "HOST")${IGNORE}`;
const LOOKUP = `lookup: (name, options, done) => setImmediate(done, null, [{ address: "HOST", family: 4 }])`;

const CLIENTS = {
  "a socket": SOCKET,
  TLS: `require("tls").connect({ host: "HOST", port: PORT })${IGNORE}`,
  fetch: `fetch("http://HOST:PORT/").catch(() => {})`,
  "a custom lookup": `require("net").connect({ host: "a.test", port: PORT, ${LOOKUP} })${IGNORE}`,
  "a thread": `new (require("worker_threads").Worker)(${JSON.stringify(SOCKET)}, { eval: true })`,
  "a child process": `require("child_process").spawnSync(process.execPath, ["-e", ${JSON.stringify(SOCKET)}])`,
};

describe("network guard", () => {
  for (const [name, code] of Object.entries(CLIENTS)) {
    it(`blocks ${name} and fails the test that ignores the error`, async () => {
      const { status, stdout, connections } = await runTestFile(code, "127.0.0.2");
      assert.deepEqual({ status, connections }, { status: 1, connections: 0 });
      assert.match(stdout, /network guard: 127\.0\.0\.2 is not a test host/);
    });
  }

  it("allows a test host", async () => {
    const { status, connections } = await runTestFile(SOCKET, "127.0.0.1");
    assert.deepEqual({ status, connections }, { status: 0, connections: 1 });
  });

  it("is in the worker's environment, with metadata lookups off", async () => {
    await withTemporaryFolder(async (folder) => {
      const { stdout } = await runWorker(workerPlace(folder), { under: ["sh", "-c", "env"] });
      for (const [name, value] of Object.entries(NO_CLOUD_METADATA)) assert.ok(stdout.includes(`${name}=${value}\n`));
      assert.match(stdout, /^NODE_OPTIONS=.*network-guard/m);
    });
  });
});

async function runTestFile(code: string, host: string) {
  let accepted = 0;
  await using server = net.createServer((socket) => {
    accepted += 1;
    socket.destroy();
  });
  await once(server.listen(0, host), "listening");
  const { port } = server.address() as net.AddressInfo;
  return await withTemporaryFolder(async (folder) => {
    const file = path.join(folder, "dial.test.cjs");
    fs.writeFileSync(file, code.replaceAll("HOST", host).replaceAll("PORT", String(port)));
    const { status, stdout } = withNetworkGuard(["127.0.0.1/32"], (guarded) => {
      const env = { ...guarded, NODE_TEST_CONTEXT: undefined };
      return spawnSync(process.execPath, ["--test", file], { env, encoding: "utf8", timeout: 60_000 });
    });
    // Connections are accepted in order, so after this one all earlier ones are counted.
    await once(net.connect(port, host), "close");
    return { status, stdout, connections: accepted - 1 };
  });
}
