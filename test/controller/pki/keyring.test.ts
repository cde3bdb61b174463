import assert from "node:assert/strict";
import { X509Certificate, generateKeyPairSync } from "node:crypto";
import { describe, it } from "node:test";
import { ANNOTATIONS, LABELS } from "../../../controller/api/names.ts";
import { ApiClient } from "../../../controller/kube/api-client.ts";
import { expiryOf } from "../../../controller/pki/certificates.ts";
import { signGrant, verifyGrant } from "../../../controller/pki/clone-grants.ts";
import { Keyring } from "../../../controller/pki/keyring.ts";
import { signToken, signUploadToken } from "../../../controller/pki/tokens.ts";
import { isWrite, shownCall, withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { NAME, NAMESPACE, dataVolume } from "../../support/cluster/objects.ts";

const DAY_MS = 24 * 60 * 60 * 1000;
const certificatesIn = (bundle) =>
  bundle.match(/-----BEGIN[^]*?END CERTIFICATE-----/g).map((pem) => new X509Certificate(pem));
const trusts = (bundle, cert) => certificatesIn(bundle).some((ca) => new X509Certificate(cert).verify(ca.publicKey));

async function withKeyring(use) {
  await withFakeCluster(async ({ server }) => {
    const clock = { now: Date.now() };
    const open = () =>
      new Keyring({ client: new ApiClient(server.connect()), namespace: "decant", now: () => clock.now });
    await use({ open, clock, server });
  });
}

describe("Keyring", () => {
  it("is shared by replicas, and is not rewritten while it is valid", async () => {
    await withKeyring(async ({ open, server }) => {
      const [first, second] = [open(), open()];
      for (const keyring of [first, second, first]) await keyring.refresh();
      assert.equal(first.keys.bundle, second.keys.bundle);
      assert.deepEqual(server.calls.filter(isWrite).map(shownCall), ["create Secret decant-ca"]);
    });
  });

  it("rotates the CA for twelve years without a gap in trust, and keeps the token key", async () => {
    await withKeyring(async ({ open, clock }) => {
      const keyring = open();
      await keyring.refresh();
      const { verifyingKey } = keyring.keys;
      const history = [];
      for (let serving; history.length < 12 * 6; clock.now += 59 * DAY_MS) {
        await keyring.refresh();
        serving = await keyring.servingCertificate(serving, ["decant.test"]);
        const { bundle, ca } = keyring.keys;
        history.push({ bundle, ca: ca.cert, cert: serving.cert });
        assert.ok(expiryOf(serving.cert) > clock.now + 29 * DAY_MS);
        const longAgo = history.at(-6) ?? history[0];
        assert.ok(
          trusts(longAgo.bundle, serving.cert) && trusts(bundle, longAgo.cert),
          `after ${history.length} steps`,
        );
        assert.ok(certificatesIn(bundle).length <= 2);
      }
      assert.ok(new Set(history.map(({ ca }) => ca)).size >= 3);
      assert.ok(keyring.keys.verifyingKey.equals(verifyingKey));
    });
  });

  it("recovers after everything has expired", async () => {
    await withKeyring(async ({ open, clock }) => {
      await open().refresh();
      clock.now += 4000 * DAY_MS;
      const keyring = open();
      await keyring.refresh();
      assert.deepEqual(
        certificatesIn(keyring.keys.bundle).map(({ validToDate }) => validToDate.getTime() > clock.now),
        [true],
      );
    });
  });
});

describe("a clone grant", () => {
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const grant = { namespace: "golden" };
  const created = new Date(dataVolume().metadata.creationTimestamp);
  const target = { namespace: NAMESPACE, name: NAME };
  const throughDataSource = { sourceRef: { kind: "DataSource", namespace: "golden", name: "os" } };
  const verify = async (token, metadata = {}, from: object = throughDataSource) => {
    const annotations = { [ANNOTATIONS.cloneGrant]: token };
    const object = { ...dataVolume({ annotations, metadata }), spec: from };
    return (await verifyGrant(object, publicKey, new Date("2036-01-01")))?.grant;
  };

  it("is valid only for a source that the spec can lead to", async () => {
    const base = { namespace: "golden", name: "base" };
    const forBase = { ...grant, source: { kind: "pvc", ...base } } as const;
    for (const [signed, from, isValid] of [
      [forBase, { source: { pvc: base } }, true],
      [forBase, throughDataSource, true],
      [forBase, { source: { pvc: { ...base, name: "other" } } }, false],
      [forBase, { source: { pvc: { ...base, namespace: NAMESPACE } } }, false],
      [forBase, { source: { snapshot: base } }, false],
      [forBase, { source: { blank: {} } }, false],
      [grant, { source: { pvc: base } }, false],
      [grant, { sourceRef: { kind: "DataSource", name: "own" } }, false],
    ] as const) {
      const token = await signGrant(signed, target, privateKey, created);
      assert.deepEqual(await verify(token, {}, from), isValid ? signed : undefined, JSON.stringify([signed, from]));
    }
  });

  it("of an earlier release needs the service account if a powerful account may have lent its permission", async () => {
    const source = { kind: "pvc", namespace: "golden", name: "base" };
    const direct = { source: { pvc: source } };
    const alias = { sourceRef: { kind: "DataSource", name: "own" } };
    const account = (name) => `system:serviceaccount:${name}`;
    for (const [username, signedOn, spec, isLabelled, isLimited] of [
      [undefined, "create", alias, false, false],
      [undefined, "create", direct, true, true],
      [undefined, "update", direct, false, false],
      [undefined, "update", throughDataSource, false, false],
      [undefined, "update", alias, false, true],
      ["alice", "update", alias, true, false],
      [account(`${NAMESPACE}:deployer`), "update", alias, true, false],
      [account("gitops:deployer"), "create", alias, true, false],
      [account("gitops:deployer"), "update", throughDataSource, false, false],
      [account("backup:restorer"), "update", direct, true, true],
      [account("velero:velero"), "update", direct, false, true],
      [account("decant:decant-controller"), "update", direct, false, true],
    ] as const) {
      const payload = {
        grant: { ...grant, source, user: username && { username } },
        target: { ...target, uid: signedOn === "update" ? "dv-uid" : undefined },
        iat: created.getTime() / 1000,
      };
      const annotations = { [ANNOTATIONS.cloneGrant]: await signToken("clone", payload, privateKey) };
      const labels = isLabelled ? { [LABELS.restoreName]: "any" } : {};
      const object = { ...dataVolume({ annotations, metadata: { labels } }), spec };
      const state = await verifyGrant(object, publicKey, created);
      assert.deepEqual(
        [state.used, state.grant.user?.username],
        isLimited ? ["none", undefined] : [undefined, username],
        JSON.stringify([username, signedOn, spec, isLabelled]),
      );
    }
  });

  it("does not expire, and is valid only for its own DataVolume", async () => {
    const token = await signGrant(grant, target, privateKey, created);
    assert.deepEqual(await verify(token), grant);
    for (const other of [{ name: "other" }, { namespace: "other" }, { creationTimestamp: "2026-09-01T11:06:00Z" }]) {
      assert.equal(await verify(token, other), undefined);
    }
    const renewed = await signGrant(grant, { ...target, uid: "dv-uid" }, privateKey, new Date());
    assert.deepEqual([await verify(renewed), await verify(renewed, { uid: "other" })], [grant, undefined]);
  });

  it("cannot be forged, or replaced by an upload token", async () => {
    const otherKey = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
    const upload = await signUploadToken({ ...target, uid: "dv-uid" }, privateKey, new Date("2036-01-01"));
    for (const token of [await signGrant(grant, target, otherKey, created), upload, "", "a.b.c"])
      assert.equal(await verify(token), undefined);
  });
});
