/**
 * The webhook and the token API as a pod that reaches their port sees them. test/cluster has the real API server's calls.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import https from "node:https";
import { describe, it } from "node:test";
import tls from "node:tls";
import { GROUP } from "../../../controller/api/names.ts";
import { ApiClient } from "../../../controller/kube/api-client.ts";
import { readText } from "../../../controller/kube/http-exchange.ts";
import { createAuthority, issueCertificate } from "../../../controller/pki/certificates.ts";
import { Keyring } from "../../../controller/pki/keyring.ts";
import { verifyUploadToken } from "../../../controller/pki/tokens.ts";
import { ExtensionServer } from "../../../controller/server/extension-server.ts";
import { withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { NAME, NAMESPACE, cdiConfig, claim, settings } from "../../support/cluster/objects.ts";
import { silentLog } from "../../support/cluster/silent-log.ts";
import { until } from "../../support/process/start-decant.ts";
import { makeAuthority, makeIntermediateAuthority } from "../../support/servers/certificates.ts";
import { openIdle } from "../../support/servers/idle-connections.ts";
import { TLS_12, shakesHands } from "../../support/servers/tls-handshake.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

const TOKENS = `/apis/upload.${GROUP}/v1beta1/namespaces/${NAMESPACE}/uploadtokenrequests`;
const TOKEN_REQUEST = JSON.stringify({ spec: { pvcName: NAME } });

async function withServer(use, configured = {}) {
  await withFakeCluster(async ({ server }) => {
    const frontCa = await createAuthority(new Date(), 3_600_000);
    const data = {
      "requestheader-client-ca-file": frontCa.cert,
      "requestheader-allowed-names": '["decant"]',
      "requestheader-username-headers": '["X-Remote-User"]',
      "requestheader-group-headers": '["X-Remote-Group"]',
      ...configured,
    };
    server.create({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { namespace: "kube-system", name: "extension-apiserver-authentication" },
      data,
    });
    const client = new ApiClient(server.connect());
    const create = client.create.bind(client);
    client.create = async (object) =>
      object.kind === "SubjectAccessReview"
        ? { status: { allowed: object.spec.user === "alice" || object.spec.groups.includes("uploaders") } }
        : await create(object);
    const keyring = new Keyring({ client, namespace: "decant", now: Date.now });
    const api = new ExtensionServer({
      client,
      keyring,
      namespace: "decant",
      settings: settings(),
      log: silentLog(),
      now: Date.now,
    });
    await keyring.refresh();
    await api.refresh();
    const port = await api.listen(0);
    const open = (path, options = {}) =>
      https.request({
        host: "127.0.0.1",
        port,
        path,
        method: "POST",
        agent: false,
        servername: "decant-api.decant.svc",
        ca: keyring.keys.bundle,
        ...options,
      });
    const post = async (path, body, options) => {
      const [response] = await once(open(path, options).end(body), "response");
      return { status: response.statusCode, body: JSON.parse(await readText({ body: response }, 1e6)) };
    };
    await use({ api, server, keyring, frontCa, port, open, post }).finally(() => api.close());
  });
}

describe("ExtensionServer", () => {
  it("follows the TLS profile", async () => {
    await withServer(async ({ api, server, port }) => {
      assert.ok(await shakesHands(port, TLS_12));
      server.create(cdiConfig({ tlsSecurityProfile: { type: "Modern" } }));
      await api.refresh();
      assert.deepEqual([await shakesHands(port, TLS_12), await shakesHands(port)], [false, true]);
    });
  });

  it("keeps an idle connection for longer than the API server's 90 seconds", async () => {
    await withServer(async ({ open }) => {
      const [response] = await once(open("/admit", { headers: { connection: "keep-alive" } }).end("{}"), "response");
      assert.ok(Number(/^timeout=(\d+)/.exec(response.resume().headers["keep-alive"])[1]) > 90);
    });
  });

  it("keeps a connection that has had no request for just as long", async (t) => {
    const createServer = t.mock.method(https, "createServer");
    await withServer(async () => {
      const { headersTimeout, requestTimeout } = createServer.mock.calls[0].result;
      assert.ok(headersTimeout > 90_000 && headersTimeout <= 120_000);
      assert.equal(requestTimeout, 0);
    });
  });

  it("closes a connection whose body is not complete after 30 s", async (t) => {
    await withServer(async ({ open }) => {
      t.mock.timers.enable({ apis: ["setTimeout"] });
      const request = open("/admit", { headers: { "content-length": 2, expect: "100-continue" } });
      await once(request, "continue");
      t.mock.timers.tick(30_000);
      t.mock.timers.reset();
      await assert.rejects(once(request, "response"), /socket hang up/);
    });
  });

  it("issues tokens only through the API server, to users who may upload", async () => {
    await withServer(async ({ server, keyring, frontCa, post }) => {
      const { uid } = server.create(claim()).metadata;
      const as = async (user, ca) => {
        const certificate = ca && (await issueCertificate(ca, ["front-proxy"], new Date()));
        return await post(TOKENS, TOKEN_REQUEST, { ...certificate, headers: { "x-remote-user": user } });
      };
      // Tenants hold certificates of decant's own CA.
      const refused = [await as("alice"), await as("alice", keyring.keys.ca), await as("mallory", frontCa)];
      assert.deepEqual(
        refused.map(({ status }) => status),
        [401, 401, 403],
      );
      const { status, body } = await as("alice", frontCa);
      const token = await verifyUploadToken(body.status.token, keyring.keys.verifyingKey, new Date());
      assert.deepEqual([status, token.namespace, token.name, token.uid], [201, NAMESPACE, NAME, uid]);
    });
  });

  it(
    "accepts a front-proxy CA that is an intermediate one, and no other CA of its name",
    { skip: requireTools("openssl") },
    async () => {
      await withTemporaryFolder(async (folder) => {
        const impostor = makeAuthority(folder, "decant test intermediate").issue("DNS:front-proxy");
        const authority = makeIntermediateAuthority(folder);
        const configured = {
          "requestheader-client-ca-file": authority.certificate,
          "requestheader-allowed-names": "[]",
        };
        await withServer(async ({ server, post }) => {
          server.create(claim());
          const statusWith = async (certificate) =>
            (await post(TOKENS, TOKEN_REQUEST, { ...certificate, headers: { "x-remote-user": "alice" } })).status;
          assert.deepEqual(
            [await statusWith(authority.issue("DNS:front-proxy")), await statusWith(impostor), await statusWith({})],
            [201, 401, 401],
          );
        }, configured);
      });
    },
  );

  it("refuses a client without a certificate that resumes its TLS session", async () => {
    await withServer(
      async ({ server, open, post }) => {
        server.create(claim());
        const agent = new https.Agent();
        await post("/admit", "{}", { agent });
        const request = open(TOKENS, { agent, headers: { "x-remote-user": "alice" } }).end(TOKEN_REQUEST);
        const [{ socket, statusCode }] = await once(request, "response");
        assert.deepEqual([socket.isSessionReused(), statusCode], [true, 401]);
      },
      { "requestheader-allowed-names": "[]" },
    );
  });

  it("reads all of a user's 3,000 groups from the API server, and only small headers from others", async () => {
    await withServer(async ({ server, frontCa, open, post }) => {
      server.create(claim());
      const groups = [...Array.from({ length: 2999 }, (_, index) => `${"g".repeat(200)}${index}`), "uploaders"];
      const certificate = await issueCertificate(frontCa, ["front-proxy"], new Date());
      const headers = { "x-remote-user": "bob", "x-remote-group": groups };
      assert.equal((await post(TOKENS, TOKEN_REQUEST, { ...certificate, headers })).status, 201);
      const anonymous = open("/admit", { headers: { "x-remote-group": groups.slice(0, 100) } });
      const [refused] = await once(anonymous.on("error", () => undefined).end(), "response");
      assert.equal(refused.statusCode, 431);
    });
  });

  it("answers 400 to a body that is not an AdmissionReview", async () => {
    await withServer(async ({ post }) => {
      for (const body of ["", "null", "{", '{"request":{"object":{}}}'])
        assert.equal((await post("/admit", body)).status, 400, body);
    });
  });

  it("bounds the large requests in progress, and still answers small ones", async () => {
    await withServer(async ({ open, post }) => {
      const large = Array.from({ length: 5 }, () => open("/admit", { headers: { "content-length": 7 * 1024 * 1024 } }));
      for (const request of large) request.on("error", () => undefined).flushHeaders();
      const [refused] = await Promise.any(large.map(async (request) => await once(request, "response")));
      assert.equal(refused.statusCode, 429);
      assert.equal((await post("/admit", "{}")).status, 400);
    });
  });

  it("answers one address while another holds 1,024 idle connections", async () => {
    await withServer(async ({ port, post }) => {
      using _ = await openIdle(port, 1024);
      assert.equal((await post(`/apis/upload.${GROUP}`, "", { method: "GET" })).status, 200);
    });
  });

  it("closes unused connections rather than a running call of the same address", async () => {
    await withServer(async ({ port, open }) => {
      const running = open("/admit", { headers: { "content-length": 2, expect: "100-continue" } });
      await once(running, "continue");
      const answered = once(running, "response");
      using idle = await openIdle(port, 1024, "127.0.0.1");
      await Promise.race([answered, until(() => idle[0].destroyed)]);
      running.end("{}");
      assert.equal((await answered)[0].resume().statusCode, 400);
    });
  });

  it("answers one address while another holds 1,024 unfinished calls", async () => {
    await withServer(async ({ open, post }) => {
      const options = { localAddress: "127.0.0.2", headers: { "content-length": 2, expect: "100-continue" } };
      // A shared context and resumed TLS 1.2 sessions make the handshakes cheap.
      const agent = new https.Agent({ secureContext: tls.createSecureContext(TLS_12), rejectUnauthorized: false });
      for (let count = 0; count < 1024; count++)
        await once(
          open("/admit", { ...options, agent }).on("error", () => undefined),
          "continue",
        );
      assert.equal((await post(`/apis/upload.${GROUP}`, "", { method: "GET" })).status, 200);
    });
  });
});
