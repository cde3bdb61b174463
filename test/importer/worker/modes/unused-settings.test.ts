import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readConfig } from "../../../../importer/contract/config.ts";
import { unusedSettings } from "../../../../importer/worker/modes/unused-settings.ts";

function warningsOf(more, volume = "filesystem", resume = false) {
  const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: "https://host.test/", PREALLOCATION: "false", ...more };
  const config = readConfig(env);
  return unusedSettings({ env }, { ...config, volume, options: { ...config.options, resume } });
}

describe("unusedSettings", () => {
  for (const [name, value, reason, volume] of [
    ["IMPORTER_CHEKSUM", "hunter2", "no such setting"],
    ["importer_checksum", "hunter2", "no such setting"],
    ["INSECURE_TLS", "yes", "malformed"],
    ["FILESYSTEM_OVERHEAD", "6%", "malformed"],
    ["DECANT_STALL_SECONDS", "5m", "malformed"],
    ["IMPORTER_EXTRA_HEADER_0", "Bearer hunter2", "malformed"],
    ["IMPORTER_SECRET_KEY", "hunter2", "needs IMPORTER_ACCESS_KEY_ID"],
    ["IMPORTER_SESSION_TOKEN", "hunter2", "needs an S3 source"],
    ["IMPORTER_CERT_DIR", import.meta.dirname, "needs certificates"],
    ["IMPORTER_IMAGE_SIZE", "1Gi", "filesystem volume", "block"],
  ]) {
    it(`names ${name}, but not its value`, () => {
      const warnings = warningsOf({ [name]: value }, volume);
      assert.equal(warnings.length, 1);
      assert.match(warnings[0], new RegExp(`${name}.*${reason}`));
      assert.ok(!warnings[0].includes(value));
    });
  }

  it("accepts DECANT_STATE_DIR only for a block volume that resumes", () => {
    assert.deepEqual(warningsOf({ DECANT_STATE_DIR: "/state" }, "block", true), []);
    assert.match(warningsOf({ DECANT_STATE_DIR: "/state" }, "block")[0], /needs --resume and a block volume/);
  });

  it("is quiet about Services' variables, empty ones, and those in use", () => {
    const services = [
      "IMPORTER_PORT",
      "IMPORTER_SERVICE_HOST",
      "IMPORTER_SERVICE_PORT_HTTP",
      "DECANT_API_PORT_443_TCP_ADDR",
    ];
    const used = { IMPORTER_IMAGE_SIZE: "1Gi", IMPORTER_EXTRA_HEADER_0: "A: b", INSECURE_TLS: "false", IMPORTER_X: "" };
    assert.deepEqual(warningsOf({ ...Object.fromEntries(services.map((name) => [name, "1"])), ...used }), []);
  });
});
