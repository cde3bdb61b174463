import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { define } from "../../../cmd/import.ts";
import { parseGoFlags } from "../../../cmd/options/go-flags.ts";
import { standaloneOptions } from "../../../cmd/options/standalone-options.ts";
import { readConfig } from "../../../importer/contract/config.ts";

const MD5 = "a".repeat(32);

function merge(args, env = {}) {
  const io = { env, stdout: { columns: 80 } };
  const { rest } = parseGoFlags(["-v", "3", "-standalone", ...args]).standalone;
  return standaloneOptions(define(io).parse(rest, { from: "user" }), io);
}

describe("standaloneOptions", () => {
  for (const [args, variable, same, other, expected] of [
    [["/a"], "IMPORTER_ENDPOINT", "file:///a", "/b", { endpoint: "/a" }],
    [["--size", "16Mi"], "IMPORTER_IMAGE_SIZE", "16MiB", "16M", { imageSize: 16_777_216 }],
    [
      ["--checksum", `md5:${MD5}`],
      "IMPORTER_CHECKSUM",
      MD5.toUpperCase(),
      "b".repeat(32),
      { options: { checksum: `md5:${MD5}` } },
    ],
    [["-f", "vpc"], "DECANT_FORMAT", "vhd", "raw", { options: { format: "vpc" } }],
    [["--insecure"], "INSECURE_TLS", "1", "false", { options: { insecure: true } }],
    [["--outage-timeout=0"], "DECANT_OUTAGE_SECONDS", "0.0", "1", { options: { outageTimeout: 0 } }],
    [["--stall-timeout=100"], "DECANT_STALL_SECONDS", "1e2", "5m", { options: { stallTimeout: 100 } }],
    [["--outage-timeout=1.2345"], "DECANT_OUTAGE_SECONDS", "1.2345", "1", { options: { outageTimeout: 1.2345 } }],
    [["--limit-rate=1Mi"], "DECANT_LIMIT_RATE", "1m/s", "2Mi", { options: { limitRate: 2 ** 20 } }],
    [["--source=s3"], "IMPORTER_SOURCE", "s3", "gcs", { source: "s3" }],
    [["--member=a"], "DECANT_MEMBER", "a", "b", { options: { member: "a" } }],
    [["--snapshot=a"], "IMPORTER_CURRENT_CHECKPOINT", "a", "b", { checkpoint: { current: "a" } }],
    [["--thumbprint=a"], "IMPORTER_THUMBPRINT", "a", "b", { options: { thumbprint: "a" } }],
    [["--architecture=a"], "IMPORTER_REGISTRY_IMAGE_ARCHITECTURE", "a", "b", { options: { architecture: "a" } }],
  ] as const) {
    it(`takes ${variable} in either way or in both, unless they differ`, () => {
      const env = { [variable]: `${same}\n` };
      for (const merged of [merge(args), merge([], env), merge(args, env)])
        assert.partialDeepStrictEqual(readConfig({ ...merged.env, PREALLOCATION: "0" }, [], merged.settings), expected);
      assert.throws(() => merge(args, { [variable]: other }), new RegExp(`${variable} have different values`));
    });
  }

  it("refuses lists that differ from their variables", () => {
    assert.throws(() => merge(["--cacert", "/a"], { IMPORTER_CERT_DIR: "/b" }), /different values/);
    assert.throws(() => merge(["--overlay", "/a"], { DECANT_OVERLAYS: "b" }), /different values/);
  });

  it("warns of a decimal size, as convert does", () => {
    assert.match(String(merge(["--size", "1G"]).warnings), /1G is decimal/);
  });

  it("passes on a size that only Kubernetes understands, and a malformed checksum", () => {
    const env = { IMPORTER_IMAGE_SIZE: "1181116006400m", IMPORTER_CHECKSUM: "sha256:0" };
    assert.partialDeepStrictEqual(merge([], env).env, env);
  });

  it("refuses an empty checksum, a relative size, and --force with --keep-existing", () => {
    for (const args of [
      ["--checksum", ""],
      ["--size", "+1Gi"],
      ["--force", "--keep-existing"],
    ])
      assert.throws(() => merge(args), { code: "USAGE" });
  });
});
