import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";
import { readDocument } from "../../../importer/http/document.ts";
import { HttpClient } from "../../../importer/http/http-client.ts";
import { defaultHttpOptions } from "../../../importer/http/http-options.ts";
import { SourceLocation } from "../../../importer/http/request/source-location.ts";
import { proxySettings } from "../../../importer/network/proxies.ts";
import { parseThumbprint, requireThumbprint } from "../../../importer/network/thumbprint.ts";
import { makeAuthority } from "../../support/servers/certificates.ts";
import { withProxy } from "../../support/servers/http-proxy.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

describe("parseThumbprint", () => {
  it("rejects other lengths and characters", () => {
    for (const text of ["", "AB:CD", "ab".repeat(16), "xy".repeat(20)]) assert.equal(parseThumbprint(text), undefined);
  });
});

describe("HttpClient with thumbprints", { skip: requireTools("openssl") }, () => {
  it("sends no byte to a server with another certificate, by either transport, directly or through a proxy", async () => {
    await withTemporaryFolder(async (folder) => {
      const keys = makeAuthority(folder).issue("DNS:other.test");
      const right = requireThumbprint(new X509Certificate(keys.cert).fingerprint);
      let requests = 0;
      await using server = https.createServer(keys, (_, response) =>
        response.setHeader("Connection", "close").end(String(++requests)),
      );
      await once(server.listen(0, "127.0.0.1"), "listening");
      const { port } = server.address() as AddressInfo;
      await withProxy({ leadsTo: port }, async (proxy) => {
        for (const [host, env] of [
          [`127.0.0.1:${port}`, {}],
          ["esxi.test", { https_proxy: `http://${proxy.host}` }],
        ] as const) {
          for (const isBulk of [false, true]) {
            const getTwice = async (thumbprint: string): Promise<void> => {
              const client = new HttpClient({
                ...defaultHttpOptions,
                proxies: proxySettings(env),
                thumbprints: [thumbprint],
              });
              const get = (): Promise<unknown> =>
                readDocument(client, SourceLocation.parse(`https://${host}/`), { statuses: [200], isBulk }, 100);
              // The second connection could resume the TLS session.
              await get()
                .then(get)
                .finally(() => client.close());
            };
            await assert.rejects(getTwice("ab".repeat(20)), { code: "SOURCE_TLS" });
            await getTwice(right);
          }
        }
      });
      assert.equal(requests, 8);
    });
  });
});
