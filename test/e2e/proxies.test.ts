/**
 * decant convert through squid, with HTTP and HTTPS origins. Only squid can resolve the servers' name.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import path from "node:path";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import * as convert from "../../cmd/convert.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { runCommand, type CommandResult } from "../support/process/command-io.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { until } from "../support/process/start-decant.ts";
import { makeAuthority, type Authority } from "../support/servers/certificates.ts";
import { withServer, type MisbehavingServer } from "../support/servers/misbehaving-server.ts";
import { withSquid, type Squid, type SquidSettings } from "../support/servers/squid.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const NAME = "images.test";
const BYTES = sampleBytes("raw/patterned.raw");
const CHECKSUM = `sha256:${createHash("sha256").update(BYTES).digest("hex")}`;
const AUTH = { user: "me", password: "pass:hunter2" };

interface ProxySetup {
  readonly squid: Squid;
  /** An HTTP server, and an HTTPS server with a certificate for NAME and 0.0.0.0. */
  readonly servers: readonly MisbehavingServer[];
  /** Converts from the server, addressed as `host`. */
  readonly convertFrom: (
    server: MisbehavingServer,
    env: Readonly<Record<string, string>>,
    host?: string,
  ) => Promise<CommandResult>;
  /** Squid's access log, without the readiness probe. */
  readonly accessLog: () => string[];
}

async function withProxySetup(
  settings: (authority: Authority) => Omit<SquidSettings, "hosts">,
  use: (stage: ProxySetup) => Promise<void>,
): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const authority = makeAuthority(folder);
    const file = path.join(folder, "ca.pem");
    const tls = authority.issue(`DNS:${NAME}`, "IP:0.0.0.0");
    await withSquid({ hosts: [NAME], ...settings(authority) }, async (squid) => {
      await withServer({ bytes: BYTES }, async (plain) => {
        await withServer({ bytes: BYTES, tls }, async (secure) => {
          await use({
            squid,
            servers: [plain, secure],
            accessLog: () => squid.log().filter((line) => !line.includes("transaction-end-before-headers")),
            convertFrom: ({ origin }, env, host = NAME) => {
              const url = `${origin.replace("127.0.0.1", host)}/disk?sig=hunter3`;
              const options = ["--checksum", CHECKSUM, "--threads", "1", "--cacert", file];
              return runCommand(convert, [...options, url, "null:"], { env });
            },
          });
        });
      });
    });
  });
}

/** In the variables of both kinds of URL. */
function proxyEnv(proxy: string): Record<string, string> {
  return { http_proxy: proxy, HTTPS_PROXY: proxy };
}

function assertConverted({ status, stderr }: CommandResult): void {
  assert.equal(status, 0, stderr);
}

function assertRefused({ status, stdout, stderr }: CommandResult, words: RegExp): void {
  assert.equal(status, 5);
  assert.match(stderr, words);
  assert.doesNotMatch(stdout + stderr, /hunter/);
}

describe("decant convert through squid", { skip: requireTools("squid", "openssl"), concurrency: true }, () => {
  it("forwards HTTP and tunnels HTTPS, with decant's User-Agent", async () => {
    await withProxySetup(
      () => ({}),
      async ({ squid, servers, convertFrom, accessLog }) => {
        for (const server of servers) {
          assertConverted(await convertFrom(server, proxyEnv(squid.host)));
          assert.equal(server.requests[0]?.headers["user-agent"], "decant");
        }
        const [plain, secure] = servers.map(({ origin }) => origin.replace("127.0.0.1", NAME));
        const lines = [`GET ${plain}/disk? 200 - decant`, `CONNECT ${secure?.slice("https://".length)} 200 - decant`];
        await until(() => lines.every((line) => accessLog().includes(line)));
      },
    );
  });

  it("bypasses the proxy for hosts that match no_proxy", async () => {
    await withProxySetup(
      () => ({}),
      async ({ squid, servers, convertFrom, accessLog }) => {
        for (const server of servers) {
          for (const list of ["*", "example.com, 0.0.0.0", `0.0.0.0:${new URL(server.origin).port}`]) {
            assertConverted(await convertFrom(server, { ...proxyEnv(squid.host), no_proxy: list }, "0.0.0.0"));
          }
        }
        assert.deepEqual(accessLog(), []);
      },
    );
  });

  it("authenticates with the credentials in the proxy URL, and reports a 407 with a remedy", async () => {
    await withProxySetup(
      () => ({ auth: AUTH }),
      async ({ squid, servers, convertFrom, accessLog }) => {
        const words =
          /returned 407 Proxy Authentication Required\. Give the right user name and password in the proxy URL\. \[SOURCE_DENIED\]\n$/;
        for (const server of servers) {
          assertRefused(await convertFrom(server, proxyEnv(`http://${squid.host}`)), words);
          assertRefused(await convertFrom(server, proxyEnv(`http://me:hunter9@${squid.host}`)), words);
          assert.equal(server.requests.length, 0);
          assertConverted(await convertFrom(server, proxyEnv(`http://me:pass%3Ahunter2@${squid.host}`)));
          assert.equal(server.requests[0]?.headers["proxy-authorization"], undefined);
        }
        await until(() => accessLog().filter((line) => line.endsWith(" 200 me decant")).length === servers.length);
      },
    );
  });

  it("sends a request although each TLS peer answers before the request has its socket", async () => {
    // In a process of its own, so that the servers run while it sleeps.
    const script = `
      const tls = require("node:tls"), { connect } = tls, [url, proxy] = process.argv.slice(1);
      const sleep = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
      tls.connect = (...args) => {
        const socket = connect(...args);
        if (socket.connecting) socket.once("connect", sleep);
        else sleep();
        return socket;
      };
      const { Agents } = require("./importer/network/agents.ts");
      const agents = new Agents({ trust: { folders: [], insecure: true }, proxies: { http: proxy, https: proxy, except: "" }, userAgent: "test" });
      require(url.split(":")[0]).get(url, { agent: agents.for(new URL(url)) }, (response) => {
        console.log(response.statusCode);
        process.exit();
      });`;
    for (const scheme of ["http", "https"]) {
      await withProxySetup(
        (authority) => (scheme === "https" ? { tls: authority.issue("IP:127.0.0.1") } : {}),
        async ({ squid, servers }) => {
          for (const { origin } of servers) {
            const args = ["-e", script, `${origin.replace("127.0.0.1", NAME)}/disk`, `${scheme}://${squid.host}`];
            assert.equal((await promisify(execFile)(process.execPath, args, { cwd: ROOT })).stdout, "200\n");
          }
        },
      );
    }
  });

  it("connects to an HTTPS proxy, and verifies its certificate", async () => {
    await withProxySetup(
      (authority) => ({ tls: authority.issue("IP:127.0.0.1"), auth: AUTH }),
      async ({ squid, servers, convertFrom }) => {
        for (const server of servers) {
          assertConverted(await convertFrom(server, proxyEnv(`https://me:pass%3Ahunter2@${squid.host}`)));
        }
      },
    );
    await withProxySetup(
      (authority) => ({ tls: authority.issue("DNS:proxy.example") }),
      async ({ squid, servers, convertFrom }) => {
        for (const server of servers) {
          assertRefused(
            await convertFrom(server, proxyEnv(`https://${squid.host}`)),
            /DNS:proxy\.example.*\[SOURCE_TLS\]\n$/s,
          );
          assert.equal(server.connections(), 0);
        }
      },
    );
  });
});
