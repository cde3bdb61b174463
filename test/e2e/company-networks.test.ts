/**
 * Private CAs, client certificates, and what stands between decant and a server: mirrors, proxies and token services.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { convert } from "../../importer/index.ts";
import { failureText } from "../../importer/contract/failure-text.ts";
import { buildImage, buildLayer, file } from "../support/builders/container-image.ts";
import { noise } from "../support/builders/noise.ts";
import { buildTar } from "../support/builders/tar.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { makeIntermediateAuthority } from "../support/servers/certificates.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { challenge, withStubRegistry } from "../support/servers/stub-registry.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const bytes = noise(1, 128 * 1024);
const IMAGE = buildImage([buildLayer([file("disk/disk.img", bytes)], "none")]);
const images = { "vm:1": IMAGE };
const redirect = (location: string, more = {}) => ({ status: 307, headers: { location, ...more } });

function imported(source: string, options = {}) {
  return withTemporaryFolder(async (folder) => {
    const result = await convert(source, `${folder}/raw`, { env: {}, strict: true, ...options });
    assert.ok(fs.readFileSync(result.target).equals(bytes));
    return result;
  });
}

function withAuthority(use) {
  return withTemporaryFolder((folder) => {
    const authority = makeIntermediateAuthority(folder);
    const saved = (name: string, text: string) => {
      fs.writeFileSync(path.join(folder, name), text);
      return path.join(folder, name);
    };
    const tls = authority.issue("IP:127.0.0.1", "DNS:localhost");
    return use({ authority, tls, saved, cacert: saved("issuer", authority.certificate) });
  });
}

describe("TLS", { skip: requireTools("openssl") }, () => {
  it("trusts an issuing CA or the server's own certificate, but not another of that CA", () =>
    withAuthority(({ authority, tls, saved, cacert }) =>
      withServer({ bytes, tls }, async ({ origin }) => {
        await imported(origin, { cacert });
        await imported(origin, { cacert: saved("own", tls.cert) });
        await assert.rejects(imported(origin, { cacert: saved("other", authority.issue("IP:127.0.0.1").cert) }), {
          code: "SOURCE_TLS",
        });
      }),
    ));

  it("shows a client certificate to the named host only", () =>
    withAuthority(({ authority, tls, saved, cacert }) => {
      const client = authority.issue("DNS:client");
      const [cert, key] = [saved("cert", client.cert), saved("key", client.key)];
      const fault = (_, { url, socket }) => {
        if (socket.getPeerCertificate().subjectaltname !== "DNS:client") return { status: 403 };
        return url === "/away" ? redirect(`https://localhost:${socket.localPort}/`) : undefined;
      };
      return withServer(
        { bytes, fault, tls: { ...tls, requestCert: true, rejectUnauthorized: false } },
        async ({ origin }) => {
          await imported(origin, { cacert, cert, key });
          await imported(origin, { insecure: true, cert: saved("both", client.key + client.cert) });
          await assert.rejects(imported(origin, { cacert }), /403/);
          await assert.rejects(imported(`${origin}/away`, { cacert, cert, key }), /localhost.*403/);
          for (const wrong of [{ cert }, { key }, { cert, key: saved("wrong", tls.key) }])
            await assert.rejects(imported(origin, wrong), { code: "USAGE" });
        },
      );
    }));

  it("shows no client certificate to another host's checksum list or overlay, or a token service that needs none", () =>
    withAuthority(({ authority, tls, saved, cacert }) => {
      const client = authority.issue("DNS:client");
      const options = { cacert, cert: saved("both", client.key + client.cert) };
      let [seen, needsCertificate] = [[], false];
      const fault = (name, _, { socket, headers }) => {
        const hasCertificate = "subject" in socket.getPeerCertificate();
        if (!name.startsWith("/v2/")) seen.push(hasCertificate);
        else if (!headers.authorization) return challenge(`Bearer realm="https://localhost:${socket.localPort}/token"`);
        if (name !== "/token" || (needsCertificate && !hasCertificate)) return undefined;
        return { status: undefined, bytes: Buffer.from('{"token":"t"}') };
      };
      const asking = { ...tls, requestCert: true, rejectUnauthorized: false };
      return withStubRegistry({ images, fault, tls: asking }, async ({ origin, host }) => {
        for (const other of [`${origin}/a`, origin.replace("127.0.0.1", "localhost")]) {
          for (const more of [{ checksumFile: other }, { overlays: [other] }])
            await assert.rejects(imported(origin, { ...options, ...more }), /404/);
        }
        assert.deepEqual(seen, [true, true, false, false]);
        for (needsCertificate of [false, true]) {
          seen = [];
          await imported(`docker://${host}/vm:1`, options);
          assert.deepEqual(seen, needsCertificate ? [false, true] : [false]);
        }
      });
    }));

  it("blames a proxy for its own certificate", () =>
    withAuthority(({ tls }) =>
      withServer({ bytes, tls }, ({ origin }) =>
        assert.rejects(
          imported("https://images.test/disk", { env: { https_proxy: origin } }),
          /handshake with the proxy 127/,
        ),
      ),
    ));

  it("suggests a client certificate for nginx's 400", () =>
    withAuthority(({ tls, cacert }) =>
      withServer({ bytes, tls, fault: () => ({ status: 400, headers: { server: "nginx/1.22.1" } }) }, ({ origin }) =>
        assert.rejects(imported(origin, { cacert }), { remedy: /options cert and key/ }),
      ),
    ));

  it("corrects an https URL for a plain proxy", () =>
    withServer({ bytes }, ({ origin }) =>
      assert.rejects(imported("https://images.test/disk", { env: { https_proxy: origin.replace("http", "https") } }), {
        remedy: /begin its URL with http:/,
      }),
    ));

  it("lets a registry redirect blobs to http, without credentials, but not manifests", () =>
    withAuthority(({ tls, cacert }) =>
      withStubRegistry({ images }, (storage) => {
        let moved = "/blobs/";
        const fault = (url) =>
          url.includes(moved) ? redirect(storage.origin + url, { "set-cookie": "sid=hunter2" }) : undefined;
        return withStubRegistry({ images, tls, fault }, async ({ host }) => {
          await imported(`docker://${host}/vm:1`, { cacert, headers: { Authorization: "hunter2" } });
          assert.ok(storage.requests.length > 0 && !JSON.stringify(storage.requests).includes("hunter2"));
          moved = "/manifests/";
          await assert.rejects(imported(`docker://${host}/vm:1`, { cacert }), { code: "SOURCE_TLS" });
        });
      }),
    ));
});

describe("a failing", () => {
  it("mirror is replaced by another, or else named, also by the worker", () =>
    withServer({ bytes, fault: (number) => (number === 3 ? undefined : { status: 404 }) }, (mirror) =>
      withServer({ bytes, fault: () => redirect(mirror.origin) }, async ({ origin }) => {
        await imported(origin);
        const site = { stage: "connect", source: "http", contentType: "", endpoint: origin } as const;
        await assert.rejects(imported(origin), (error) => failureText(error, site).includes(mirror.origin));
      }),
    ));

  it("token service is asked again, or else named", () => {
    const answers = [{ status: 503 }, { bytes: Buffer.from("<html>") }, { bytes: Buffer.from('{"token":"t"}') }];
    const fault = (url, _, { headers }) => {
      if (url === "/token") return { status: 200, ...(answers.shift() ?? { status: 404 }) };
      return headers.authorization === "Bearer t"
        ? undefined
        : challenge(`Bearer realm="http://${headers.host}/token"`);
    };
    return withStubRegistry({ images, fault }, async ({ host }) => {
      await imported(`docker://${host}/vm:1`);
      await assert.rejects(imported(`docker://${host}/vm:1`), /token service/);
    });
  });

  it("credential helper blocks only a private image", () =>
    withTemporaryFolder((folder) => {
      fs.writeFileSync(`${folder}/config.json`, '{"credsStore":"desktop"}');
      const env = { DOCKER_CONFIG: folder, PATH: folder };
      const fault = (url) => (url.includes("private") ? challenge("Basic") : undefined);
      return withStubRegistry({ images, fault }, async ({ host }) => {
        assert.equal((await imported(`docker://${host}/vm:1`, { env })).warnings[0].code, "CREDENTIALS_UNAVAILABLE");
        await assert.rejects(imported(`docker://${host}/private:1`, { env }), /docker-credential-desktop/);
      });
    }));

  /** podman and docker have the same expired login, and docker's helper fails in a way that is retried. */
  function withExpiredLogin(anonymous, use) {
    let sent = 0;
    const fault = (url, _, { headers }) => {
      if (url === "/token")
        return headers.authorization && ++sent
          ? { status: 401 }
          : { status: undefined, bytes: Buffer.from('{"token":"t"}') };
      return headers.authorization ? anonymous(url) : challenge(`Bearer realm="http://${headers.host}/token"`);
    };
    return withTemporaryFolder((folder) =>
      withStubRegistry({ images, fault }, async ({ host }) => {
        const auths = { [host]: { username: "me", password: "expired" } };
        fs.mkdirSync(`${folder}/containers`);
        fs.writeFileSync(`${folder}/containers/auth.json`, JSON.stringify({ auths }));
        fs.writeFileSync(`${folder}/config.json`, JSON.stringify({ auths, credHelpers: { [host]: "ring" } }));
        fs.writeFileSync(`${folder}/docker-credential-ring`, "#!/bin/sh\nexit 1\n", { mode: 0o755 });
        const run = (env) =>
          imported(`docker://${host}/vm:1`, { env: { PATH: folder, DOCKER_CONFIG: folder, ...env }, outageTimeout: 0 });
        await use(run, folder);
        assert.equal(sent, 1);
      }),
    );
  }

  it("refused login is sent once, whichever files have it", () =>
    withExpiredLogin(
      () => ({ status: 403 }),
      (run, folder) => assert.rejects(run({ XDG_RUNTIME_DIR: folder }), /rejected the credentials/),
    ));

  it("refused login is sent once while a helper is retried", () =>
    withExpiredLogin(
      () => ({ status: 403 }),
      (run) => assert.rejects(run(), /docker-credential-ring failed/),
    ));

  it("refused login is still reported if anonymous access then fails", () =>
    withExpiredLogin(
      () => ({ status: 400 }),
      async (run, folder) => {
        const { code, warnings } = await run({ XDG_RUNTIME_DIR: folder }).catch((error) => error);
        assert.equal(code, "SOURCE_UNAVAILABLE");
        assert.match(warnings[0].message, /rejected the credentials.*auth\.json; anonymous access was tried/);
      },
    ));
});

it("--verbose shows requests and decisions, and no secret", () => {
  const tar = Buffer.from(buildTar([file("disk.img", bytes)]));
  const faults = [
    { status: 503 },
    redirect("/hunter2/b;sid=hunter2?sig=hunter2", { "set-cookie": "a=hunter2" }),
    { cutAfter: 100_000, headers: { etag: '"0"' } },
  ];
  return withServer({ bytes: tar, etag: '"1"', fault: (number) => faults[number - 1] }, async ({ origin }) => {
    const { status, stdout, stderr } = await runDecant([
      "convert",
      "-v",
      "--json",
      `${origin.replace("//", "//me:hunter2@")}/a?token=hunter2`,
      "null:",
    ]);
    assert.deepEqual([status, JSON.parse(stdout).size], [0, bytes.length]);
    for (const line of [
      /#1 > GET http.*\/a$/m,
      /#1 < 503/,
      /retry 1/,
      /redirect to http.*\/…/,
      /Range: bytes=/,
      /restarting .*changed/,
      /"disk.img": it is the only file/,
      /zeros: skipped/,
    ])
      assert.match(stderr, line);
    assert.doesNotMatch(stderr, /hunter2|Basic/);
  });
});
