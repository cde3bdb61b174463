/**
 * The network options of the command line: their effect, and that they leak no secret.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import * as compare from "../../cmd/compare.ts";
import * as convert from "../../cmd/convert.ts";
import type { ConvertJson } from "../../cmd/convert.ts";
import type { Inspection } from "../../importer/api/types.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { runCommand } from "../support/process/command-io.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withServer, type Fault } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import * as inspect from "../../cmd/inspect.ts";
import * as map from "../../cmd/map.ts";

const SECRET = "hunter2";
const disk = baseDisk(1024 * 1024);

/** Calls `use` with --header-file and --netrc-file options whose files hold the secret. */
async function withSecrets(use: (folder: string, options: readonly string[]) => Promise<void>): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const [headers, netrc] = ["headers", "netrc"].map((name) => path.join(folder, name)) as [string, string];
    fs.writeFileSync(headers, `# for the mirror\nX-Token: ${SECRET}\nCookie: id=${SECRET}\n`);
    fs.writeFileSync(netrc, `machine 127.0.0.1 login ${SECRET} password ${SECRET}\n`, { mode: 0o600 });
    await use(folder, ["--header-file", headers, "--netrc-file", netrc]);
  });
}

describe("network options", () => {
  it("are listed in their own help group by every command that opens an image", async () => {
    for (const command of [convert, inspect, map, compare]) {
      const { stdout } = await runCommand(command, ["--help"]);
      const group = stdout.split("\n\n").find((part) => part.startsWith("Network options:"));
      const named = [...(group ?? "").matchAll(/^ {2}--([a-z-]+)/gm)].map(([, name]) => name);
      assert.deepEqual(named, [
        "source",
        "region",
        "architecture",
        "cacert",
        "cert",
        "key",
        "thumbprint",
        "insecure",
        "header-file",
        "netrc-file",
        "limit-rate",
        "connections",
        "stall-timeout",
        "outage-timeout",
      ]);
    }
  });

  it("--header-file and --netrc-file are sent by convert, inspect, map and compare", async () => {
    await withSecrets(async (folder, options) => {
      const local = path.join(folder, "disk.raw");
      fs.writeFileSync(local, disk);
      const basic = `Basic ${Buffer.from(`${SECRET}:${SECRET}`).toString("base64")}`;
      await withServer({ bytes: disk, etag: '"v1"' }, async ({ origin, requests }) => {
        const url = `${origin}/disk.raw`;
        for (const [command, args] of [
          [convert, [url, "null:"]],
          [inspect, [url]],
          [map, ["--json", url]],
          [compare, [url, local]],
        ] as const) {
          const before = requests.length;
          const { status, stderr } = await runCommand(command, [...options, ...args]);
          assert.equal(status, 0, stderr);
          assert.ok(requests.length > before);
        }
        for (const { headers } of requests) {
          assert.deepEqual(
            [headers.authorization, headers["x-token"], headers.cookie],
            [basic, SECRET, `id=${SECRET}`],
          );
        }
      });
    });
  });

  it("netrc is found through NETRC or HOME, and the URL's credentials take precedence", async () => {
    await withTemporaryFolder(async (folder) => {
      const netrc = path.join(folder, ".netrc");
      fs.writeFileSync(netrc, `machine 127.0.0.1 login a password b\n`, { mode: 0o600 });
      await withServer({ bytes: disk }, async ({ origin, requests }) => {
        const credentialsSent = async (
          url: string,
          env: Readonly<Record<string, string>>,
        ): Promise<string | undefined> => {
          await runCommand(convert, [`${url}/disk`, "null:"], { env });
          const [, encoded = ""] = (requests.at(-1)?.headers.authorization ?? "").split(" ");
          return Buffer.from(encoded, "base64").toString();
        };
        assert.equal(await credentialsSent(origin, { HOME: folder }), "a:b");
        assert.equal(await credentialsSent(origin, { NETRC: netrc }), "a:b");
        assert.equal(await credentialsSent(origin, {}), "");
        assert.equal(await credentialsSent(origin.replace("//", "//c:d@"), { HOME: folder }), "c:d");
      });
    });
  });

  it("a world-readable or malformed netrc gives a warning", async () => {
    await withTemporaryFolder(async (folder) => {
      const netrc = path.join(folder, "netrc");
      await withServer({ bytes: disk }, async ({ origin }) => {
        const warningsOf = async (text: string, mode: number): Promise<string[]> => {
          fs.writeFileSync(netrc, text);
          fs.chmodSync(netrc, mode);
          const args = ["--json", `${origin}/disk`, "null:"];
          const { status, stdout } = await runCommand(convert, args, { env: { NETRC: netrc } });
          assert.equal(status, 0);
          return (JSON.parse(stdout) as ConvertJson).warnings.map(({ code }) => code);
        };
        assert.deepEqual(await warningsOf("machine 127.0.0.1 login a password b", 0o644), ["NETRC_OPEN"]);
        assert.deepEqual(await warningsOf("machine 127.0.0.1 login a password b", 0o600), []);
        assert.deepEqual(await warningsOf("machine elsewhere login a password b", 0o644), []);
        assert.deepEqual(await warningsOf('machine 127.0.0.1 login a password "b', 0o600), ["NETRC_DAMAGED"]);
        const inspected = await runCommand(inspect, ["--json", `${origin}/disk`], { env: { NETRC: netrc } });
        assert.equal((JSON.parse(inspected.stdout) as Inspection).warnings[0]?.code, "NETRC_DAMAGED");
        const mapped = await runCommand(map, [`${origin}/disk`], { env: { NETRC: netrc } });
        assert.match(
          mapped.stderr,
          /^decant: warning: \S+ is not a valid netrc file: .* on line 1 \[NETRC_DAMAGED\]\n$/,
        );
      });
    });
  });

  it("--limit-rate 10M makes 3 MB take at least 0.2 s", async () => {
    await withServer({ bytes: gzipSync(baseDisk(3_072_000), { level: 0 }) }, async ({ origin }) => {
      const args = ["--json", "--limit-rate", "10M", `${origin}/disk`, "null:"];
      const { status, stdout } = await runCommand(convert, args);
      assert.equal(status, 0);
      assert.ok((JSON.parse(stdout) as ConvertJson).seconds >= 0.2);
    });
  });

  it("invalid values exit 2", async () => {
    await withTemporaryFolder(async (folder) => {
      const bad = path.join(folder, "bad");
      fs.writeFileSync(bad, `Authorization Bearer ${SECRET}\n`);
      for (const [args, words] of [
        [["--header-file", bad], /line 1 of \S+bad is not a valid header: expected "Name: value"/],
        [["--header-file", path.join(folder, "none")], /\S+none does not exist/],
        [["--netrc-file", path.join(folder, "none")], /\S+none does not exist/],
        [["--limit-rate", "0"], /at least 1 byte per second/],
        [["--limit-rate", "fast"], /is not a quantity of bytes/],
        [["--stall-timeout", "0"], /a number of seconds up to 86400/],
        [["--stall-timeout", "ten"], /a number of seconds up to 86400/],
        [["--source", "ftp"], /Allowed choices are http, s3, gcs, registry/],
      ] as const) {
        const { status, stderr } = await runCommand(convert, [...args, "http://127.0.0.1:9/disk", "null:"]);
        assert.equal(status, 2, stderr);
        assert.match(stderr, words);
        assert.ok(!stderr.includes(SECRET));
      }
    });
  });

  it("no secret is printed on success or failure, in text or JSON", async () => {
    const faults: readonly (Fault | undefined)[] = [
      undefined,
      { status: 401, headers: { "www-authenticate": `Basic realm="${SECRET}"` } },
      { status: 404, headers: { "x-echo": SECRET } },
      { status: 302, headers: { location: `/disk?other=${SECRET}` } },
      { headers: { etag: '"x"' }, bytes: Buffer.from(`<html>${SECRET}</html>`) },
    ];
    await withSecrets(async (folder, options) => {
      const env = {
        NODE_DEBUG: "", // overrides the developer's setting
        http_proxy: `http://${SECRET}:${SECRET}@127.0.0.1:9`,
        https_proxy: `http://${SECRET}:${SECRET}@127.0.0.1:9`,
        HOME: folder,
      };
      for (const fault of faults) {
        await withServer({ bytes: disk, etag: '"v1"', fault: () => fault }, async ({ origin }) => {
          const url = `${origin.replace("//", `//${SECRET}:${SECRET}@`)}/disk?sig=${SECRET}#${SECRET}`;
          for (const verbosity of [["--progress", "plain"], ["--json"]]) {
            const args = [
              "convert",
              ...options,
              ...verbosity,

              url,
              path.join(folder, "disk.raw"),
              "--force",
            ];
            const { status, stdout, stderr } = await runDecant(args, { env });
            assert.ok(fault === undefined ? status === 0 : status !== 0 && status !== 70, stdout + stderr);
            assert.doesNotMatch(stdout + stderr, new RegExp(SECRET), stdout + stderr);
          }
        });
      }
    });
  });
});
