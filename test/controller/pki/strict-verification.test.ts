/**
 * OpenSSL judges the certificates, as it does for Python.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import "reflect-metadata";
import { generate } from "selfsigned";
import { ApiClient } from "../../../controller/kube/api-client.ts";
import { encodeSecretData } from "../../../controller/pki/certificates.ts";
import { Keyring } from "../../../controller/pki/keyring.ts";
import { withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

const NAME = "decant.test";
const STRICT = "-x509_strict";

async function verifies(bundle, { cert }, ...flags) {
  return await withTemporaryFolder(async (folder) => {
    const file = path.join(folder, "ca.crt");
    fs.writeFileSync(file, bundle);
    return (
      spawnSync("openssl", ["verify", "-CAfile", file, "-verify_hostname", NAME, ...flags], { input: cert }).status ===
      0
    );
  });
}

/** With the library and options of 0.4.0. */
async function oldCertificate(value, extensions, ca?) {
  const notAfterDate = new Date(Date.now() + 1500 * 86_400_000);
  const made = await generate([{ name: "commonName", value }], {
    keyType: "ec",
    curve: "P-256",
    algorithm: "sha256",
    notAfterDate,
    extensions,
    ca,
  });
  return { key: made.private, cert: made.cert };
}

async function openKeyring(server) {
  const keyring = new Keyring({ client: new ApiClient(server.connect()), namespace: "decant", now: Date.now });
  await keyring.refresh();
  return keyring;
}

describe("strict verification", { skip: requireTools("openssl") }, () => {
  it("passes in a new installation", async () => {
    await withFakeCluster(async ({ server }) => {
      const keyring = await openKeyring(server);
      assert.ok(await verifies(keyring.keys.bundle, await keyring.servingCertificate(undefined, [NAME]), STRICT));
    });
  });

  it("passes after an upgrade, while old bundles and certificates stay good", async () => {
    const ca = await oldCertificate("decant-ca-1", [
      { name: "basicConstraints", cA: true, pathLenConstraint: 0, critical: true },
      { name: "keyUsage", keyCertSign: true, digitalSignature: true, critical: true },
    ]);
    const old = await oldCertificate("decant", [{ name: "subjectAltName", altNames: [{ type: 2, value: NAME }] }], ca);
    assert.ok(!(await verifies(ca.cert, old, STRICT)));
    await withFakeCluster(async ({ server }) => {
      const data = encodeSecretData({ "ca.key": ca.key, "ca.crt": ca.cert });
      server.create({ apiVersion: "v1", kind: "Secret", metadata: { namespace: "decant", name: "decant-ca" }, data });
      const keyring = await openKeyring(server);
      const { bundle } = keyring.keys;
      const renewed = await keyring.servingCertificate(old, [NAME]);
      assert.ok(await verifies(bundle, renewed, STRICT));
      assert.ok(await verifies(ca.cert, renewed));
      assert.ok(await verifies(bundle, old));
      assert.equal((await openKeyring(server)).keys.bundle, bundle);
    });
  });
});
