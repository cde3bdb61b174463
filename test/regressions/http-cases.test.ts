/**
 * HTTP faults that users of image importers have reported.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import type { IncomingMessage } from "node:http";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import type { ConvertJson } from "../../cmd/convert.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { runDecant, type RunResult } from "../support/process/run-decant.ts";
import { makeAuthority } from "../support/servers/certificates.ts";
import { withServer, type Fault } from "../support/servers/misbehaving-server.ts";
import { tlsDirectives, withNginx } from "../support/servers/nginx.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const MIB = 1024 * 1024;
const disk = baseDisk(4 * MIB);

interface Converted extends RunResult {
  readonly result: ConvertJson | undefined;
  readonly disk: Buffer | undefined;
}

/** Converts to a file, and asserts that only the disk is left, or nothing after a failure. */
async function convertUrl(
  url: string,
  args: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): Promise<Converted> {
  return await withTemporaryFolder(async (folder) => {
    const target = path.join(folder, "disk.raw");
    const run = await runDecant(["convert", "--json", ...args, url, target], { env: { HOME: folder, ...env } });
    assert.deepEqual(fs.readdirSync(folder), run.status === 0 ? ["disk.raw"] : []);
    if (run.status !== 0) return { ...run, result: undefined, disk: undefined };
    return { ...run, result: JSON.parse(run.stdout) as ConvertJson, disk: fs.readFileSync(target) };
  });
}

function assertSame({ status, stdout, disk: converted }: Converted): void {
  assert.equal(status, 0, stdout);
  assert.ok(converted?.equals(disk));
}

function assertFails(run: RunResult, status: number, code: string, words: RegExp): void {
  const { error } = JSON.parse(run.stdout) as { error: { code: string; message: string } };
  assert.deepEqual([run.status, error.code], [status, code], error.message);
  assert.match(error.message, words);
}

describe("decant convert over HTTP", { skip: requireTools("nginx", "openssl", "qemu-img"), concurrency: 4 }, () => {
  // kubevirt/containerized-data-importer#2737, kubevirt/containerized-data-importer#1122
  it("sends no HEAD request, which presigned URLs forbid", async () => {
    const fault = (_: number, { method }: IncomingMessage): Fault | undefined =>
      method === "HEAD" ? { status: 403 } : undefined;
    await withServer({ bytes: imageOf(disk, "qcow2"), etag: '"v1"', fault }, async (server) => {
      assertSame(await convertUrl(`${server.origin}/disk.qcow2?X-Amz-Signature=abc`));
      assert.ok(server.requests.every(({ method, path: asked }) => method === "GET" && asked.endsWith("=abc")));
    });
  });

  // kubevirt/containerized-data-importer#1073, harvester/harvester#9247
  it("reads a qcow2 sequentially from a server without range support", async () => {
    await withTemporaryFolder(async (folder) => {
      fs.writeFileSync(path.join(folder, "disk.qcow2"), imageOf(disk, "qcow2"));
      await withNginx(folder, { directives: "max_ranges 0;" }, async ({ port, log }) => {
        assertSame(await convertUrl(`http://127.0.0.1:${port}/disk.qcow2`));
        assert.ok(
          log().every((line) => line.startsWith("GET /disk.qcow2 200 ")),
          log().join("\n"),
        );
        assert.ok(log().length <= 2, "once as a stream, and once to ask for a range");
      });
    });
  });

  // kubevirt/containerized-data-importer#2809, kubevirt/containerized-data-importer#1981
  it("follows a redirect once, not for every range", async () => {
    const fault = (_: number, { url }: IncomingMessage): Fault | undefined =>
      url === "/latest" ? { status: 302, headers: { location: "/disk.raw" } } : undefined;
    await withServer({ bytes: disk, etag: '"v1"', fault }, async (server) => {
      assertSame(await convertUrl(`${server.origin}/latest`));
      const asked = server.requests.map(({ path: name }) => name);
      assert.equal(asked.filter((name) => name === "/latest").length, 1);
      assert.ok(asked.length > 2, "there were ranges");
    });
  });

  // harvester/harvester#2535, longhorn/longhorn#5307
  it("resumes a dropped download at the exact byte, and counts the resumes", async () => {
    const bytes = gzipSync(disk, { level: 0 });
    // Below the client's buffer size, so that the drop loses no received bytes.
    const fault = (number: number): Fault | undefined => (number <= 3 ? { cutAfter: 100_000 } : undefined);
    await withServer({ bytes, etag: '"v1"', fault }, async (server) => {
      const converted = await convertUrl(`${server.origin}/disk.raw.gz`, ["--limit-rate", "100G"]); // forces a single GET
      assertSame(converted);
      assert.equal(converted.result?.resumes, 3);
      assert.deepEqual(
        server.requests.map(({ headers }) => headers.range),
        [undefined, ...[100_000, 200_000, 300_000].map((start) => `bytes=${start}-${bytes.length - 1}`)],
      );
      assert.equal(server.served(), bytes.length, "no byte twice");
    });
    const inRanges = (number: number): Fault | undefined => (number <= 3 ? { cutAfter: 300_000 } : undefined);
    await withServer({ bytes, etag: '"v1"', fault: inRanges }, async ({ origin }) => {
      const converted = await convertUrl(`${origin}/disk.raw.gz`);
      assertSame(converted);
      assert.equal(converted.result?.resumes, 3);
    });
  });

  // kubevirt/containerized-data-importer#1901, kubevirt/containerized-data-importer#2053
  it("does not treat a slow server as stalled", async () => {
    await withTemporaryFolder(async (folder) => {
      fs.writeFileSync(path.join(folder, "disk.qcow2.gz"), gzipSync(imageOf(disk, "qcow2")));
      await withNginx(folder, { directives: "limit_rate 200k;" }, async ({ port, log }) => {
        const converted = await convertUrl(`http://127.0.0.1:${port}/disk.qcow2.gz`, ["--stall-timeout", "3"]);
        assertSame(converted);
        assert.ok((converted.result?.seconds ?? 0) > 3, "longer than the limit for silence");
        assert.deepEqual([converted.result?.resumes, log().length], [0, 1]);
      });
    });
  });

  // kubevirt/containerized-data-importer#1502
  it("refuses an HTML body unless it is accepted as raw, whatever the Content-Type", async () => {
    const page = Buffer.from(`<!-- moved -->\n<html><body>${"Sign in. ".repeat(100)}</body></html>`);
    await withServer({ bytes: page }, async ({ origin }) => {
      assertFails(await convertUrl(`${origin}/disk.img`), 3, "FORMAT_UNRECOGNISED", /is a web page, not a disk image/);
      const forced = await convertUrl(`${origin}/disk.img`, ["--format", "raw", "--accept", "RAW_IS_WEB_PAGE"]);
      assert.ok(forced.disk?.subarray(0, page.length).equals(page));
      const asRaw = await convertUrl(`${origin}/disk.img`, ["--format", "raw"]);
      assertFails(asRaw, 3, "FORMAT_INVALID", /RAW_IS_WEB_PAGE/);
      const asVolume = await convertUrl(`${origin}/disk.img`, ["--format", "raw", "--no-unwrap"]);
      assertFails(asVolume, 3, "FORMAT_INVALID", /RAW_IS_WEB_PAGE/);
    });
    const volume = Buffer.concat([page], 4096);
    await withServer({ bytes: volume }, async ({ origin }) =>
      assert.deepEqual((await convertUrl(`${origin}/disk.img`, ["--format", "raw", "--no-unwrap"])).disk, volume),
    );
    const fault = (): Fault => ({ headers: { "content-type": "text/html" } });
    await withServer({ bytes: disk, fault }, async ({ origin }) => assertSame(await convertUrl(`${origin}/disk.img`)));
  });

  it("sends no credentials or headers after a redirect to another origin (whatwg/fetch#944)", async () => {
    await withTemporaryFolder(async (folder) => {
      const [headers, netrc] = ["headers", "netrc"].map((name) => path.join(folder, name)) as [string, string];
      fs.writeFileSync(headers, "X-Token: hunter2\n");
      fs.writeFileSync(netrc, "machine 127.0.0.1 login me password hunter3\n", { mode: 0o600 });
      await withServer({ bytes: disk, etag: '"v1"' }, async (other) => {
        const fault = (): Fault => ({ status: 302, headers: { location: `${other.origin}/disk.raw` } });
        await withServer({ bytes: disk, fault }, async (server) => {
          assertSame(await convertUrl(`${server.origin}/disk`, ["--header-file", headers, "--netrc-file", netrc]));
          const basic = `Basic ${Buffer.from("me:hunter3").toString("base64")}`;
          const [asked] = server.requests;
          assert.deepEqual([asked?.headers.authorization, asked?.headers["x-token"]], [basic, "hunter2"]);
          assert.ok(other.requests.length > 0);
          assert.doesNotMatch(JSON.stringify(other.requests), /authorization|x-token|hunter/i);
        });
      });
    });
  });

  // kubevirt/containerized-data-importer#4166, kubevirt/containerized-data-importer#1817
  it("trusts a private CA with --cacert or --insecure, and reports a host name mismatch", async () => {
    await withTemporaryFolder(async (folder) => {
      const authority = makeAuthority(folder);
      const ca = path.join(folder, "ca.pem");
      const served = path.join(folder, "served");
      fs.mkdirSync(served);
      fs.writeFileSync(path.join(served, "disk.raw"), disk);
      for (const [names, refusal] of [
        [["IP:127.0.0.1"], undefined],
        [["DNS:images.example"], /the certificate is for DNS:images\.example, not for 127\.0\.0\.1/],
      ] as const) {
        const directives = tlsDirectives(folder, authority.issue(...names));
        await withNginx(served, { directives, listen: "ssl" }, async ({ port }) => {
          const url = `https://127.0.0.1:${port}/disk.raw`;
          assertFails(await convertUrl(url), 5, "SOURCE_TLS", /TLS handshake .* failed: .*--cacert/s);
          const trusted = await convertUrl(url, ["--cacert", ca]);
          if (refusal === undefined) assertSame(trusted);
          else assertFails(trusted, 5, "SOURCE_TLS", refusal);
          assertSame(await convertUrl(url, ["--insecure"]));
        });
      }
    });
  });

  // kubevirt/containerized-data-importer#3684, kubevirt/containerized-data-importer#907
  it("reads --cacert files of any name, and warns about files without a certificate", async () => {
    await withTemporaryFolder(async (folder) => {
      const authority = makeAuthority(folder);
      const trusted = path.join(folder, "trusted");
      fs.mkdirSync(trusted);
      fs.writeFileSync(path.join(trusted, "bundle.txt"), authority.certificate);
      fs.writeFileSync(path.join(trusted, "README"), "nothing to see");
      await withServer({ bytes: disk, etag: '"v1"', tls: authority.issue("IP:127.0.0.1") }, async ({ origin }) => {
        const converted = await convertUrl(`${origin}/disk.raw`, ["--cacert", trusted]);
        assertSame(converted);
        assert.deepEqual(converted.result?.warnings, [
          {
            code: "CERTIFICATES_LEFT_OUT",
            message: `skipped the certificates in ${trusted}/README: no certificate found`,
          },
        ]);
        const missing = await convertUrl(`${origin}/disk.raw`, ["--cacert", path.join(folder, "missing.pem")]);
        assertFails(missing, 2, "USAGE", /--cacert \S+missing\.pem does not exist/);
      });
    });
  });

  // harvester/harvester#9272
  it("uses the credentials in a URL and never prints them", async () => {
    await withTemporaryFolder(async (folder) => {
      fs.writeFileSync(path.join(folder, "disk.raw"), disk);
      fs.writeFileSync(path.join(folder, "users"), "me:{PLAIN}hunter2\n");
      const directives = `auth_basic images; auth_basic_user_file ${folder}/users;`;
      await withNginx(folder, { directives }, async ({ port }) => {
        const right = await convertUrl(`http://me:hunter2@127.0.0.1:${port}/disk.raw?key=hunter3`);
        assertSame(right);
        assert.equal(right.result?.source, `http://127.0.0.1:${port}/disk.raw`);
        const wrong = await convertUrl(`http://me:hunter9@127.0.0.1:${port}/disk.raw?key=hunter3`);
        assertFails(wrong, 5, "SOURCE_DENIED", /returned 401 Unauthorized\. Check the credentials/);
        assert.doesNotMatch([right, wrong].map(({ stdout, stderr }) => stdout + stderr).join(""), /hunter/);
      });
    });
  });

  // kubevirt/containerized-data-importer#3612
  it("suggests docker:// when the URL is a registry's manifest", async () => {
    const challenge = 'Bearer realm="https://auth.example/token",service="registry.example"';
    for (const status of [401, 403]) {
      const fault = (): Fault => ({
        status,
        headers:
          status === 401 ? { "www-authenticate": challenge } : { "docker-distribution-api-version": "registry/2.0" },
      });
      await withServer({ bytes: disk, fault }, async ({ origin }) => {
        const host = origin.slice("http://".length);
        const words = new RegExp(`looks like a container registry: specify the image as docker://${host}/NAME:TAG`);
        assertFails(await convertUrl(`${origin}/v2/fedora/manifests/latest`), 5, "SOURCE_DENIED", words);
      });
    }
  });
});
