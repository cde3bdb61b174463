import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import path from "node:path";
import { describe, it } from "node:test";
import { LEASE } from "../../../controller/api/kinds.ts";
import { ApiClient } from "../../../controller/kube/api-client.ts";
import { connect } from "../../../controller/kube/cluster.ts";
import { listen } from "../../../importer/contract/upload-http.ts";
import { makeAuthority, makeIntermediateAuthority } from "../../support/servers/certificates.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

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
          return (await connection.access({ fresh })).headers["Authorization"];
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

  it("fails with a one-line message without a kubeconfig or in-cluster settings", async () => {
    await assert.rejects(connect({ kubeconfig: undefined, env: {} }), /^Error: no cluster is configured: [^\n]+$/);
  });
});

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
