/**
 * Whole imports from servers whose files change, or that continue a download in an unusual way.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { MIB } from "../../formats/bytes.ts";
import { convert } from "../../importer/index.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const diskOf = (length) => randomBytes(length).fill(0, 0, 512);

async function assertImports(settings, disk, restarts) {
  await withTemporaryFolder(async (folder) => {
    const target = path.join(folder, "disk.raw");
    const { warnings } = await withServer(
      { etag: '"1"', ...settings },
      async ({ origin }) => await convert(`${origin}/disk`, target, { threads: 1, env: isolatedEnv() }),
    );
    assert.ok(fs.readFileSync(target).equals(disk));
    assert.equal(warnings.filter(({ code }) => code === "SOURCE_RESTARTED").length, restarts);
  });
}

describe("a response of another version", () => {
  const [old, next] = [diskOf(8 * MIB), diskOf(8 * MIB)];

  it("restarts the import, since the first GET may be reading a file that is overwritten", async () => {
    const mixed = Buffer.concat([old.subarray(0, 2 * MIB), next.subarray(2 * MIB)]);
    const fault = (number) => (number === 1 ? { bytes: mixed } : { headers: { etag: '"2"' } });
    await assertImports({ bytes: next, fault }, next, 1);
  });

  it("restarts it only once if the ETag changes with every request", async () => {
    await assertImports({ bytes: old, fault: (number) => ({ headers: { etag: `"${number}"` } }) }, old, 1);
  });

  it("restarts it only once the file has stopped growing", async () => {
    const written = (bytes) => ({
      bytes,
      headers: { etag: `"${bytes.length}"`, "last-modified": new Date().toUTCString() },
    });
    let gets = 0;
    const fault = (number, { headers }) => {
      gets += Number(headers.range === undefined);
      return number === 1 ? {} : written(gets < 3 ? next.subarray(0, MIB) : next);
    };
    await assertImports({ bytes: old, fault }, next, 1);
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
      await assertImports({ bytes, fault: (number) => ({ headers: { etag: `"${number}"` } }) }, old, 1);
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
