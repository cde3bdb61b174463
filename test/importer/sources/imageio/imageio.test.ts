import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { errorText } from "../../../../importer/contract/outcome.ts";
import { Interrupted, SourceError, UsageError } from "../../../../importer/errors.ts";
import { defaultHttpOptions } from "../../../../importer/http/http-options.ts";
import { openImageio, type ImageioOptions } from "../../../../importer/sources/imageio/imageio.ts";
import type { Source } from "../../../../importer/sources/source.ts";
import { baseDisk } from "../../../support/builders/base-disk.ts";
import { runEngineOnSource } from "../../../support/drivers/run-engine.ts";
import { readAll } from "../../../support/fakes/http-client.ts";
import { recordingClock, type RecordingClock } from "../../../support/fakes/recording-clock.ts";
import { makeAuthority } from "../../../support/servers/certificates.ts";
import { withServer } from "../../../support/servers/misbehaving-server.ts";
import {
  DISK_ID,
  PASSWORD,
  USER,
  withOvirt,
  type Call,
  type EngineSettings,
  type OvirtStub,
} from "../../../support/servers/ovirt-engine.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireTools } from "../../../support/tools.ts";
import { requireHoles } from "../../../support/system/capabilities.ts";
import { Warnings } from "../../../../importer/warnings.ts";
import { outagePolicy } from "../../../../importer/http/timing/outage.ts";

const DISK = baseDisk(2 * 1024 * 1024);
const KEEP_ALIVE_MS = 30_000;

interface Opened {
  readonly stub: OvirtStub;
  readonly clock: RecordingClock;
  readonly open: (changes?: Partial<ImageioOptions>) => Promise<Source>;
}

async function withEngine<T>(settings: Partial<EngineSettings>, use: (opened: Opened) => Promise<T>): Promise<T> {
  return await withOvirt({ disk: DISK, ...settings }, async (stub) => {
    const clock = recordingClock(KEEP_ALIVE_MS);
    const sources: Source[] = [];
    const open = async (changes: Partial<ImageioOptions> = {}): Promise<Source> => {
      const source = await openImageio({
        http: defaultHttpOptions,
        endpoint: stub.endpoint,
        user: USER,
        password: PASSWORD,
        diskId: DISK_ID,
        signal: new AbortController().signal,
        clock,
        ...changes,
      });
      sources.push(source);
      return source;
    };
    try {
      const result = await use({ stub, clock, open });
      assert.deepEqual(stub.complaints, []);
      return result;
    } finally {
      for (const source of sources) await source.finish?.(false);
    }
  });
}

function isImage({ what }: Call): boolean {
  return /^GET \/images\/[^/]+$/.test(what);
}

/** The calls that match `words`, with tickets and IDs replaced by placeholders. */
function calls(stub: OvirtStub, words: RegExp): string[] {
  return stub.calls
    .map(({ what }) => what.replace(/ticket-\w+/, "TICKET").replace(/[\da-f-]{36}/, "ID"))
    .filter((what) => words.test(what));
}

function fails(stub: OvirtStub, code: string, words: RegExp) {
  return (error: unknown): boolean => {
    assert.ok(error instanceof SourceError, String(error));
    assert.equal(error.code, code, error.message);
    assert.match(errorText(error), words);
    const shown = `${errorText(error)} ${JSON.stringify(error.context)} ${String(error.stack)}`;
    for (const secret of stub.secrets) assert.ok(!shown.includes(secret), shown);
    return true;
  };
}

describe("source: imageio", () => {
  it("copies a disk as it is, whatever signature its guest wrote at the start", async () => {
    for (const sample of ["QFI\xfb\0\0\0\x03", "\x1f\x8b\x08\0", "Rar!\x1a\x07\0"]) {
      const disk = Buffer.from(DISK);
      disk.write(sample, "latin1");
      await withEngine({ disk }, ({ open }) =>
        withTemporaryFolder(async (folder) => {
          assert.equal((await runEngineOnSource(await open(), { folder })).error, undefined);
          assert.ok(fs.readFileSync(path.join(folder, "disk.raw")).equals(disk));
        }),
      );
    }
  });

  it("fetches only the data extents, then finalizes the transfer and logs out", async () => {
    await withEngine({}, async ({ stub, open }) => {
      const warnings = new Warnings();
      const source = await open({ warnings });
      assert.equal(source.size, DISK.length);
      assert.equal(source.name, `disk ${DISK_ID} of ${new URL(stub.origin).host}`);
      assert.ok((await readAll(source.stream())).equals(DISK));
      await source.finish?.(true);
      assert.deepEqual(warnings.all, []);
      assert.equal(stub.ended(), "finalize");
      assert.equal(stub.tokensInUse(), 0);
      assert.deepEqual(calls(stub, /^(?!GET \/images\/TICKET$)/), [
        "POST /ovirt-engine/sso/oauth/token",
        "GET /ovirt-engine/api/disks/ID",
        "POST /ovirt-engine/api/imagetransfers",
        "OPTIONS /images/TICKET",
        "GET /images/TICKET/extents",
        "GET /ovirt-engine/api/imagetransfers/ID",
        "POST /ovirt-engine/api/imagetransfers/ID/finalize",
        "POST /ovirt-engine/services/sso-logout",
      ]);
      const fetched = stub.calls.filter(({ range }) => range !== undefined).map(({ range }) => lengthOf(range ?? ""));
      const total = fetched.reduce((sum, length) => sum + length, 0);
      assert.ok(total > 500_000 && total < DISK.length / 2, `${total}`);
    });
  });

  it("writes a sparse disk and finalizes the transfer", { skip: requireHoles() }, async () => {
    await withTemporaryFolder(async (folder) => {
      await withEngine({}, async ({ stub, open }) => {
        const { code, report, disk } = await runEngineOnSource(await open(), { folder });
        assert.deepEqual([code, report?.format, report?.warnings], [undefined, "raw", []]);
        assert.ok(disk?.equals(DISK) === true);
        const { blocks } = fs.statSync(path.join(folder, "disk.raw"));
        assert.ok(blocks * 512 < DISK.length / 2, `${blocks}`);
        assert.equal(stub.ended(), "finalize");
      });
    });
  });

  it("cancels the transfer after a failed or interrupted import", async () => {
    await withTemporaryFolder(async (folder) => {
      const fault = (call: Call) => (isImage(call) && call.number > 1 ? { status: 403 } : undefined);
      await withEngine({ fault }, async ({ stub, open }) => {
        assert.equal((await runEngineOnSource(await open(), { folder })).code, "SOURCE_UNAVAILABLE");
        assert.deepEqual([stub.ended(), stub.tokensInUse()], ["cancel", 0]);
      });
      const stop = new AbortController();
      const stops = (call: Call): undefined => {
        if (isImage(call) && call.number > 1) stop.abort();
      };
      await withEngine({ fault: stops }, async ({ stub, open }) => {
        assert.equal((await runEngineOnSource(await open(), { folder, signal: stop.signal })).code, "INTERRUPTED");
        assert.deepEqual([stub.ended(), stub.tokensInUse()], ["cancel", 0]);
      });
      assert.deepEqual(fs.readdirSync(folder), []);
    });
  });

  it("streams the whole disk if extents are unavailable", async () => {
    const old = (what: string, status: number) => ({
      fault: (call: Call) => (call.what.startsWith(what) ? { status } : undefined),
    });
    const ways: Partial<EngineSettings>[] = [
      { features: ["checksum"] },
      old("OPTIONS", 405),
      { fault: ({ what }) => (what.startsWith("OPTIONS") ? { body: "[" } : undefined) },
      { fault: ({ what }) => (what.endsWith("/extents") ? { status: 404 } : undefined) },
      { extents: `[${" ".repeat(16 * 1024 * 1024)}]` },
    ];
    for (const way of ways) {
      await withEngine(way, async ({ stub, open }) => {
        const source = await open();
        assert.equal(source.size, DISK.length);
        assert.ok((await readAll(source.stream())).equals(DISK));
        assert.deepEqual(
          stub.calls.filter(({ range }) => range !== undefined),
          [],
        );
      });
    }
  });

  it("resumes a dropped connection, with and without extents", async () => {
    const cutAt = (wanted: number) => (call: Call) =>
      isImage(call) && call.number === wanted ? { cutAfter: 100_000 } : undefined;
    await withEngine({ maxReaders: 1, fault: cutAt(2) }, async ({ stub, open }) => {
      const source = await open();
      assert.ok((await readAll(source.stream())).equals(DISK));
      assert.equal(source.resumes?.(), 1);
      const [, cut = "", rest = ""] = stub.calls.filter(isImage).map(({ range }) => range);
      assert.ok(lengthOf(rest) < lengthOf(cut) && rest.endsWith(cut.split("-")[1] ?? "?"), `${cut} ${rest}`);
    });
    await withEngine({ features: [], fault: cutAt(1) }, async ({ open }) => {
      const source = await open();
      assert.ok((await readAll(source.stream())).equals(DISK));
      assert.equal(source.resumes?.(), 1);
    });
  });

  it("uses the ticket's size if the host's volume is larger", async () => {
    const ticketSize = DISK.length - 300_032;
    await withEngine({ ticketSize }, async ({ open }) => {
      const source = await open();
      assert.equal(source.size, ticketSize);
      assert.ok((await readAll(source.stream())).equals(DISK.subarray(0, ticketSize)));
    });
  });

  it("waits while the disk is locked and the transfer is initializing", async () => {
    await withEngine({ lockedTimes: 2, phases: ["initializing", "initializing", "transferring"] }, async (opened) => {
      const { stub, clock, open } = opened;
      const source = await open();
      assert.deepEqual(clock.delays.slice(0, 4), [15_000, 15_000, 1000, 1000]);
      assert.ok((await readAll(source.stream())).equals(DISK));
      assert.equal(calls(stub, /^POST .*imagetransfers$/).length, 3);
    });
  });

  it("says what it waits for, and gives the list of extents longer than the stall timeout", async ({ mock }) => {
    const [outage, waits] = [outagePolicy(), new Set()];
    let isOpen = false;
    const fault = ({ what }: Call) => {
      if (isOpen) return undefined;
      mock.timers.tick(what.endsWith("/extents") ? 59 * 60_000 : 3000);
      waits.add(outage.waitingFor);
      return undefined;
    };
    await withEngine({ lockedTimes: 1, phases: ["initializing", "transferring"], fault }, async ({ stub, open }) => {
      mock.timers.enable({ apis: ["setTimeout"] });
      await open({ http: { ...defaultHttpOptions, outage } }).finally(() => mock.timers.reset());
      isOpen = true;
      assert.deepEqual([...waits].filter(Boolean), [
        "oVirt to release the locked disk",
        "oVirt to prepare the transfer",
        "oVirt to list the disk's extents",
      ]);
      assert.deepEqual([outage.waitingFor, calls(stub, /extents/).length], [undefined, 1]);
    });
  });

  it("uses the proxy URL if there is no transfer URL", async () => {
    await withEngine({ urls: (url) => `<proxy_url>${url}</proxy_url>` }, async ({ open }) => {
      assert.ok((await readAll((await open()).stream())).equals(DISK));
    });
  });

  it("falls back to the proxy when the host drops connections", async () => {
    await withServer({ bytes: DISK, fault: () => ({ hangsUp: true }) }, async (host) => {
      const urls = (url: string) => `<transfer_url>${host.origin}/images/t</transfer_url><proxy_url>${url}</proxy_url>`;
      await withEngine({ urls }, async ({ open }) => {
        assert.ok((await readAll((await open()).stream())).equals(DISK));
        assert.ok(host.requests.length > 0);
      });
    });
  });

  it("logs in again when the token has expired", async () => {
    const fault = ({ what, number }: Call) =>
      what.includes("/imagetransfers/") && number === 1 ? { expires: true as const } : undefined;
    await withEngine({ fault }, async ({ stub, open }) => {
      const source = await open();
      await source.finish?.(true);
      assert.equal(stub.ended(), "finalize");
      assert.equal(calls(stub, /oauth/).length, 3);
    });
  });

  it("extends the transfer only while it is idle", async () => {
    await withEngine({}, async ({ stub, clock, open }) => {
      const source = await open();
      assert.equal(calls(stub, /extend/).length, 0);
      clock.release();
      while (calls(stub, /extend/).length === 0 || clock.delays.filter((ms) => ms === KEEP_ALIVE_MS).length < 2) {
        await new Promise((resolve) => setImmediate(resolve));
      }
      assert.equal(stub.calls.at(-1)?.range, "bytes=0-511");
      await readAll(source.stream());
      clock.release();
      while (clock.delays.filter((ms) => ms === KEEP_ALIVE_MS).length < 3)
        await new Promise((resolve) => setImmediate(resolve));
      assert.equal(calls(stub, /extend/).length, 1);
    });
  });

  it("reports a rejected login, a missing disk and a refused transfer without secrets", async () => {
    await withEngine({}, async ({ stub, open }) => {
      await assert.rejects(open({ password: "wrong" }), (error: unknown) => {
        assert.ok(!errorText(error).includes("wrong "), errorText(error));
        return fails(
          stub,
          "SOURCE_DENIED",
          /rejected the login: Cannot authenticate user 'admin@internal'.*e\.g\. admin@internal/,
        )(error);
      });
      await assert.rejects(open({ diskId: "else" }), fails(stub, "SOURCE_NOT_FOUND", /^disk else not found/));
      assert.equal(stub.tokensInUse(), 0);
      await assert.rejects(open({ endpoint: "ftp://host" }), UsageError);
      await assert.rejects(open({ snapshot: "a" }), fails(stub, "SOURCE_NOT_FOUND", /has no snapshot "a"/));
    });
    const faultXml = "<fault><reason>Operation Failed</reason><detail>[Too many transfers]</detail></fault>";
    const fault = ({ what }: Call) => (what.endsWith("imagetransfers") ? { status: 409, body: faultXml } : undefined);
    await withEngine({ fault }, async ({ stub, open }) => {
      await assert.rejects(
        open(),
        fails(stub, "SOURCE_UNAVAILABLE", /did not create an image transfer: Operation Failed: \[Too many/),
      );
      assert.equal(stub.tokensInUse(), 0);
    });
  });

  it("fails if an API endpoint returns an HTML page", async () => {
    const page = { status: 200, body: "<html>Welcome</html>" };
    for (const [path, code, words] of [
      ["oauth/token", "SOURCE_UNAVAILABLE", /returned no token/],
      ["/disks/", "SOURCE_NOT_FOUND", /not found/],
      ["imagetransfers", "SOURCE_UNAVAILABLE", /did not create an image transfer/],
    ] as const) {
      await withEngine({ fault: ({ what }) => (what.includes(path) ? page : undefined) }, async ({ stub, open }) => {
        await assert.rejects(open(), fails(stub, code, words));
      });
    }
  });

  it("fails, cancelling where possible, if the transfer does not start or has no usable URL", async () => {
    for (const [phases, words] of [
      [["initializing", "paused_system"], /phase is paused_system/],
      [["finished_failure"], /phase is finished_failure/],
    ] as const) {
      await withEngine({ phases }, async ({ stub, open }) => {
        await assert.rejects(open(), fails(stub, "SOURCE_UNAVAILABLE", words));
        assert.equal(stub.ended(), phases.length === 2 ? "cancel" : undefined);
      });
    }
    const gone = {
      phases: ["initializing"],
      fault: ({ what }: Call) => (/^GET .*imagetransfers\//.test(what) ? { status: 404 } : undefined),
    };
    await withEngine(gone, async ({ stub, open }) => {
      await assert.rejects(open(), fails(stub, "SOURCE_UNAVAILABLE", /disappeared/));
    });
    await withEngine({ urls: () => "" }, async ({ stub, open }) => {
      await assert.rejects(open(), fails(stub, "SOURCE_UNAVAILABLE", /has no URL/));
      assert.equal(stub.ended(), "cancel");
    });
    await withEngine(
      { urls: () => "<transfer_url>nbd://host/ticket-74ca180f</transfer_url>" },
      async ({ stub, open }) => {
        await assert.rejects(open(), fails(stub, "SOURCE_UNAVAILABLE", /URL that is not http or https/));
        assert.equal(stub.ended(), "cancel");
      },
    );
  });

  it("cancels the transfer if the extent list is invalid", async () => {
    const disk = { start: 0, length: DISK.length, zero: false };
    for (const extents of [
      "{}",
      "[",
      "[null]",
      JSON.stringify([{ ...disk, start: -1 }]),
      JSON.stringify([{ ...disk, zero: "no" }]),
      JSON.stringify([
        { ...disk, length: 4096 },
        { ...disk, start: 8192 },
      ]),
      JSON.stringify([{ ...disk, length: 2 ** 53 }]),
    ]) {
      await withEngine({ extents }, async ({ stub, open }) => {
        await assert.rejects(open(), fails(stub, "SOURCE_UNAVAILABLE", /invalid extent list/));
        assert.equal(stub.ended(), "cancel");
        assert.equal(stub.tokensInUse(), 0);
      });
    }
  });

  it("reports that the transfer ended if a range gets 403 or 404", async () => {
    for (const status of [403, 404]) {
      const fault = ({ range = "" }: Call) => (range.length > "bytes=0-0".length ? { status } : undefined);
      await withEngine({ fault }, async ({ stub, open }) => {
        const source = await open();
        await assert.rejects(
          readAll(source.stream()),
          fails(stub, "SOURCE_UNAVAILABLE", /transfer of disk .* ended before/),
        );
        await source.finish?.(false);
        assert.equal(stub.ended(), "cancel");
      });
    }
  });

  it("rejects a range response with the wrong Content-Length", async () => {
    const fault = ({ range = "" }: Call) =>
      range.length > "bytes=0-0".length ? { headers: { "content-length": "5" } } : undefined;
    await withEngine({ fault }, async ({ stub, open }) => {
      const source = await open();
      await assert.rejects(readAll(source.stream()), fails(stub, "SOURCE_UNAVAILABLE", /different range/));
    });
  });

  it("tries ten times to finalize, and then warns that the disk stays locked", async () => {
    const busy = (upTo: number) => ({
      fault: ({ what, number }: Call) =>
        /(imagetransfers\/[\w-]+|finalize|cancel)$/.test(what) && number <= upTo ? { status: 503 } : undefined,
    });
    await withEngine(busy(4), async ({ stub, clock, open }) => {
      const warnings = new Warnings();
      const source = await open({ warnings });
      await source.finish?.(true);
      assert.equal(stub.ended(), "finalize");
      // The first finalize took effect although its response was an error.
      assert.equal(clock.delays.filter((ms) => ms === 2000).length, 5);
      assert.deepEqual(warnings.all, []);
    });
    await withEngine(busy(100), async ({ stub, clock, open }) => {
      const warnings = new Warnings();
      const source = await open({ warnings });
      await source.finish?.(true);
      assert.equal(clock.delays.filter((ms) => ms === 2000).length, 9);
      const [warning] = warnings.all;
      assert.equal(warning?.code, "IMAGEIO_TRANSFER_LEFT");
      assert.match(warning.message, /cannot end image transfer .* stays locked/);
      for (const secret of stub.secrets) assert.ok(!warning.message.includes(secret));
    });
  });

  it("neither finalizes nor cancels a transfer that has ended", async () => {
    for (const phase of ["finished_success", "cancelled_user", "finalizing_cleanup", "gone"]) {
      const fault = ({ what }: Call) =>
        phase === "gone" && /^GET .*imagetransfers\//.test(what) ? { status: 404 } : undefined;
      await withEngine({ phases: ["transferring", phase], fault }, async ({ stub, open }) => {
        await (await open()).finish?.(true);
        assert.equal(stub.ended(), undefined);
        assert.equal(calls(stub, /finalize|cancel/).length, 0);
      });
    }
  });

  it("cancels a paused transfer even after success, and one that was closed unread", async () => {
    await withEngine({ phases: ["transferring", "paused_system"] }, async ({ stub, open }) => {
      await (await open()).finish?.(true);
      assert.equal(stub.ended(), "cancel");
    });
    await withEngine({}, async ({ stub, open }) => {
      const source = await open();
      source.close();
      await source.finish?.(false);
      assert.equal(stub.ended(), "cancel");
      assert.equal(await source.stream().read(new Uint8Array(9)), 0);
    });
  });

  it("cancels the transfer and logs out if it is aborted while opening", async () => {
    for (const settings of [{ lockedTimes: Infinity }, { phases: ["initializing"] }]) {
      const stop = new AbortController();
      const fault = ({ number }: Call): undefined => {
        if (number === 3) stop.abort();
      };
      await withEngine({ ...settings, fault }, async ({ stub, open }) => {
        await assert.rejects(open({ signal: stop.signal }), Interrupted);
        assert.equal(stub.ended(), "phases" in settings ? "cancel" : undefined);
        assert.equal(stub.tokensInUse(), 0);
      });
    }
    const stop = new AbortController();
    const fault = ({ what }: Call): undefined => {
      if (what.endsWith("/extents")) stop.abort();
    };
    await withEngine({ fault }, async ({ stub, open }) => {
      await assert.rejects(open({ signal: stop.signal }), Interrupted);
      assert.equal(stub.ended(), "cancel");
    });
  });

  it(
    "verifies the engine's certificate, and rejects an http transfer URL from an https engine",
    { skip: requireTools("openssl") },
    async () => {
      await withTemporaryFolder(async (folder) => {
        const authority = makeAuthority(folder);
        const tls = authority.issue("IP:127.0.0.1");
        const trusted = path.join(folder, "trusted");
        fs.mkdirSync(trusted);
        fs.writeFileSync(path.join(trusted, "ca.pem"), authority.certificate);
        const http = { ...defaultHttpOptions, trust: { folders: [trusted], insecure: false } };
        await withEngine({ tls }, async ({ stub, open }) => {
          assert.ok((await readAll((await open({ http })).stream())).equals(DISK));
          await assert.rejects(open(), fails(stub, "SOURCE_TLS", /TLS handshake .* failed/));
        });
        const plain = (url: string): string => `<transfer_url>${url.replace("https", "http")}</transfer_url>`;
        await withEngine({ tls, urls: plain }, async ({ stub, open }) => {
          await assert.rejects(open({ http }), fails(stub, "SOURCE_TLS", /served without encryption/));
          assert.equal(stub.ended(), "cancel");
        });
      });
    },
  );
});

function lengthOf(range: string): number {
  const [start = 0, end = 0] = range.replace("bytes=", "").split("-").map(Number);
  return end - start + 1;
}
