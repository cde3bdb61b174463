import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { httpOptionsOf } from "../../../../importer/api/connection.ts";
import { readConfig, type Environment } from "../../../../importer/contract/config.ts";
import { UsageError } from "../../../../importer/errors.ts";
import type { HttpOptions } from "../../../../importer/http/http-options.ts";
import { outagePolicy } from "../../../../importer/http/timing/outage.ts";
import { connectionOf, withConnection } from "../../../../importer/worker/source/connection.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";

function connection(env: Environment, secretHeaders: readonly string[] = []): HttpOptions {
  const config = readConfig({ PREALLOCATION: "false", IMPORTER_PROXY_CERT_DIR: "/nowhere", ...env }, secretHeaders);
  return withConnection(httpOptionsOf(config.options, {}), connectionOf(config));
}

describe("connectionOf", () => {
  it("defaults to no proxy, no credentials and CDI's User-Agent", () => {
    assert.deepEqual(connection({}), {
      trust: { files: [], folders: [], insecure: false },
      clientCertificate: undefined,
      rateLimit: undefined,
      proxies: { http: undefined, https: undefined, except: "" },
      userAgent: "cdi-golang-importer",
      auth: undefined,
      headers: [],
      maxConnections: undefined,
      stallMs: 60_000,
      outage: outagePolicy(),
      allowsDowngrade: false,
    });
  });

  it("takes credentials, headers, proxies and timeouts from the environment", () => {
    const env = {
      IMPORTER_ACCESS_KEY_ID: "user",
      IMPORTER_SECRET_KEY: "word",
      IMPORTER_EXTRA_HEADER_0: "A: 1",
      http_proxy: "http://one",
      https_proxy: "http://two",
      no_proxy: "host",
      INSECURE_TLS: "true",
      IMPORTER_CHECKSUM: "md5:00",
      DECANT_STALL_SECONDS: "5",
      DECANT_CONNECTIONS: "3",
    };
    assert.deepEqual(connection(env, ["B: 2"]), {
      trust: { files: [], folders: [], insecure: true },
      clientCertificate: undefined,
      rateLimit: undefined,
      proxies: { http: "http://one", https: "http://two", except: "host" },
      userAgent: "cdi-golang-importer",
      auth: { kind: "basic", user: "user", password: "word" },
      headers: [
        ["A", "1"],
        ["B", "2"],
      ],
      maxConnections: 3,
      stallMs: 5000,
      outage: outagePolicy(),
      allowsDowngrade: true,
    });
  });

  it("sends no credentials if the user or the password is missing", () => {
    assert.equal(connection({ IMPORTER_ACCESS_KEY_ID: "user" }).auth, undefined);
    assert.equal(connection({ IMPORTER_SECRET_KEY: "word" }).auth, undefined);
  });

  it("trusts the certificate directories that exist, and requires IMPORTER_CERT_DIR to exist", async () => {
    await withTemporaryFolder(async (folder) => {
      const [proxy, own] = [path.join(folder, "proxy"), path.join(folder, "own")];
      const env = { IMPORTER_PROXY_CERT_DIR: proxy, IMPORTER_CERT_DIR: own };
      assert.throws(
        () => connection(env),
        (error) => error instanceof UsageError && error.message.includes(own),
      );
      assert.deepEqual(connection({ ...env, INSECURE_TLS: "1" }).trust.insecure, true);
      mkdirSync(own);
      assert.deepEqual(connection(env).trust.folders, [own]);
      mkdirSync(proxy);
      assert.deepEqual(connection(env).trust.folders, [proxy, own]);
    });
  });
});
