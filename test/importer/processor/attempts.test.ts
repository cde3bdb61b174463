/** Restarting an import: which errors cause a restart, and that each attempt starts from scratch. */
import assert from "node:assert/strict";
import fs from "node:fs";
import type { IncomingMessage } from "node:http";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { FormatError } from "../../../formats/errors.ts";
import { Interrupted, SourceError, TargetError } from "../../../importer/errors.ts";
import { ImportAttempts } from "../../../importer/processor/attempts.ts";
import type { Report } from "../../../importer/processor/report.ts";
import type { RunOptions } from "../../../importer/processor/run-options.ts";
import { openHttp } from "../../../importer/sources/http.ts";
import type { Source } from "../../../importer/sources/source.ts";
import { openTarget } from "../../../importer/targets/open-target.ts";
import type { Target } from "../../../importer/targets/target.ts";
import { baseDisk, randomBytes } from "../../support/builders/base-disk.ts";
import { plainRun } from "../../support/drivers/run-options.ts";
import { withClient } from "../../support/fakes/http-client.ts";
import { until } from "../../support/process/start-decant.ts";
import {
  withServer,
  type MisbehavingServer,
  type Fault,
  type ServerSettings,
} from "../../support/servers/misbehaving-server.ts";
import { withFolder, withLoopDevice } from "../../support/system/loop-device.ts";
import { requireLoopDevices } from "../../support/tools.ts";
import { countThreads } from "../../support/system/inline-writes.ts";

const MIB = 1024 * 1024;

/** Large enough for ranges and threads, and free of zeros so that every part is written. */
const DISK = dense(12 * MIB, 7);
/** Same length as DISK, with zeros where DISK has data. */
const NEW_DISK = baseDisk(12 * MIB, 9);

const GZ = zlib.gzipSync(DISK, { level: 0 });
const NEW_GZ = zlib.gzipSync(NEW_DISK, { level: 0 });

function dense(length: number, seed: number): Buffer {
  const next = randomBytes(seed);
  return Buffer.alloc(length, Buffer.from(Array.from({ length: 100_003 }, () => next() | 1)));
}

/** The mode that --checksum selects. */
const AS_STREAM = { ranges: "unusable" };

interface Scenario extends Partial<ServerSettings> {
  readonly options?: Partial<RunOptions>;
  readonly signal?: AbortSignal;
  readonly source?: (source: Source) => Source;
  /** Opens the target; `number` counts the calls from 1. */
  readonly open?: (name: string, number: number) => Target;
  readonly whileRunning?: (attempts: ImportAttempts, server: MisbehavingServer) => Promise<void>;
}

interface Result {
  readonly report: Report;
  readonly server: MisbehavingServer;
  readonly attempts: ImportAttempts;
}

/** Imports what a server serves into `target`. */
async function importTo(
  target: string,
  scenario: Scenario,
  use: (result: Result) => void = () => undefined,
): Promise<void> {
  const { options, signal = new AbortController().signal, source = (same) => same, open, ...others } = scenario;
  await withServer({ bytes: DISK, etag: '"one"', ...others }, async (server) => {
    await withClient({ stallMs: 30_000 }, async (client) => {
      let opened = 0;
      const openNext = (): Target => (open === undefined ? openTarget(target) : open(target, (opened += 1)));
      const places = {
        source: source(await openHttp(`${server.origin}/disk`, client)),
        target: openNext(),
        reopenTarget: openNext,
      };
      const settings = { ...plainRun, ...options };
      const attempts = new ImportAttempts(places, settings, signal, { ranges: options?.ranges });
      const run = attempts.run();
      run.catch(() => undefined);
      await scenario.whileRunning?.(attempts, server);
      use({ report: { ...(await run), ...settings.warnings.shown() }, server, attempts });
    });
  });
}

/** Imports into a temporary directory, and asserts that a failure leaves it empty. */
async function importToFile(scenario: Scenario): Promise<Result & { readonly disk: Buffer }> {
  return await withFolder(async (folder) => {
    const name = path.join(folder, "disk.raw");
    let result: Result | undefined;
    try {
      await importTo(name, scenario, (all) => (result = all));
    } catch (error) {
      assert.deepEqual(fs.readdirSync(folder), [], "nothing is left");
      throw error;
    }
    assert.ok(result !== undefined);
    assert.deepEqual(fs.readdirSync(folder), ["disk.raw"]);
    return { ...result, disk: fs.readFileSync(name) };
  });
}

/** Start of the Range header, or undefined for a full GET. */
function firstByte({ headers }: IncomingMessage): number | undefined {
  return headers.range === undefined ? undefined : Number(/\d+/.exec(headers.range)?.[0]);
}

/** Cuts the first GET halfway, and applies the fault to the range request that resumes it. */
function failOnResume(fault: Fault): Pick<ServerSettings, "fault"> {
  return {
    fault: (number, request) => {
      if (number === 1) return { cutAfter: 6 * MIB };
      const at = firstByte(request) ?? 0;
      return at > 5 * MIB && at < 11 * MIB ? fault : undefined;
    },
  };
}

function fullGets(server: MisbehavingServer): number {
  return server.requests.filter(({ headers }) => headers.range === undefined).length;
}

function restarts({ warnings }: Report): string[] {
  return warnings.filter(({ code }) => code === "SOURCE_RESTARTED").map(({ message }) => message);
}

describe("ImportAttempts", () => {
  it("makes one attempt if nothing fails", async () => {
    const { report, disk, server, attempts } = await importToFile({ options: { threads: 2 } });
    assert.ok(disk.equals(DISK));
    assert.deepEqual([report.warnings, report.resumes, fullGets(server)], [[], 0, 1]);
    assert.equal(server.requests.length, 2, "the first GET, and the end of the file");
    assert.equal(attempts.phases, report.phases);
    assert.equal(attempts.progress.phase, "Complete");
  });

  for (const [what, fault] of [
    ["416", { status: 416 }],
    ["the whole file", { ignoresRange: true }],
    ["the wrong range", { headers: { "content-range": `bytes 0-1/${DISK.length}` } }],
    ["a changed ETag", { headers: { etag: '"two"' }, ignoresIfRange: true }],
  ] as const) {
    it(`restarts as a single stream if a range request gets ${what}`, async (context) => {
      const started = countThreads(context);
      const { report, disk, server } = await importToFile(failOnResume(fault));
      assert.ok(started() > 0);
      assert.ok(disk.equals(DISK));
      assert.equal(fullGets(server), 2);
      const [message, ...more] = restarts(report);
      assert.match(message ?? "", /^restarted from the beginning: /);
      assert.deepEqual(more, []);
      assert.equal(report.bytesRead, DISK.length, "of the last attempt");
      assert.deepEqual(
        report.phases.map(({ phase, outcome }) => [phase, outcome]),
        [
          ["Info", "stream"],
          ["Transfer", "on-target"],
          ["Resize", "resized"],
          ["Complete", undefined],
        ],
      );
    });
  }

  /** Serves the next version of the file each time the download is resumed. */
  function replaced(...versions: readonly (readonly [bytes: Buffer, etag: string])[]): Partial<ServerSettings> {
    let version = 0;
    return {
      fault: (_, request) => {
        const isResumed = firstByte(request) !== undefined;
        if (isResumed) version = Math.min(version + 1, versions.length - 1);
        const [bytes = DISK, etag = ""] = versions[version] ?? [];
        const last = version === versions.length - 1;
        return { bytes, headers: { etag }, ...(last ? {} : { cutAfter: 3 * MIB }) };
      },
    };
  }

  it("restarts once if the file changes during a streamed download", async () => {
    const scenario = replaced([GZ, '"one"'], [NEW_GZ, '"two"']);
    const { report, disk, server } = await importToFile(scenario);
    assert.ok(disk.equals(NEW_DISK), "none of the old bytes is left");
    assert.equal(fullGets(server), 2);
    assert.equal(restarts(report).length, 1);
    assert.match(restarts(report)[0] ?? "", /changed during the download/);
  });

  it("restarts if a redirect leads to another path, although the validator and the last bytes are the same", async () => {
    const released = Buffer.from(DISK)
      .fill(0, 2 * MIB, 2 * MIB + 1)
      .fill(0, 9 * MIB, 9 * MIB + 1);
    let isReleased = false;
    const fault = (_: number, { url, headers }: IncomingMessage): Fault => {
      isReleased ||=
        headers.range?.startsWith(`bytes=${6 * MIB - 65_536}-`) === true ||
        headers.range?.startsWith(`bytes=${6 * MIB}-`) === true;
      if (url === "/disk") return { status: 302, headers: { location: isReleased ? "/v2" : "/v1" } };
      return url === "/v2" ? { bytes: released } : isReleased ? { status: 404 } : { cutAfter: 6 * MIB };
    };
    const { report, disk } = await importToFile({ fault });
    assert.ok(disk.equals(released));
    assert.match(restarts(report).join(), /redirects to another location$/);
  });

  it("fails with SOURCE_CHANGED if the file changes a second time", async () => {
    const third = zlib.gzipSync(DISK, { level: 1 });
    let server: MisbehavingServer | undefined;
    await assert.rejects(
      importToFile({
        ...replaced([GZ, '"one"'], [NEW_GZ, '"two"'], [third, '"three"']),
        options: AS_STREAM,
        whileRunning: async (_, started) => void (server = await Promise.resolve(started)),
      }),
      (error) => error instanceof SourceError && error.code === "SOURCE_CHANGED",
    );
    assert.ok(server !== undefined && fullGets(server) === 2);
  });

  it("makes at most three attempts: ranges, a single stream, one restart", async () => {
    let whole = 0;
    const fault = (_: number, request: IncomingMessage): Fault | undefined => {
      const at = firstByte(request);
      if (at === undefined) whole += 1;
      if (whole === 1 && at !== undefined) return at > 5 * MIB && at < 11 * MIB ? { ignoresRange: true } : undefined;
      // The stream is cut, and the file has changed when it is resumed.
      return at === undefined ? { cutAfter: 6 * MIB } : { headers: { etag: '"two"' } };
    };
    await assert.rejects(importToFile({ fault }), (error) => {
      return error instanceof SourceError && error.code === "SOURCE_CHANGED";
    });
    assert.equal(whole, 3);
  });

  it("does not restart after a 404 or a corrupt image", async () => {
    const broken = Buffer.from(GZ);
    broken.fill(0xff, 1_000_000, 1_001_000); // a stored block's length
    for (const [scenario, isExpected] of [
      [
        failOnResume({ status: 404 }),
        (error: unknown) => error instanceof SourceError && error.code === "SOURCE_NOT_FOUND",
      ],
      [{ bytes: broken.subarray(0, 5 * MIB) }, (error: unknown) => error instanceof FormatError],
    ] as const) {
      let server: MisbehavingServer | undefined;
      await assert.rejects(
        importToFile({
          ...scenario,
          whileRunning: async (_, started) => void (server = await Promise.resolve(started)),
        }),
        isExpected,
      );
      assert.ok(server !== undefined && fullGets(server) === 1);
    }
  });

  it("does not restart a source that cannot be reopened", async () => {
    const source = (opened: Source): Source => {
      const once = { ...opened };
      delete once.reopen;
      return once;
    };
    await assert.rejects(importToFile({ ...failOnResume({ status: 416 }), source }), SourceError);
  });

  it("reports the error from reopening the source", async () => {
    const fault = (number: number, request: IncomingMessage): Fault | undefined => {
      if (firstByte(request) === undefined) return number === 1 ? { cutAfter: 6 * MIB } : { status: 403 };
      return failOnResume({ status: 416 }).fault?.(number, request);
    };
    await assert.rejects(importToFile({ fault }), (error) => {
      return error instanceof SourceError && error.code === "SOURCE_DENIED";
    });
  });

  it("closes the reopened source if the target cannot be reopened", async () => {
    const full = new TargetError("TARGET_BUSY", "somebody else has it by now");
    let closed = 0;
    const source = (opened: Source): Source => {
      const reopen = async (): Promise<Source> => {
        const again = await opened.reopen?.();
        assert.ok(again !== undefined);
        const close = (): void => {
          closed += 1;
          again.close();
        };
        return { ...again, close };
      };
      return { ...opened, reopen };
    };
    const open = (name: string, number: number): Target => {
      if (number > 1) throw full;
      return openTarget(name);
    };
    await assert.rejects(importToFile({ ...failOnResume({ status: 416 }), source, open }), full);
    assert.equal(closed, 1);
  });

  for (const [what, stalled] of [
    ["a ranged download", failOnResume({ stallAfter: 1000 })],
    ["a streamed download", { bytes: GZ, options: AS_STREAM, fault: () => ({ stallAfter: 5 * MIB }) }],
    ["a resumed stream", { bytes: GZ, ...failOnResume({ stallAfter: 1000 }) }],
  ] as const satisfies readonly (readonly [string, Scenario])[]) {
    it(`stops without a restart when aborted during ${what}`, async () => {
      const stop = new AbortController();
      let requestsAtAbort = 0;
      const whileRunning = async (attempts: ImportAttempts, server: MisbehavingServer): Promise<void> => {
        await until(() => attempts.progress.done >= 2 * MIB);
        requestsAtAbort = server.requests.length;
        stop.abort();
      };
      let server: MisbehavingServer | undefined;
      const captureServer = async (...given: Parameters<typeof whileRunning>): Promise<void> => {
        server = given[1];
        await whileRunning(...given);
      };
      const scenario = { ...stalled, signal: stop.signal, whileRunning: captureServer };
      await assert.rejects(importToFile(scenario), Interrupted);
      assert.ok(server !== undefined && server.requests.length <= requestsAtAbort + 8);
      assert.equal(fullGets(server), 1);
    });
  }

  it("stops when aborted while the source is being reopened", async () => {
    const stop = new AbortController();
    const fault = (number: number, request: IncomingMessage): Fault | undefined => {
      if (firstByte(request) === undefined) return number === 1 ? { cutAfter: 6 * MIB } : { stallAfter: 0 };
      return failOnResume({ status: 416 }).fault?.(number, request);
    };
    const whileRunning = async (_: ImportAttempts, server: MisbehavingServer): Promise<void> => {
      await until(() => fullGets(server) === 2);
      stop.abort();
    };
    await assert.rejects(importToFile({ fault, signal: stop.signal, whileRunning }), Interrupted);
  });

  it("resets the progress on a restart", async () => {
    const seen: (readonly [done: number, total: number | undefined])[] = [];
    const whileRunning = async (attempts: ImportAttempts, server: MisbehavingServer): Promise<void> => {
      while (server.served() < 20 * MIB && attempts.progress.phase !== "Complete") {
        const { done, total } = attempts.progress;
        seen.push([done, total]);
        await new Promise((resolve) => setImmediate(resolve));
      }
    };
    await importToFile({ ...failOnResume({ status: 416 }), whileRunning });
    assert.ok(seen.every(([done, total]) => total === DISK.length && done <= total));
    assert.ok(
      seen.some(([done], i) => done < (seen[i - 1]?.[0] ?? 0)),
      "the progress never decreased",
    );
  });

  it(
    "leaves a block device with its first MiB zeroed on failure, and with the right disk after a restart",
    { skip: requireLoopDevices() },
    async () => {
      await withLoopDevice({ size: 16 * MIB }, async (device, backing) => {
        const versions = [GZ, NEW_GZ, zlib.gzipSync(DISK, { level: 1 })].map((bytes, i) => [bytes, `"${i}"`] as const);
        await assert.rejects(importTo(device, { ...replaced(...versions), options: AS_STREAM }), SourceError);
        assert.ok(fs.readFileSync(backing).subarray(0, MIB).equals(Buffer.alloc(MIB)));
        for (const [scenario, expected] of [
          [replaced(...versions.slice(0, 2)), NEW_DISK],
          [failOnResume({ status: 416 }), DISK],
        ] as const) {
          await importTo(device, scenario);
          assert.ok(fs.readFileSync(backing).subarray(0, DISK.length).equals(expected));
        }
      });
    },
  );
});
