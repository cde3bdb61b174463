import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import net from "node:net";
import path from "node:path";
import { describe, it } from "node:test";
import { LEASE } from "../../../controller/api/kinds.ts";
import { ApiClient } from "../../../controller/kube/api-client.ts";
import { connect } from "../../../controller/kube/cluster.ts";
import { listen } from "../../../importer/contract/upload-http.ts";
import { makeAuthority, makeIntermediateAuthority } from "../../support/servers/certificates.ts";
import { withProxy } from "../../support/servers/http-proxy.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

const FORBIDDEN = "HTTP/1.1 403 Forbidden\r\n\r\n";

describe("connect", () => {
  it("reads server, namespace and token of the current context", async () => {
    await withKubeconfig({ token: "s3cret" }, async (file) => {
      const connection = await connect({ kubeconfig: file, env: {} });
      assert.equal(connection.server, "http://127.0.0.1:1");
      assert.equal(connection.namespace, "images");
      assert.equal((await connection.access()).headers["authorization"], "Bearer s3cret");
      connection.close();
    });
  });

  it("caches an exec plugin's token until a fresh one is requested", async () => {
    await withTemporaryFolder(async (folder) => {
      const callLog = path.join(folder, "asked");
      const plugin = path.join(folder, "plugin");
      const answer = `{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"t'$n'"}}`;
      fs.writeFileSync(plugin, `#!/bin/sh\necho x >> ${callLog}\nn=$(grep -c x ${callLog})\necho '${answer}'\n`, {
        mode: 0o700,
      });
      const exec = { apiVersion: "client.authentication.k8s.io/v1", command: plugin };
      await withKubeconfig({ exec }, async (file) => {
        const connection = await connect({ kubeconfig: file, env: {} });
        const token = async (fresh: boolean): Promise<string | undefined> => {
          return (await connection.access({ fresh })).headers["authorization"];
        };
        assert.deepEqual([await token(false), await token(false)], ["Bearer t1", "Bearer t1"]);
        assert.equal(await token(true), "Bearer t2");
        connection.close();
      });
    });
  });

  for (const [what, config, expected] of [
    ["is not a YAML map", "- a\n- b", /not a valid kubeconfig|missing/],
    ["names a missing context", `{"current-context": "other", "contexts": []}`, /current context/],
  ] as const) {
    it(`refuses a file that ${what}`, async () => {
      await withTemporaryFolder(async (folder) => {
        const file = path.join(folder, "config");
        fs.writeFileSync(file, config);
        await assert.rejects(connect({ kubeconfig: file, env: {} }), expected);
      });
    });
  }

  it("takes a named context instead of the current one", async () => {
    await withKubeconfig({ token: "t" }, async (kubeconfig) => {
      assert.equal((await connect({ kubeconfig, context: "y", env: {} })).namespace, "other");
      await assert.rejects(connect({ kubeconfig, context: "z", env: {} }), /the context z, its cluster or its user/);
    });
  });

  it("trusts a rotated CA without a restart", { skip: requireTools("openssl") }, async () => {
    await withTemporaryFolder(async (folder) => {
      const caFile = path.join(folder, "trusted.pem");
      fs.writeFileSync(caFile, makeAuthority(folder, "old").certificate);
      const rotated = makeAuthority(folder, "rotated");
      await withServer({ bytes: Buffer.from("{}"), tls: rotated.issue("IP:127.0.0.1") }, async ({ origin }) => {
        const use = async (kubeconfig: string): Promise<void> => {
          const connection = await connect({ kubeconfig, env: {} });
          const get = (): Promise<object> => new ApiClient(connection).get(LEASE, "lease", "images");
          await assert.rejects(get(), /certificate/);
          fs.writeFileSync(caFile, rotated.certificate);
          assert.deepEqual(await get(), {});
          connection.close();
        };
        await withKubeconfig({ token: "t" }, use, { server: origin, "certificate-authority": caFile });
      });
    });
  });

  it("keeps its connections when the CA's file is rewritten, and its running calls when the CA changes", async (t) => {
    const server = http.createServer();
    const port = await listen(server, 0);
    t.after(() => server.close().closeAllConnections());
    await withTemporaryFolder(async (folder) => {
      const caFile = path.join(folder, "trusted.pem");
      const replace = (text: string): void => {
        fs.writeFileSync(`${caFile}.new`, text);
        fs.renameSync(`${caFile}.new`, caFile);
      };
      replace("old");
      const use = async (kubeconfig: string): Promise<void> => {
        const connection = await connect({ kubeconfig, env: {} });
        const { agent } = await connection.access();
        const running = new ApiClient(connection).get(LEASE, "lease", "images");
        const [{ socket }, response] = await once(server, "request");
        replace("old");
        assert.equal((await connection.access()).agent, agent);
        replace("rotated");
        assert.notEqual((await connection.access()).agent, agent);
        response.end("{}");
        assert.deepEqual(await running, {});
        await once(socket, "end");
        connection.close();
      };
      await withKubeconfig({ token: "t" }, use, {
        server: `http://127.0.0.1:${port}`,
        "certificate-authority": caFile,
      });
    });
  });

  it("trusts a cluster CA that is an intermediate one", { skip: requireTools("openssl") }, async () => {
    await withTemporaryFolder(async (folder) => {
      const authority = makeIntermediateAuthority(folder);
      await withServer({ bytes: Buffer.from("{}"), tls: authority.issue("IP:127.0.0.1") }, async ({ origin }) => {
        const use = async (kubeconfig: string): Promise<void> => {
          const connection = await connect({ kubeconfig, env: {} });
          assert.deepEqual(await new ApiClient(connection).get(LEASE, "lease", "images"), {});
          connection.close();
        };
        await withKubeconfig({ token: "t" }, use, {
          server: origin,
          "certificate-authority-data": btoa(authority.certificate),
        });
      });
    });
  });

  it("runs a plug-in once for concurrent requests", async () => {
    await withPlugin(`echo x >> "$0.log"; echo '{"status":{"token":"t"}}'`, {}, async (connection, plugin) => {
      await Promise.all([connection.access(), connection.access(), connection.access()]);
      assert.equal(fs.readFileSync(`${plugin}.log`, "utf8"), "x\n");
    });
  });

  it("turns to the plug-in once the stored token was refused", async () => {
    await withPlugin(`echo '{"status":{"token":"new"}}'`, { token: "old" }, async (connection) => {
      const sent = async (fresh) => (await connection.access({ fresh })).headers["authorization"];
      assert.deepEqual(
        [await sent(false), await sent(true), await sent(false)],
        ["Bearer old", "Bearer new", "Bearer new"],
      );
    });
  });

  for (const [script, failure] of [
    ["echo s3cret", "printed no valid ExecCredential"],
    [`echo '{"token":"s3cret"}'`, "printed no valid ExecCredential"],
    ["echo s3cret; exit 3", "failed (exit 3)"],
    ["head -c 1048577 /dev/zero", "printed more than 1048576 bytes"],
  ]) {
    it(`names a plug-in, but does not quote it, after ${script}`, async () => {
      await withPlugin(script, {}, async (connection, plugin) => {
        await assert.rejects(connection.access(), { message: `the login plug-in ${plugin} ${failure}` });
      });
    });
  }

  it("ends a waiting plug-in when it is closed", { timeout: 20_000 }, async () => {
    await withPlugin("exec sleep 30", {}, async (connection) => {
      const access = connection.access();
      connection.close();
      await assert.rejects(access, /the login plug-in/);
    });
  });

  it("shows the install hint of a missing plug-in", async () => {
    await withKubeconfig({ exec: { command: "no-such-plugin", installHint: "Ask\nIT" } }, async (kubeconfig) => {
      const connection = await connect({ kubeconfig, env: {} });
      await assert.rejects(connection.access(), { message: "the login plug-in no-such-plugin was not found: Ask IT" });
    });
  });

  it("warns of groups without a user", async () => {
    await withKubeconfig({ token: "t", "as-groups": ["a"] }, async (kubeconfig) => {
      const { warnings } = await connect({ kubeconfig, env: {} });
      assert.match(warnings.join("\n"), /as-groups.* ignored/);
    });
  });

  for (const text of ["token: s3cret\n  bad: [", "token: *s3cret", "token: !s3cret x"]) {
    it(`names the file and line, but not the token, for ${JSON.stringify(text)}`, async () => {
      await withTemporaryFolder(async (folder) => {
        const kubeconfig = path.join(folder, "config");
        fs.writeFileSync(kubeconfig, text);
        const message = new RegExp(`^${kubeconfig} is not valid YAML at line [12], column \\d+$`);
        await assert.rejects(connect({ kubeconfig, env: {} }), { message });
      });
    });
  }

  it("sends an OIDC provider's token, refuses an expired one, and does not quote a damaged one", async () => {
    const access = (payload, use, other = {}) => {
      const token = `e30.${Buffer.from(payload).toString("base64url")}.x`;
      return withKubeconfig(
        { "auth-provider": { name: "oidc", config: { "id-token": token } }, ...other },
        async (kubeconfig) => {
          await use((await connect({ kubeconfig, env: {} })).access(), token);
        },
      );
    };
    await access('{"exp":99999999999}', async (got, token) =>
      assert.equal((await got).headers.authorization, `Bearer ${token}`),
    );
    await access('{"exp":1}', (got) => assert.rejects(got, /id-token has expired; run kubectl once/));
    await access('{"exp":1}', async (got) => assert.equal((await got).headers.authorization, "Bearer t"), {
      token: "t",
    });
    await access("s3cret", (got) =>
      assert.rejects(got, { message: "the kubeconfig's id-token is not a JSON web token" }),
    );
  });

  it("prefers a token or password to an OIDC provider, and tells a missing id-token from a malformed one", async () => {
    const valid = `e30.${Buffer.from('{"exp":99999999999}').toString("base64url")}.x`;
    for (const [config, other, expected] of [
      [{ "id-token": valid }, { token: "t" }, /^Bearer t$/],
      [{ "id-token": "e30.s3cret.x" }, { token: "t" }, /^Bearer t$/],
      [{ "id-token": valid }, { username: "u", password: "p" }, /^Basic dTpw$/],
      [{ "refresh-token": "r" }, {}, /id-token is missing; run kubectl once/],
      [undefined, {}, /id-token is missing; run kubectl once/],
      [{ "id-token": "s3cret" }, {}, /^the kubeconfig's id-token is not a JSON web token$/],
      [{ "id-token": "e30.bnVsbA.x" }, {}, /^the kubeconfig's id-token is not a JSON web token$/],
    ] as const)
      await withKubeconfig(
        { "auth-provider": { name: "oidc", ...(config && { config }) }, ...other },
        async (kubeconfig) => {
          const access = (await connect({ kubeconfig, env: {} })).access();
          assert.match(
            await access.then(
              ({ headers }) => headers.authorization,
              ({ message }) => message,
            ),
            expected,
          );
        },
      );
  });

  it("reads the JavaScript client's own keys for a token file, unless there is a token", async () => {
    await withTemporaryFolder(async (folder) => {
      const tokenFile = path.join(folder, "token");
      fs.writeFileSync(tokenFile, "t\n");
      for (const user of [{ "token-file": tokenFile }, { "auth-provider": { name: "a", config: { tokenFile } } }]) {
        await withKubeconfig(user, async (kubeconfig) => {
          assert.equal((await (await connect({ kubeconfig, env: {} })).access()).headers.authorization, "Bearer t");
        });
        await withKubeconfig({ ...user, token: "own" }, async (kubeconfig) => {
          assert.equal((await (await connect({ kubeconfig, env: {} })).access()).headers.authorization, "Bearer own");
        });
      }
    });
  });

  it("ignores the proxy variables in a pod", async (t) => {
    const { readFileSync, statSync } = fs;
    const isOfPod = (file) => String(file).startsWith("/var/run/secrets/");
    t.mock.method(fs, "statSync", (file, ...rest) => statSync(isOfPod(file) ? import.meta.filename : file, ...rest));
    t.mock.method(fs, "readFileSync", (file, encoding) =>
      isOfPod(file) ? (encoding ? "t" : Buffer.from("t")) : readFileSync(file, encoding),
    );
    await withProxy({ connectAnswer: FORBIDDEN }, async ({ host, requests }) => {
      const env = { KUBERNETES_SERVICE_HOST: "api.test", KUBERNETES_SERVICE_PORT: "443", https_proxy: host };
      const client = new ApiClient(await connect({ kubeconfig: undefined, env }));
      await assert.rejects(client.get(LEASE, "lease", "images"), { code: "ENOTFOUND" });
      assert.deepEqual(requests, []);
    });
  });

  it("names the proxy and no_proxy, but not the password, after a refused tunnel", async () => {
    await withProxy({ connectAnswer: FORBIDDEN }, async ({ host }) => {
      await withRemoteServer({ https_proxy: `me:s3cret@${host}` }, async (get) => {
        const note = `(through the proxy ${host}; to bypass it, add api.test to no_proxy)`;
        await assert.rejects(get(), { message: `cannot open a tunnel: the proxy returned 403 ${note}` });
      });
    });
  });

  it("ends a request that waits for a tunnel when it is aborted, and after 15 s", { timeout: 10_000 }, async (t) => {
    const proxy = net.createServer((socket) => socket.on("error", () => undefined).resume());
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    t.after(() => proxy.close());
    await withRemoteServer({ https_proxy: `127.0.0.1:${proxy.address().port}` }, async (get) => {
      t.mock.timers.enable({ apis: ["setTimeout"] });
      const stop = new AbortController();
      const [aborted, waiting] = [get(stop.signal), get()];
      await once(proxy, "connection");
      stop.abort();
      await assert.rejects(aborted, /aborted \(through the proxy/);
      t.mock.timers.tick(15_000);
      await assert.rejects(waiting, /no answer within 15000 ms \(through the proxy/);
    });
  });

  it("connects directly, with a warning, if the proxy is a SOCKS one", async () => {
    await withRemoteServer({ https_proxy: "socks5://127.0.0.1:1" }, async (get, { warnings }) => {
      await assert.rejects(get(), { code: "ENOTFOUND" });
      assert.match(warnings.join(), /^connecting to api.test without a proxy: unsupported proxy scheme socks5/);
    });
  });

  it("fails with a one-line message without a kubeconfig or in-cluster settings", async () => {
    await assert.rejects(connect({ kubeconfig: undefined, env: {} }), /^Error: no cluster is configured: [^\n]+$/);
  });
});

async function withPlugin(script, user, use) {
  await withTemporaryFolder(async (folder) => {
    const command = path.join(folder, "plugin");
    fs.writeFileSync(command, `#!/bin/sh\n${script}\n`, { mode: 0o700 });
    await withKubeconfig({ ...user, exec: { command } }, async (kubeconfig) => {
      await use(await connect({ kubeconfig, env: {} }), command);
    });
  });
}

async function withRemoteServer(env, use) {
  const run = async (kubeconfig) => {
    const connection = await connect({ kubeconfig, env });
    const get = (signal) => new ApiClient(connection).get(LEASE, "lease", "images", signal);
    await use(get, connection).finally(() => connection.close());
  };
  await withKubeconfig({ token: "t" }, run, { server: "https://api.test" });
}

async function withKubeconfig(
  user: object,
  use: (file: string) => Promise<void>,
  cluster: object = { server: "http://127.0.0.1:1/" },
): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const file = path.join(folder, "config");
    const config = {
      clusters: [{ name: "c", cluster }],
      users: [{ name: "u", user }],
      contexts: [
        { name: "x", context: { cluster: "c", user: "u", namespace: "images" } },
        { name: "y", context: { cluster: "c", user: "u", namespace: "other" } },
      ],
      "current-context": "x",
    };
    fs.writeFileSync(file, JSON.stringify(config));
    await use(file);
  });
}
