/**
 * With the same variables, a download and an upload take curl's route and trust curl's CAs. A download also sends the
 * login that curl takes from netrc.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { PROXY_IDENTITY } from "../../importer/contract/transfer.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { basicLogin, DECANT, REMOTE, withRecordingNetwork } from "../support/servers/recording-network.ts";
import { requireNamespaces, requireTools } from "../support/tools.ts";

const DISK = Buffer.alloc(4096);
const READY = { "cdi.kubevirt.io/storage.upload.target": "", "cdi.kubevirt.io/storage.pod.ready": "true" };
const OBJECTS = {
  "/cdiconfigs/config": { metadata: {}, spec: {} },
  "/persistentvolumeclaims/disk": {
    metadata: { name: "disk", annotations: READY },
    spec: {},
    status: { phase: "Bound" },
  },
  "/uploadtokenrequests": { status: { token: "made-up" } },
};

/** The server is a web server, an API server, and an upload proxy that refuses every upload. */
function respond({ url }) {
  if (url === "/disk") return [200, DISK];
  if (!url.startsWith("/api")) return [400];
  const [, object] = Object.entries(OBJECTS).find(([end]) => url.endsWith(end)) ?? [];
  return object === undefined ? [404] : [200, JSON.stringify(object)];
}

function withServer(use, name = "a.corp.test") {
  return withRecordingNetwork(["IP:127.0.0.1", `IP:${REMOTE}`, `DNS:${name}`], respond, async (network) => {
    const { write, port, authority, folder } = network;
    const cluster = { server: `https://127.0.0.1:${port}`, "certificate-authority": "../ca.pem" };
    const contexts = [{ name: "x", context: { cluster: "c" } }];
    write(".kube/config", JSON.stringify({ "current-context": "x", contexts, clusters: [{ name: "c", cluster }] }));
    write("disk.raw", DISK);
    write("certs/ca.pem", authority.certificate);
    write("certs/README", "no certificate");
    execFileSync("openssl", ["rehash", `${folder}/certs`]);
    const origin = (host) => `https://${host}:${port}`;
    const upload = (host) => [...DECANT, "upload", "--wait", "1", "--proxy-url", origin(host), "disk.raw", "disk"];
    await use({ ...network, origin, upload });
  });
}

const TRUST = { SSL_CERT_FILE: "ca.pem" };

/** Each returns the variables, the route if the server is reached, and the host. */
const CASES = {
  "an unknown CA": () => [{}, undefined],
  SSL_CERT_FILE: () => [TRUST, "direct"],
  CURL_CA_BUNDLE: () => [{ CURL_CA_BUNDLE: "ca.pem" }, "direct"],
  SSL_CERT_DIR: () => [{ SSL_CERT_DIR: "missing:certs" }, "direct"],
  "a proxy without a scheme": (proxy) => [{ ...TRUST, https_proxy: proxy }, "proxy", "a.corp.test"],
  "a bare % in a proxy's password": (proxy) => [{ ...TRUST, https_proxy: `http://me:5%z@${proxy}` }, "proxy as me:5%z"],
  "a range in no_proxy": (proxy) => [{ ...TRUST, https_proxy: proxy, no_proxy: `a.test, ${REMOTE}/8` }, "direct"],
};

const NETRC = `machine other.test login you password wrong
machine 127.0.0.1 login first password one
machine 127.0.0.1 login me@corp password two
`;

describe("as in curl", { skip: requireTools("curl", "openssl") }, () => {
  for (const [name, prepare] of Object.entries(CASES)) {
    it(name, () =>
      withServer(async ({ proxy, run, origin, upload }) => {
        const [env, expected, host = REMOTE] = prepare(proxy);
        const url = `${origin(host)}/disk`;
        for (const client of [["curl", "-q", "-o", "out", url], [...DECANT, "inspect", url], upload(host)]) {
          const { requests, route, stderr } = await run(client, env);
          const isReached = requests.some((request) => !request.url.startsWith("/api"));
          assert.equal(isReached ? route : undefined, expected, `${client.join(" ")}: ${stderr}`);
          assert.doesNotMatch(stderr, /skipped the certificates/);
        }
      }),
    );
  }

  for (const [inUrl, sent] of [
    ["", "first:one"],
    ["me%40corp@", "me@corp:two"],
  ]) {
    it(`netrc gives ${sent} for https://${inUrl}HOST`, () =>
      withServer(async ({ run, origin, write }) => {
        write(".netrc", NETRC);
        const url = `${origin(`${inUrl}127.0.0.1`)}/disk`;
        for (const client of [
          ["curl", "-q", "--netrc-optional", "-o", "out", url],
          [...DECANT, "inspect", url],
        ])
          assert.equal(basicLogin((await run(client, TRUST)).requests[0].headers.authorization?.[0]), sent);
      }));
  }
});

/** Where the CA is, and whether the system has it too. */
const AUTHORITIES = {
  "a private CA": ["ca.pem", false],
  "a directory with a private CA": ["certs", false],
  "a CA that is also installed": ["ca.pem", true],
  "a directory with a CA that is also installed": ["certs", true],
  "the system's bundle": ["/etc/ssl/certs/ca-certificates.crt", true],
  "the system's directory": ["/etc/ssl/certs", true],
};

describe("as in curl, the user can name", { skip: requireTools("curl", "openssl") || requireNamespaces() }, () => {
  for (const [name, [place, isInstalled]] of Object.entries(AUTHORITIES)) {
    it(name, () =>
      withServer(async ({ run, origin, upload, write, authority, folder }) => {
        const url = `${origin("127.0.0.1")}/disk`;
        const isFolder = place.endsWith("certs");
        write("system/ca-certificates.crt", authority.certificate);
        write("system/ca.pem", authority.certificate);
        write("data/.keep", "");
        execFileSync("openssl", ["rehash", `${folder}/system`], { stdio: "ignore" });
        const system = isInstalled
          ? ["unshare", "-m", "sh", "-ec", 'mount --bind system /etc/ssl/certs; exec "$@"', "-"]
          : [];
        const curl = ["curl", "-q", "-o", "out", url];
        const script = `await (await import("${ROOT}/importer/index.ts")).inspect("${url}", JSON.parse(process.argv[1]))`;
        const library = (options) => [process.execPath, "--input-type=module", "-e", script, JSON.stringify(options)];
        const [command, job] = [
          [...DECANT, "convert", url, "null:"],
          [...DECANT, "import", "--standalone"],
        ];
        const pod = {
          IMPORTER_SOURCE: "http",
          IMPORTER_ENDPOINT: url,
          IMPORTER_CONTENTTYPE: "kubevirt",
          PREALLOCATION: "false",
          DECANT_DATA_DIR: `${folder}/data`,
          DECANT_BLOCK_DEVICE: "/none",
          DECANT_METRICS_PORT: "0",
          DECANT_TERMINATION_LOG: `${folder}/message`,
        };
        const variables = isFolder ? ["SSL_CERT_DIR"] : ["SSL_CERT_FILE", "CURL_CA_BUNDLE"];
        const clients = [
          [[...curl, isFolder ? "--capath" : "--cacert", place]],
          [library({ cacert: place })],
          ...[command, upload("127.0.0.1")].map((client) => [[...client, "--cacert", place]]),
          [[...job, "--cacert", place], pod],
          ...variables.flatMap((variable) => [
            ...[curl, library({}), command, upload("127.0.0.1")].map((client) => [client, { [variable]: place }]),
            [job, { ...pod, [variable]: place }],
          ]),
          ...(isFolder
            ? [job, [...DECANT, "import"]].map((client) => [client, { ...pod, IMPORTER_CERT_DIR: place }])
            : []),
        ];
        for (const [client, env] of clients) {
          fs.rmSync(`${folder}/data/disk.img`, { force: true });
          const { requests, stderr } = await run([...system, ...client], env);
          assert.ok(
            requests.some((request) => !request.url.startsWith("/api")),
            `${client.join(" ")}: ${stderr}`,
          );
          assert.doesNotMatch(stderr, /IMPORTER_CERT_DIR|no usable certificate/);
        }
      }),
    );
  }
});

describe("unlike in curl", { skip: requireTools("openssl") }, () => {
  it("netrc never gives one user the password of another", () =>
    withServer(async ({ run, origin, write }) => {
      write(".netrc", NETRC);
      const { requests } = await run([...DECANT, "inspect", `${origin("you@127.0.0.1")}/disk`], TRUST);
      assert.equal(basicLogin(requests[0].headers.authorization[0]), "you:");
    }));

  it("a port-forward bypasses the proxy, and --cacert may be a directory", () =>
    withServer(async ({ proxy, run, upload }) => {
      const { requests, route } = await run([...upload("127.0.0.1"), "--cacert", "certs"], { https_proxy: proxy });
      assert.deepEqual([route, requests.at(-1).url.startsWith("/api")], ["direct", false]);
    }));

  it("the upload proxy's certificate may be for its name in the cluster, but for no other", async () => {
    for (const name of [PROXY_IDENTITY, "other.test"]) {
      await withServer(async ({ run, upload }) => {
        const { requests } = await run(upload("localhost"), TRUST);
        assert.equal(requests.at(-1).url.startsWith("/api"), name !== PROXY_IDENTITY);
      }, name);
    }
  });

  it("a failure through a proxy names it and no_proxy", () =>
    withServer(async ({ proxy, run, upload, origin }) => {
      const advice = new RegExp(`the proxy ${proxy}.* add ${REMOTE} to no_proxy`);
      assert.match((await run(upload(REMOTE), { https_proxy: proxy })).stderr, advice);
      const { stderr } = await run([...DECANT, "inspect", `${origin(REMOTE)}/disk`], { https_proxy: "proxy.test:1" });
      assert.match(stderr, /To bypass the proxy proxy.test:1, add 0.0.0.0 to no_proxy/);
    }));
});
