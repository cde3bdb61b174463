/**
 * tlsSecurityProfile in real handshakes with the upload proxy and the workers.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { TLS_PROFILE_FILE, tlsProfileOptions } from "../../importer/contract/tls-profile.ts";
import { startMetricsServer } from "../../importer/worker/metrics-server.ts";
import { withUploadCluster } from "../support/cluster/upload-cluster.ts";
import { until } from "../support/process/start-decant.ts";
import { TLS_12, shakesHands } from "../support/servers/tls-handshake.ts";
import { requireTools } from "../support/tools.ts";

const [CBC, GCM] = ["ECDHE-ECDSA-AES128-SHA", "ECDHE-ECDSA-AES128-GCM-SHA256"];
const CLIENTS = {
  cbc: { ...TLS_12, ciphers: CBC },
  gcm: { ...TLS_12, ciphers: GCM },
  x25519: { minVersion: "TLSv1.3", ecdhCurve: "X25519" },
  p384: { minVersion: "TLSv1.3", ecdhCurve: "secp384r1" },
} as const;
const custom = (fields) => ({ type: "Custom", custom: fields });

describe("a TLS profile", { skip: requireTools("openssl") }, () => {
  for (const [profile, expected] of [
    [undefined, "gcm x25519 p384"],
    [{ type: "Old" }, "cbc gcm x25519 p384"],
    [{ type: "Intermediate" }, "gcm x25519 p384"],
    [{ type: "Modern" }, "x25519 p384"],
    [custom({ ciphers: [CBC, "typo"] }), "cbc x25519 p384"],
    [custom({ ciphers: ["TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", "TLS_AES_128_GCM_SHA256", 1] }), "cbc x25519 p384"],
    [custom({ ciphers: ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"] }), "gcm x25519 p384"],
    [custom({ ciphers: [CBC], minTLSVersion: "VersionTLS13" }), "x25519 p384"],
    [
      custom({ ciphers: 1, groups: ["secp384r1", "secp256r1", "X25519MLKEM768", "SecP384r1MLKEM1024", "typo"] }),
      "p384",
    ],
  ] as const) {
    const tlsProfile = JSON.stringify(profile);
    it(`${tlsProfile} admits ${expected}`, async (t) => {
      const server = await startMetricsServer({
        port: 0,
        ownerUid: "1",
        tlsProfile,
        progress: () => ({ done: 0, total: 1 }),
      });
      t.after(async () => await server.close());
      const admitted = [];
      for (const [name, options] of Object.entries(CLIENTS))
        if (await shakesHands(server.port, options)) admitted.push(name);
      assert.equal(admitted.join(" "), expected);
    });
  }

  it("takes IANA's name of every cipher that has a certificate, as OpenSSL lists them", () => {
    const rows = execFileSync("openssl", ["ciphers", "-stdname", "DEFAULT:!PSK:!SRP"], { encoding: "utf8" });
    const names = [...rows.matchAll(/^(TLS_\w+_WITH_\w+) +- (\S+)/gm)];
    assert.ok(names.length >= 20);
    for (const [, iana, openSsl] of names)
      assert.equal(tlsProfileOptions(JSON.stringify(custom({ ciphers: [iana] }))).ciphers, openSsl);
  });

  it("applies to a running proxy, an upload worker and a clone's sender", async () => {
    await withUploadCluster(async (cluster) => {
      const { site, identity, proxyPort } = cluster;
      const env = { DECANT_TLS_PROFILE: '{"type":"Modern"}' };
      assert.ok(await shakesHands(proxyPort, TLS_12));
      fs.writeFileSync(path.join(identity.directory, TLS_PROFILE_FILE), env.DECANT_TLS_PROFILE);
      await until(() => cluster.proxy.log().includes("reloaded"));
      const workers = [await cluster.startWorker(env), await site.sender(site.directory(), "disk", { env })];
      for (const port of [proxyPort, ...workers.map((one) => one.port)])
        assert.deepEqual(
          [await shakesHands(port, { ...identity, ...TLS_12 }), await shakesHands(port, identity)],
          [false, true],
        );
    });
  });
});
