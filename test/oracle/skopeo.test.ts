/**
 * decant sends a registry the stored login that skopeo sends.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { basicLogin, DECANT, withRecordingNetwork } from "../support/servers/recording-network.ts";
import { requireNamespaces, requireTools } from "../support/tools.ts";

const entry = (user) => ({ auth: btoa(`${user}:made-up`) });

function withRegistry(use) {
  const respond = ({ url, headers }) =>
    headers.authorization === undefined
      ? [401, "", { "www-authenticate": 'Basic realm="r"' }]
      : [url === "/v2/" ? 200 : 404];
  return withRecordingNetwork(["IP:127.0.0.1"], respond, async (network) => {
    const host = `127.0.0.1:${network.port}`;
    const image = `docker://${host}/team/disk:1`;
    const clients = [
      ["skopeo", "inspect", "--raw", "--tls-verify=false", image],
      [...DECANT, "inspect", "--insecure", image],
    ];
    await use({ ...network, host, clients });
  });
}

/** skopeo sends an empty login if it has none. */
const userOf = ({ requests }) => basicLogin(requests.at(-1).headers.authorization?.[0])?.split(":")[0] || undefined;

/** Each returns the entries of Docker's file, the user who is sent, and the variables. */
const CASES = {
  "a key that is a URL with a path": (host) => [{ [`https://${host}/artifactory/docker`]: entry("me") }, "me"],
  "a plain key beside such a URL": (host) => [{ [`https://${host}/a`]: entry("url"), [host]: entry("me") }, "me"],
  "keys of other hosts and repositories": (host) => [
    Object.fromEntries(
      [`https://${host}0/`, `https://a.test/${host}`, `${host}/other`].map((key) => [key, entry("me")]),
    ),
    undefined,
  ],
  "an empty DOCKER_CONFIG": (host) => [{ [host]: entry("me") }, "me", { DOCKER_CONFIG: "" }],
};

describe("as in skopeo", { skip: requireTools("skopeo", "openssl") }, () => {
  for (const [name, prepare] of Object.entries(CASES)) {
    it(name, () =>
      withRegistry(async ({ host, clients, run, write, folder }) => {
        const [auths, user, env] = prepare(host);
        write(".docker/config.json", JSON.stringify({ auths }));
        for (const client of clients)
          assert.equal(userOf(await run(client, { XDG_RUNTIME_DIR: folder, ...env })), user);
      }),
    );
  }

  it("a failing helper's reason is shown", () =>
    withRegistry(async ({ host, clients, run, write, folder }) => {
      write(".docker/config.json", JSON.stringify({ credHelpers: { [host]: "test" } }));
      write("docker-credential-test", "#!/bin/sh\necho session expired; exit 1\n");
      const env = { XDG_RUNTIME_DIR: folder, PATH: `${folder}:${process.env["PATH"]}` };
      for (const client of clients) assert.match((await run(client, env)).stderr, /session expired/);
    }));

  describe("without XDG_RUNTIME_DIR", { skip: requireNamespaces() }, () => {
    /** Runs `script` and then the client, with a /run of their own. */
    const after = (script, client) => [
      "unshare",
      "--mount",
      "sh",
      "-ec",
      `mount -t tmpfs none /run; ${script}; exec "$@"`,
      "-",
      ...client,
    ];

    it("skopeo's login wins over Docker's", () =>
      withRegistry(async ({ host, clients, run, write }) => {
        write(".docker/config.json", JSON.stringify({ auths: { [host]: entry("docker") } }));
        const login = `skopeo login --tls-verify=false -u me -p made-up ${host}`;
        for (const client of clients) assert.equal(userOf(await run(after(login, client))), "me");
        assert.equal(userOf(await run(after(login, clients[1]), { HOME: undefined })), undefined);
      }));

    it("a damaged file is reported only if no other file has a login", () =>
      withRegistry(async ({ host, clients, run, write }) => {
        const command = after("mkdir -p /run/containers/0; echo x > /run/containers/0/auth.json", clients[1]);
        assert.match((await run(command)).stderr, /containers\/0\/auth.json is not JSON/);
        write(".docker/config.json", JSON.stringify({ auths: { [host]: entry("docker") } }));
        assert.equal(userOf(await run(command)), "docker");
      }));
  });
});
