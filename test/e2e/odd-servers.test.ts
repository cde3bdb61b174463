/**
 * Whole imports from servers whose files change, or that continue a download in an unusual way.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash, randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../formats/helpers/bytes.ts";
import { convert, inspect } from "../../importer/index.ts";
import { versionsOf } from "../support/builders/downloads.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { makeAuthority } from "../support/servers/certificates.ts";
import { withRawServer, write } from "../support/servers/raw-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const diskOf = (length) => randomBytes(length).fill(0, 0, 512);

async function assertImports(settings, disk, restarts) {
  return await withTemporaryFolder(async (folder) => {
    const target = path.join(folder, "disk.raw");
    const { warnings, spilledBytes } = await withServer(
      { etag: '"1"', ...settings },
      async ({ origin }) => await convert(`${origin}/disk`, target, { threads: 1, env: isolatedEnv() }),
    );
    assert.ok(fs.readFileSync(target).equals(disk));
    assert.equal(warnings.filter(({ code }) => code === "SOURCE_RESTARTED").length, restarts);
    return spilledBytes;
  });
}

describe("a response of another version", () => {
  const [old, next] = [diskOf(8 * MIB), diskOf(8 * MIB)];

  it("restarts the import, since the first GET may be reading a file that is overwritten", async () => {
    const mixed = Buffer.concat([old.subarray(0, 2 * MIB), next.subarray(2 * MIB)]);
    const fault = (number) => (number === 1 ? { bytes: mixed } : { headers: { etag: '"2"' } });
    await assertImports({ bytes: next, fault }, next, 0);
  });

  it("ends in one stream if the ETag changes with every request", async () => {
    await assertImports({ bytes: old, fault: (number) => ({ headers: { etag: `"${number}"` } }) }, old, 1);
  });

  it("is not assumed of servers that have had the file for long, each with its own ETag and date", async () => {
    const fault = (number) => ({
      headers: { etag: `"${number}"`, "last-modified": new Date(1e12 + number * 1000).toUTCString() },
    });
    await assertImports({ bytes: old, fault }, old, 0);
  });

  it("is not assumed of a web page that an expired link answers with", async () => {
    const page = {
      status: 200,
      bytes: Buffer.from("expired"),
      headers: { etag: '"page"', "content-type": "text/html" },
    };
    await assertImports({ bytes: old, fault: (number) => (number === 1 ? {} : page) }, old, 0);
  });

  it("does not keep a 7z from being read, whose CRCs vouch for its index", { skip: requireTools("7zz") }, async () => {
    await withTemporaryFolder(async (folder) => {
      fs.writeFileSync(path.join(folder, "disk.img"), old);
      execFileSync("7zz", ["a", "-mx0", "disk.7z", "disk.img"], { cwd: folder });
      const bytes = fs.readFileSync(path.join(folder, "disk.7z"));
      await assertImports({ bytes, fault: (number) => ({ headers: { etag: `"${number}"` } }) }, old, 0);
    });
  });
});

it("chunks that end before the length that stands beside them are a cut", async () => {
  const bytes = diskOf(MIB);
  const short = {
    bytes: bytes.subarray(0, 4096),
    framing: "chunked",
    headers: { "content-length": `${MIB}`, "transfer-encoding": "chunked" },
  };
  await assertImports({ bytes, fault: (number) => (number === 1 ? short : {}) }, bytes, 0);
});

for (const length of [0, 4096]) {
  it(`chunks override a length of ${length} beside them, and a cut there is continued`, async () => {
    const bytes = diskOf(MIB);
    const chunked = { framing: "chunked", headers: { "content-length": `${length}`, "transfer-encoding": "chunked" } };
    for (const first of [chunked, { ...chunked, cutAfter: 4096 }])
      await assertImports({ bytes, fault: (number) => (number === 1 ? first : {}) }, bytes, 0);
  });
}

it("a redirect to another spelling of the URL is no loop", async () => {
  const bytes = diskOf(MIB);
  const locations = { "/disk": "/{1}", "/{1}": "/%7B1%7D" };
  const fault = (_, { url }) => (url in locations ? { status: 307, headers: { location: locations[url] } } : {});
  await assertImports({ bytes, fault }, bytes, 0);
});

describe("a cut download continues", () => {
  const bytes = diskOf(MIB);
  const asStatus200 = ({ range }) => {
    const start = Number(/\d+/.exec(range)[0]);
    const headers = { "content-range": `bytes ${start}-${MIB - 1}/${MIB}` };
    return { bytes: bytes.subarray(start), ignoresRange: true, headers };
  };
  for (const [what, later] of Object.entries({
    "with a range that has the status 200": asStatus200,
    "without If-Range, if the server takes no ETag there": (headers) => ({ ignoresRange: "if-range" in headers }),
  })) {
    it(what, async () => {
      const fault = (number, { headers }) => (number === 1 ? { cutAfter: MIB / 2 } : later(headers));
      await assertImports({ bytes, fault }, bytes, 0);
    });
  }
});

it("a date that varies under one ETag restarts a cut download once, and is then checked by its bytes", async () => {
  const [old, next] = [diskOf(MIB), diskOf(MIB)];
  const fault = (number) => ({
    ...(number < 4 && { cutAfter: MIB / 2 }),
    headers: { "last-modified": new Date(1e12 + number * 1000).toUTCString() },
  });
  await assertImports({ bytes: old, fault }, old, 1);
  const replaced = (number) => ({ ...fault(number), bytes: number < 4 ? old : next });
  await assert.rejects(assertImports({ bytes: old, fault: replaced }, old, 1), { code: "SOURCE_CHANGED" });
});

it("a file without a validator that changes just after its sample was compared is read again", async () => {
  const [old, next] = [diskOf(3 * MIB), diskOf(3 * MIB)].map((disk) => disk.fill(0, MIB, 2 * MIB));
  // The cut GET, a range of zeros, the sample, and then the range that continues.
  const fault = (number) => (number === 1 ? { cutAfter: 1.5 * MIB } : { bytes: number < 4 ? old : next });
  await assertImports({ bytes: old, etag: undefined, fault }, next, 1);
});

it("the user info of a redirect goes to its server, with every range and to nobody else", async () => {
  const bytes = diskOf(MIB);
  const login = `Basic ${btoa("user:p@ss")}`;
  await withServer(
    { bytes, etag: '"1"', fault: (number) => (number === 1 ? { cutAfter: 1000 } : {}) },
    async (last) => {
      const onward = (_, { url, headers }) =>
        headers.authorization === login
          ? { status: 302, headers: { location: url === "/a" ? "/b" : last.origin } }
          : { status: 401 };
      await withServer({ bytes, fault: onward }, async ({ origin }) => {
        const location = `${origin.replace("//", "//user:p%40ss@")}/a`;
        await assertImports({ bytes, fault: () => ({ status: 302, headers: { location } }) }, bytes, 0);
      });
      assert.deepEqual(
        last.requests.map(({ headers }) => headers.authorization),
        [undefined, undefined],
      );
    },
  );
  const guarded = (number, { headers }) => {
    if (number === 1) return { status: 302, headers: { location: `http://user:p%40ss@${headers.host}/disk` } };
    return headers.authorization === login ? { ...(number === 2 && { cutAfter: 1000 }) } : { status: 401 };
  };
  await assertImports({ bytes, fault: guarded }, bytes, 0);
});

describe("a 7z whose index", { skip: requireTools("7zz") }, () => {
  for (const [what, fault, isSpilled] of [
    ["no range can fetch is spilled", { ignoresRange: true }, true],
    ["an expired link denies is spilled", { status: 403 }, true],
    ["comes after a 503 needs no spill file", { status: 503 }, false],
  ]) {
    it(what, async () => {
      const { files, disks } = versionsOf("7z");
      let left = isSpilled ? Infinity : 2;
      const settings = { bytes: files[0], fault: (_, { headers }) => (headers.range && left-- > 0 ? fault : {}) };
      assert.equal(await assertImports(settings, disks[0], 0), isSpilled ? files[0].length : 0);
    });
  }
});

describe("a body without a length over TLS", { skip: requireTools("openssl") }, () => {
  const disk = diskOf(MIB);
  for (const [what, body, end, options, codes] of [
    ["is whole if close_notify ends it", disk, "end", {}, []],
    [
      "may be cut without close_notify",
      disk,
      "destroy",
      { accept: "SOURCE_END_UNCONFIRMED" },
      ["SOURCE_END_UNCONFIRMED"],
    ],
    ["is whole if its wrapper says so", gzipSync(disk), "destroy", {}, []],
    ["is whole if its checksum matches", disk, "destroy", { checksum: hash("sha256", disk) }, []],
  ] as const) {
    it(what, () =>
      withTemporaryFolder(async (folder) => {
        const tls = makeAuthority(folder).issue("IP:127.0.0.1");
        const answer = async (socket) => {
          await write(socket, Buffer.concat([Buffer.from("HTTP/1.0 200 OK\r\n\r\n"), body]));
          socket[end]();
        };
        const all = { ...options, cacert: path.join(folder, "ca.pem"), env: isolatedEnv() };
        const { warnings } = await withRawServer({ tls, answer }, ({ origin }) => convert(origin, "null:", all));
        assert.deepEqual(
          warnings.map(({ code }) => code),
          codes,
        );
      }),
    );
  }
});

it("inspect finds the size of a file whose ranges have the status 200", async () => {
  const bytes = diskOf(5 * MIB);
  const fault = (_, { headers }) => {
    const [start, last] = headers.range.match(/\d+/g).map(Number);
    const range = { "content-range": `bytes ${start}-${last}/${bytes.length}` };
    return { bytes: bytes.subarray(start, last + 1), ignoresRange: true, headers: range };
  };
  const found = await withServer({ bytes, etag: '"1"', fault }, ({ origin }) =>
    inspect(origin, { env: isolatedEnv() }),
  );
  assert.equal(found.storedSize, bytes.length);
});
