import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { describe, it } from "node:test";
import { readSourceConfig } from "../../../../importer/worker/source/source-secret.ts";

const pullSecret = (host) => JSON.stringify({ auths: { [host]: { username: "me", password: "hunter2" } } });

function read(source, keys, warn = assert.fail) {
  using folder = fs.mkdtempDisposableSync(path.join(os.tmpdir(), "decant-secret-"));
  for (const [key, value] of Object.entries(keys)) fs.writeFileSync(path.join(folder.path, key), value);
  const env = {
    PREALLOCATION: "false",
    IMPORTER_SOURCE: source,
    IMPORTER_ENDPOINT: "docker://example.org/os",
    DECANT_SECRET_DIR: folder.path,
  };
  const config = readSourceConfig({ env, log: { warn }, paths: { extraHeaders: path.join(folder.path, "none") } });
  return [config.accessKey, config.secretKey, config.sessionToken].filter(Boolean);
}

describe("the Secret of secretRef", () => {
  for (const [source, keys] of [
    ["http", { accessKeyId: "me", secretKey: "hunter2\n" }],
    ["http", { username: "me", password: "hunter2" }],
    ["registry", { ".dockerconfigjson": pullSecret("example.org") }],
    ["s3", { accessKeyId: "me", secretKey: "hunter2", sessionToken: "token" }],
    ["s3", { AWS_ACCESS_KEY_ID: "me", AWS_SECRET_ACCESS_KEY: "hunter2", AWS_SESSION_TOKEN: "token" }],
  ] as const) {
    it(`may have ${Object.keys(keys).join(", ")} for ${source}`, () => {
      assert.deepEqual(
        read(source, keys),
        Object.values(keys).map((value) => value.trim()),
      );
    });
  }

  it("fails with the expected keys if it has no complete pair", () => {
    const remedy = "Give it accessKeyId and secretKey, or username and password.";
    for (const keys of [
      {},
      { accessKeyId: "me", password: "x" },
      { username: "me", password: "\n" },
      { ".dockerconfigjson": pullSecret("example.org") },
    ])
      assert.throws(() => read("http", keys), { code: "SOURCE_DENIED", remedy });
  });

  it("fails if it is a pull secret without a login for the registry", () => {
    for (const text of [pullSecret("example.com"), "hunter2"])
      assert.throws(() => read("registry", { ".dockerconfigjson": text }), /has no login for example\.org$/);
  });

  it("may have CDI's keys empty, with a warning", (context) => {
    const warn = context.mock.fn();
    assert.deepEqual([read("http", { accessKeyId: "", secretKey: "" }, warn), warn.mock.callCount()], [[], 1]);
  });
});
