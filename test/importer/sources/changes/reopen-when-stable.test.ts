/**
 * Restarts of an import whose file is rewritten, on a clock that does not wait.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { ImportAttempts } from "../../../../importer/processor/attempts.ts";
import { openHttp } from "../../../../importer/sources/http.ts";
import { openTarget } from "../../../../importer/targets/open-target.ts";
import { versionsOf } from "../../../support/builders/downloads.ts";
import { noise } from "../../../support/builders/noise.ts";
import { plainRun } from "../../../support/drivers/run-options.ts";
import { withClient } from "../../../support/fakes/http-client.ts";
import { withServer } from "../../../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireTools } from "../../../support/tools.ts";
import { parseChecksum } from "../../../../importer/io/checksum.ts";

const [OLD, NEXT] = [noise(0, 6 * MIB), noise(1, 6 * MIB)];

const justWritten = (bytes, etag) => ({
  bytes,
  headers: { etag: `"${etag}"`, "last-modified": new Date().toUTCString() },
});

/** @param fault is given the number of plain GETs so far, of all requests, and of seconds waited */
function importFrom(fault, options = {}) {
  let gets = 0;
  let clock;
  const settings = {
    bytes: OLD,
    etag: '"old"',
    fault: (number, { headers }) =>
      fault((gets += Number(headers.range === undefined)), number, Number(clock.ticks()) / 1e9),
  };
  return withTemporaryFolder((folder) =>
    withServer(settings, ({ origin }) =>
      withClient({}, async (client) => {
        ({ clock } = client);
        const open = () => openTarget(path.join(folder, "disk.raw"), {});
        const places = { source: await openHttp(origin, client), target: open(), reopenTarget: open };
        const { phases } = await new ImportAttempts(
          places,
          { ...plainRun, ...options },
          new AbortController().signal,
        ).run();
        const usedRanges = phases.some(({ phase }) => phase === "Convert");
        return { disk: fs.readFileSync(path.join(folder, "disk.raw")), usedRanges, gets };
      }),
    ),
  );
}

describe("a restart", () => {
  for (const [who, requests] of [
    ["an extra connection", 1],
    ["the cut first GET", 2],
  ]) {
    it(`waits until a file has stopped growing if ${who} shows the change`, async () => {
      const { disk } = await importFrom((gets, number) => {
        if (number <= requests) return number === 1 ? { cutAfter: 2 * MIB } : {};
        const length = Math.min(6, gets) * MIB;
        return justWritten(NEXT.subarray(0, length), length);
      });
      assert.ok(disk.equals(NEXT));
    });
  }

  it("uses ranges again, so that it can be resumed", async () => {
    // One date for all requests: another would be a second change.
    const next = justWritten(NEXT, 2);
    const { disk, usedRanges } = await importFrom((_, number) => (number === 1 ? {} : next));
    assert.deepEqual([disk.equals(NEXT), usedRanges], [true, true]);
  });

  it("waits for a file that grows without a date", async () => {
    const { disk } = await importFrom((gets, number) => {
      const length = Math.min(6, gets) * MIB;
      return number === 1 ? {} : { bytes: NEXT.subarray(0, length), headers: { etag: `"${length}"` } };
    });
    assert.ok(disk.equals(NEXT));
  });

  it("after a cut does not wait for a server that sends the time of each request", async () => {
    const { disk, gets } = await importFrom((_, number) => ({
      ...(number === 1 && { cutAfter: MIB }),
      headers: { etag: undefined, "last-modified": new Date(Date.now() + 1000 * number).toUTCString() },
    }));
    assert.deepEqual([disk.equals(OLD), gets], [true, 2]);
  });

  it("does not wait long for servers that have two releases by turns", async () => {
    const { disk } = await importFrom((gets, number) =>
      gets % 2 === 0 || number === 2 ? { bytes: NEXT.subarray(MIB), headers: { etag: '"next"' } } : {},
    );
    assert.ok(disk.equals(OLD));
  });

  it("follows a checksummed archive that has grown", { skip: requireTools("zip") }, async () => {
    const { files, disks } = versionsOf("zip");
    const shorter = files[0].subarray(0, -1);
    const { disk } = await importFrom((_, number) =>
      number === 1 ? justWritten(shorter, 1) : justWritten(files[1], 2),
    );
    assert.ok(disk.equals(disks[1]));
  });

  it("fails if a file of one size goes on changing", async () => {
    const changing = importFrom((_, number) => justWritten(NEXT, number));
    await assert.rejects(changing, { code: "SOURCE_CHANGED", message: /still being written/ });
  });

  it(
    "is not needed for an archive that is new for every request, and checks itself",
    { skip: requireTools("zip") },
    async () => {
      const { files, disks } = versionsOf("zip");
      const { disk, gets } = await importFrom((_, number) => justWritten(files[0], number));
      assert.deepEqual([disk.equals(disks[0]), gets], [true, 1]);
    },
  );
});

describe("a file that is still being copied to its server", () => {
  const whole = OLD.subarray(0, MIB);
  const checksum = parseChecksum(`sha256:${createHash("sha256").update(whole).digest("hex")}`);
  for (const [what, file, options] of [
    ["a raw disk", whole],
    ["gzip", gzipSync(whole)],
    ["a disk with a checksum", whole, { checksum }],
  ] as const) {
    it(`is waited for: ${what}`, async () => {
      for (const ignoresRange of [false, true]) {
        const growing = (_, number) => ({
          bytes: file.subarray(0, number * 300 * 1024),
          headers: { etag: undefined, "last-modified": new Date().toUTCString() },
          ignoresRange,
        });
        assert.ok((await importFrom(growing, options)).disk.equals(whole));
      }
    });
  }

  it("is waited for if it had its final length from the start", async () => {
    const half = Buffer.from(OLD).fill(0, MIB);
    const { disk } = await importFrom((_, number) => (number <= 2 ? justWritten(half, 1) : justWritten(OLD, 2)));
    assert.ok(disk.equals(OLD));
  });

  it("is noticed behind a request limit", async () => {
    const { disk } = await importFrom((_, number) =>
      number === 1 ? justWritten(whole.subarray(0, 4096), 1) : number < 5 ? { status: 429 } : justWritten(whole, 2),
    );
    assert.ok(disk.equals(whole));
  });

  it("is not assumed if every date is that of the request, under one ETag", async () => {
    const scripted = (_, number) => {
      const date = new Date(Date.now() + 5000 * number).toUTCString();
      return { headers: { date, "last-modified": date }, ...(number === 1 && { cutAfter: 2 * MIB }) };
    };
    const { disk, gets } = await importFrom(scripted, { strict: true });
    assert.deepEqual([disk.equals(OLD), gets], [true, 1]);
  });
});

describe("a new file that is replaced after its download, in strict mode", () => {
  const [first, second] = [OLD.subarray(0, 4096), NEXT.subarray(0, 8192)];

  it("is kept if a second reading gives the same disk", async () => {
    const [phases, next] = [[], justWritten(OLD, 2)];
    const [old, onPhase] = [justWritten(OLD, 1), (phase) => phases.push(phase)];
    const { disk, gets } = await importFrom(() => (phases.includes("Complete") ? next : old), {
      strict: true,
      onPhase,
    });
    assert.deepEqual([disk.equals(OLD), gets > 1, phases.lastIndexOf("Info")], [true, true, 0]);
  });

  it("is imported again if its bytes differ", async () => {
    const [phases, next] = [[], justWritten(NEXT, 2)];
    const [old, onPhase] = [justWritten(OLD, 1), (phase) => phases.push(phase)];
    const { disk } = await importFrom(() => (phases.includes("Complete") ? next : old), { strict: true, onPhase });
    assert.ok(disk.equals(NEXT));
  });

  it("fails if it changes again within a minute", async () => {
    const versions = [first, second, NEXT].map((bytes, at) => justWritten(bytes, at));
    const pausing = (_, number, seconds) => versions[number === 1 ? 0 : seconds < 40 ? 1 : 2];
    await assert.rejects(importFrom(pausing, { strict: true }), /still being written/);
  });
});
