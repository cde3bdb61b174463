/**
 * Imports from servers that behave as CDNs, mirrors and object stores do. Links expire by request count, not by time.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import type { IncomingMessage } from "node:http";
import os from "node:os";
import path from "node:path";
import { after, describe, it } from "node:test";
import { zstdCompressSync } from "node:zlib";
import { convert, inspect, type ConvertOptions } from "../../importer/index.ts";
import { withProfileSettings } from "../../importer/sources/s3/aws-profile.ts";
import { parseS3Object, urlOf } from "../../importer/sources/s3/s3-object.ts";
import { makeAuthority } from "../support/servers/certificates.ts";
import { withServer, type MisbehavingServer, type Fault } from "../support/servers/misbehaving-server.ts";
import { withRawServer } from "../support/servers/raw-server.ts";
import { requireTools } from "../support/tools.ts";

const DISK = randomBytes(24 << 20).fill(0, 0, 512);
const KEYS = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret" };
const folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-networks-"));
after(() => fs.rmSync(folder, { recursive: true }));

/** Makes an import need several requests. */
const CUT = { cutAfter: 4 << 20 };

const redirect = (location: string) => ({ status: 302, headers: { location } });

function serve(
  respond: (url: string, number: number) => Fault | undefined,
  use: (server: MisbehavingServer) => Promise<unknown>,
  bytes = DISK,
) {
  return withServer({ bytes, etag: '"1"', fault: (number, { url = "" }) => respond(url, number) }, use);
}

function saved(name: string, text: string) {
  fs.writeFileSync(path.join(folder, name), text, { mode: 0o600 });
  return path.join(folder, name);
}

async function assertImports(url: string, options: ConvertOptions = {}) {
  const target = path.join(folder, "disk.raw");
  const result = await convert(url, target, { force: true, threads: 2, env: {}, ...options });
  assert.ok(fs.readFileSync(target).equals(DISK));
  return result;
}

describe("redirects", () => {
  for (const [name, bytes] of Object.entries({ raw: DISK, zstd: zstdCompressSync(DISK) })) {
    for (const status of [403, 400, 618]) {
      it(`follows the redirect again when its target expires with ${status}: ${name}`, async () => {
        const uses = new Map<string, number>();
        const respond = (url: string, number: number) => {
          if (url === "/") return redirect(`/link${number}`);
          const count = (uses.get(url) ?? 0) + 1;
          uses.set(url, count);
          return count > 3 ? { status } : CUT;
        };
        await serve(
          respond,
          async ({ origin, served }) => {
            await assertImports(origin);
            assert.ok(uses.size > 1 && served() < 2 * bytes.length);
          },
          bytes,
        );
      });
    }
  }

  for (const goodUntil of [0, 5]) {
    it(`switches to another mirror when the first answers 502 after request ${goodUntil}`, async () => {
      const respond = (url: string, number: number) => {
        if (url === "/") return redirect(number === 1 ? "/bad" : "/good");
        return url === "/bad" && number > goodUntil ? { status: 502 } : CUT;
      };
      await serve(respond, ({ origin }) => assertImports(origin));
    });
  }

  it("follows a Location in raw UTF-8", async () => {
    const respond = (url: string) => (url === "/" ? redirect(Buffer.from("/bär.img").toString("latin1")) : undefined);
    await serve(respond, async ({ origin, requests }) => {
      await inspect(origin);
      assert.equal(requests[1]?.path, "/b%C3%A4r.img");
    });
  });
});

describe("a download", () => {
  it("uses a single request for a presigned URL that is about to expire", async () => {
    await serve(
      (_, number) => (number > 2 ? { status: 403 } : undefined),
      async ({ origin, requests }) => {
        await assertImports(`${origin}/?Expires=${Math.floor(Date.now() / 1000) + 2}`);
        assert.equal(requests.length, 1);
      },
    );
  });

  it("reports reconnecting in its progress while the server answers 522", async () => {
    let isReported = false;
    await serve(
      (_, number) => (number > 4 && !isReported ? { status: 522 } : CUT),
      ({ origin }) =>
        assertImports(origin, { onProgress: ({ reconnecting = false }) => void (isReported ||= reconnecting) }),
    );
    assert.ok(isReported);
  });

  it("succeeds with a MODE_NOT_SET warning on a filesystem that refuses chmod", async (context) => {
    context.mock.method(fs, "fchmodSync", () => {
      throw Object.assign(new Error("not permitted"), { code: "EPERM" });
    });
    await serve(
      () => undefined,
      async ({ origin }) => {
        assert.deepEqual(
          (await assertImports(origin)).warnings.map(({ code }) => code),
          ["MODE_NOT_SET"],
        );
      },
    );
  });
});

describe("object stores", () => {
  for (const [service, given, sent] of [
    ["s3", "/b/k?x=1&versionId=a+b/c", "/b/k?versionId=a%2Bb%2Fc"],
    ["gcs", "/b/k?generation=17", "/b/k?generation=17"],
    ["s3", "/disk.img", "/disk.img"],
  ] as const) {
    it(`${service}: every request for ${given} goes to ${sent}`, async () => {
      await serve(
        () => undefined,
        async ({ origin, requests }) => {
          await assertImports(origin + given, { service, env: KEYS });
          assert.deepEqual(new Set(requests.map((request) => request.path)), new Set([sent]));
        },
      );
    });
  }

  it("refuses an empty or repeated versionId, and suggests %20 for a missing key with a plus sign", async () => {
    await serve(
      () => ({ status: 404 }),
      async ({ origin }) => {
        const open = (rest: string) => inspect(`${origin}/b/${rest}`, { service: "s3", env: KEYS });
        await assert.rejects(open("k?versionId="), /exactly one value/);
        await assert.rejects(open("k?versionId=1&versionId=2"), /exactly one value/);
        await assert.rejects(open("my+disk.img"), { remedy: /%20/ });
      },
    );
  });

  it("takes the endpoint and region from the AWS profile, unless the environment sets them", async () => {
    const config = `[default]\nendpoint_url = http://a.test\nregion = north-1
[profile ceph]\nservices = own\n[services own]\ns3 =\n  endpoint_url = http://b.test\n`;
    const resolve = async (env: Record<string, string>) => {
      const object = parseS3Object("s3://b/k", {
        env: await withProfileSettings({ AWS_CONFIG_FILE: saved("config", config), ...env }),
      });
      return `${new URL(urlOf(object)).host} ${object.region}`;
    };
    assert.equal(await resolve({}), "a.test north-1");
    assert.equal(await resolve({ AWS_PROFILE: "ceph" }), "b.test us-east-1");
    assert.equal(await resolve({ AWS_ENDPOINT_URL: "http://c.test", AWS_REGION: "south-1" }), "c.test south-1");
    assert.equal(await resolve(KEYS), "a.test north-1");
  });
});

it("an insecure registry without HTTPS is reached on port 80", async () => {
  // As a proxy that opens no tunnels, the server stands in for both default ports.
  await serve(
    () => ({ status: 404 }),
    async ({ origin, requests }) => {
      const env = { http_proxy: origin, https_proxy: origin };
      await assert.rejects(inspect("docker://registry.test/a/b:1", { env, insecure: true }), {
        code: "SOURCE_NOT_FOUND",
      });
      assert.equal(requests.at(-1)?.path, "http://registry.test/v2/a/b/manifests/1");
    },
  );
});

it("a registry given as http:// is not tried with HTTPS first", async () => {
  await withRawServer({ answer: (socket) => void socket.end("HTTP/1.1 404 Not Found\r\n\r\n") }, async (server) => {
    await assert.rejects(inspect(`${server.origin}/a/b:1`, { service: "registry", env: {} }), {
      code: "SOURCE_NOT_FOUND",
    });
    assert.match(server.requests[0] ?? "", /^GET \/v2\/a\/b\/manifests\/1 /);
    assert.equal(server.connections(), 1);
  });
});

describe("https", { skip: requireTools("openssl") }, () => {
  function withTls(use: (origin: string, cacert: string) => Promise<unknown>) {
    const authority = makeAuthority(folder);
    const fault = (_: number, { headers }: IncomingMessage) => (headers.authorization ? undefined : { status: 401 });
    return withServer({ bytes: DISK, tls: authority.issue("IP:127.0.0.1"), fault }, ({ origin }) =>
      use(origin, saved("ca.crt", authority.certificate)),
    );
  }

  it("trusts the CA files that the environment names", async () => {
    await withTls(async (origin, cacert) => {
      for (const name of ["NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE", "AWS_CA_BUNDLE"])
        await assertImports(`${origin}/b/k`, { service: "s3", env: { ...KEYS, [name]: cacert } });
      await assert.rejects(inspect(origin, { env: { AWS_CA_BUNDLE: cacert } }), {
        code: "SOURCE_TLS",
        message: /^(?!.*use-system-ca)/,
        remedy: /the option cacert/,
      });
    });
  });

  it("keeps the password when http redirects to https on the same host", async () => {
    const netrcFile = saved("netrc", "machine 127.0.0.1 login me password word");
    await withTls((secure, cacert) =>
      serve(
        () => redirect(secure),
        ({ origin }) => assertImports(origin, { cacert, netrcFile }),
      ),
    );
  });
});
