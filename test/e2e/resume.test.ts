/**
 * Imports that are stopped and resumed. RESUME_KILLS sets the number of kills.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it, mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { MIB } from "../../formats/helpers/bytes.ts";
import { convert, type ConvertOptions } from "../../importer/index.ts";
import { isBlank } from "../../importer/targets/device/partial-mark.ts";
import { SavedProgress } from "../../importer/resume/saved-progress.ts";
import { agedQcow2 } from "../support/builders/aged-qcow2.ts";
import { dice } from "../support/builders/mutated-images.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { startDecant, until } from "../support/process/start-decant.ts";
import { startWorker, workerPlace } from "../support/process/worker.ts";
import { withServer, type MisbehavingServer, type Fault } from "../support/servers/misbehaving-server.ts";
import { requireHoles, requireKoffi } from "../support/system/capabilities.ts";
import { withLoopDevice, withRamfs, withTmpfs } from "../support/system/loop-device.ts";
import { withMirror } from "../support/system/mirror-leg.ts";
import { memoryFolder, withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireLoopDevices, requireMounts, requireTools } from "../support/tools.ts";

const CHECKPOINT = ".disk.raw.decant-resume";
const PARTIAL = ".disk.raw.decant-partial";
const VERSION_1 = '{"version":1,"jobs":24,"plan":"c3ea81b40ec55c18e72158c93c135bad5480d419ce586d57387bf2dcd4807cb7"}';
/** As decant 0.2.0 wrote it for the image in its test, whose jobs are planned differently now. */
const VERSION_2 = {
  version: 2,
  jobs: 25,
  plan: "6d4a42db2b7d1f1d98589c23bf345963400f5b7f7094704d48c5fe21cbf247a9",
  data: "66d1fb9b7f675e5b518e283584e7df8bbb18cce056b6dc12597866855cba6348",
};
const KILLS = Number(process.env["RESUME_KILLS"] ?? 2);

/** No two blocks are equal, and every tenth MiB is zeros. */
function diskOf(mebibytes: number): Buffer {
  const disk = Buffer.alloc(mebibytes * MIB, randomBytes(MIB + 4099));
  for (let at = 5 * MIB; at < disk.length; at += 10 * MIB) disk.fill(0, at, at + MIB);
  return disk.fill(0, 0, 512);
}

const DISK = diskOf(48);
const inFolder = (use: (folder: string) => Promise<void>) => withTemporaryFolder(use, memoryFolder(2 ** 31));

async function when(claim: () => boolean, ended: Promise<unknown>): Promise<void> {
  const state = { hasEnded: false };
  void ended.catch(() => undefined).then(() => (state.hasEnded = true));
  while (!claim() && !state.hasEnded) await sleep(2);
}

interface Fixture {
  readonly folder: string;
  readonly server: MisbehavingServer;
  /** Changes the server's behaviour. */
  readonly serve: (fault: Fault | ((request) => Fault)) => void;
}

/** The server stalls at 40 MiB until it is told otherwise. */
function withFixture(use: (fixture: Fixture) => Promise<void>): Promise<void> {
  let fault: Parameters<Fixture["serve"]>[0] = { stallAfter: 40 * MIB };
  const settings = {
    bytes: DISK,
    etag: '"1"',
    fault: (_, request) => (typeof fault === "function" ? fault(request) : fault),
  };
  return inFolder((folder) =>
    withServer(settings, (server) => use({ folder, server, serve: (next) => (fault = next) })),
  );
}

const urlOf = ({ server }: Fixture) => `${server.origin}/disk?signature=hunter2`;

function run(fixture: Fixture, target: string, options: ConvertOptions = {}, url = urlOf(fixture)) {
  return convert(url, target, {
    resume: true,
    threads: 1,
    env: { ...isolatedEnv(), DECANT_STATE_DIR: fixture.folder },
    ...options,
  });
}

/** Interrupts an import once it has a checkpoint, and returns the checkpoint's path. */
async function interrupt(fixture: Fixture, target: string, options: ConvertOptions = {}): Promise<string> {
  const stop = new AbortController();
  const running = run(fixture, target, { ...options, signal: stop.signal });
  const find = () => fs.readdirSync(fixture.folder).find((name) => name.endsWith(".decant-resume"));
  await when(() => find() !== undefined, running);
  stop.abort();
  await assert.rejects(running, { name: "Interrupted" });
  fixture.serve({});
  return path.join(fixture.folder, find() ?? "none");
}

const codesOf = ({ notes }: { notes: readonly { code: string }[] }) =>
  notes.map(({ code }) => code).filter((code) => code !== "RAW_UNRECOGNISED");

describe("--resume", () => {
  it("zeroes the holes of a device that the earlier run has only read", { skip: requireLoopDevices() }, () =>
    withFixture((fixture) =>
      withMirror({ size: DISK.length }, async (device, leg) => {
        await interrupt(fixture, device, { unwrittenIsZero: true });
        assert.notEqual(leg[5 * MIB], 0);
        assert.ok(codesOf(await run(fixture, device)).includes("RESUMED"));
        assert.ok(leg.equals(DISK));
      }),
    ),
  );

  it(
    "continues a Job's block volume from a checkpoint, under another device number",
    { skip: requireLoopDevices() },
    () =>
      withFixture((fixture) =>
        withLoopDevice({ size: DISK.length, fill: "zeros" }, (first) =>
          withLoopDevice({ size: DISK.length }, async (second) => {
            const start = (device) =>
              startWorker(workerPlace(fixture.folder, { device }), {
                args: ["--standalone", "--resume", urlOf(fixture)],
                env: { DECANT_STATE_DIR: fixture.folder },
              });
            const saved = () => fs.readdirSync(fixture.folder).filter((name) => /\.decant-\w+$/.test(name));
            const killed = start(first);
            await when(() => saved().length > 0, killed.ended);
            killed.child.kill("SIGKILL");
            await killed.ended;
            assert.deepEqual(saved(), [".disk.img.decant-resume"]);
            fs.writeFileSync(second, fs.readFileSync(first), { flush: true });
            fixture.serve({});
            const { status, log } = await start(second).ended;
            assert.deepEqual([status, log.includes('"RESUMED"'), saved()], [0, true, []], log);
            assert.ok(fs.readFileSync(second).equals(DISK));
          }),
        ),
      ),
  );

  it("says at once that a device's state directory is missing", { skip: requireLoopDevices() }, () =>
    withFixture((fixture) =>
      withLoopDevice({ size: DISK.length }, async (device) => {
        fixture.serve({});
        const notes = [];
        const env = { ...isolatedEnv(), DECANT_STATE_DIR: `${fixture.folder}/missing` };
        await run(fixture, device, { env, onNote: ({ code, message }) => notes.push(`${code}: ${message}`) });
        assert.match(notes.join(), /^NOT_RESUMABLE: .*missing \(ENOENT\)$/);
      }),
    ),
  );

  it("keeps the download if a mistyped URL gives an error or a web page, whatever the options", () =>
    withFixture(async (fixture) => {
      const target = path.join(fixture.folder, "disk.raw");
      await interrupt(fixture, target);
      fixture.serve({ status: 404 });
      await withServer({ bytes: Buffer.from("<!DOCTYPE html><html>Not here</html>") }, async ({ origin }) => {
        for (const options of [
          {},
          { resume: false },
          { preallocate: "falloc" },
          { resume: false, outputFormat: "qcow2" },
        ]) {
          await assert.rejects(run(fixture, target, options), { code: "SOURCE_NOT_FOUND" });
          await assert.rejects(run(fixture, target, options, origin), { code: /^FORMAT_/ });
        }
      });
      fixture.serve({});
      assert.deepEqual(codesOf(await run(fixture, target)), ["RESUMED"]);
      assert.ok(fs.readFileSync(target).equals(DISK));
    }));

  it("leaves nothing of the download in a disk that is then written without resuming", () =>
    withFixture(async (fixture) => {
      const target = path.join(fixture.folder, "disk.raw");
      await interrupt(fixture, target);
      await convert("blank:1000", target);
      assert.deepEqual(fs.readdirSync(fixture.folder), ["disk.raw"]);
      assert.deepEqual(fs.readFileSync(target), Buffer.alloc(1024));
    }));

  it("continues after an interrupt and a failing source, and leaves only the disk", () =>
    withFixture(async (fixture) => {
      const target = path.join(fixture.folder, "disk.raw");
      const checkpoint = await interrupt(fixture, target);
      assert.deepEqual(
        fs.readdirSync(fixture.folder).filter((name) => !name.startsWith(".")),
        [],
      );
      assert.doesNotMatch(fs.readFileSync(checkpoint, "utf8"), /hunter2|127\.0/);
      fixture.serve({ status: 404 });
      const onNote = mock.fn();
      await assert.rejects(run(fixture, target, { onNote, resume: false }), { code: "SOURCE_NOT_FOUND" });
      assert.match(
        onNote.mock.calls[0].arguments[0].message,
        /partial \(\d+ MiB\) and .*resume \(\d+ KiB\); repeat the import with/,
      );
      await assert.rejects(run(fixture, target), { code: "SOURCE_NOT_FOUND" });
      fixture.serve({});
      const result = await run(fixture, target, { size: 64 * MIB, verify: true });
      assert.deepEqual(codesOf(result), ["RESUMED", "DISK_GROWN"]);
      assert.ok(result.bytesRead <= 31 * MIB, `${result.bytesRead} bytes read`);
      assert.ok(fs.readFileSync(target).equals(Buffer.concat([DISK], 64 * MIB)));
      assert.deepEqual(fs.readdirSync(fixture.folder), ["disk.raw"]);
    }));

  it("keeps its checkpoint if a sign-in page interrupts the download, and if the link is then about to expire", (context) =>
    withFixture(async (fixture) => {
      const target = path.join(fixture.folder, "disk.raw");
      const expires = Math.round(Date.now() / 1000) + 3600;
      const url = `${fixture.server.origin}/disk?Expires=${expires}`;
      const page = {
        status: 200,
        bytes: Buffer.from("<html>Sign in</html>"),
        headers: { "content-type": "text/html" },
      };
      const after = until(() => fs.existsSync(path.join(fixture.folder, CHECKPOINT)));
      // The second request reads the file's end.
      fixture.serve(() => (fixture.server.requests.length <= 2 ? { cutAfter: 40 * MIB } : { ...page, after }));
      await assert.rejects(run(fixture, target, {}, url), /now returns a web page/);
      fixture.serve({});
      context.mock.method(Date, "now", () => (expires - 60) * 1000);
      assert.deepEqual(codesOf(await run(fixture, target, {}, url)), ["RESUMED"]);
      assert.ok(fs.readFileSync(target).equals(DISK));
    }));

  it(
    "keeps its checkpoint on a full filesystem, which a worker by default does not",
    { skip: requireMounts() || requireKoffi() },
    () =>
      withFixture((fixture) =>
        withTmpfs(60 * MIB, async (folder) => {
          const [target, filler] = [path.join(folder, "disk.raw"), path.join(folder, "filler")];
          const fill = () => assert.throws(() => fs.writeFileSync(filler, DISK), { code: "ENOSPC" });
          await interrupt({ ...fixture, folder }, target);
          fill();
          const error = await run(fixture, target).catch((failure) => failure);
          assert.equal(error.code, "TARGET_NO_SPACE");
          fs.rmSync(filler);
          assert.deepEqual(codesOf(await run(fixture, target)), ["RESUMED"]);
          assert.ok(fs.readFileSync(target).equals(DISK));
          const checkpoints = { close: mock.fn() };
          new SavedProgress({ isExplicit: false }).settle(error, { checkpoints });
          assert.deepEqual(checkpoints.close.mock.calls[0].arguments, ["discard"]);
        }),
      ),
  );

  it(
    "reads its data back from the storage, not from the page cache",
    { skip: requireLoopDevices() || requireKoffi() },
    () =>
      withFixture((fixture) =>
        withLoopDevice({ size: DISK.length }, async (device, backing) => {
          // An open descriptor keeps the device's pages cached.
          await using held = await fs.promises.open(device);
          await interrupt(fixture, device);
          await held.sync();
          await held.read(Buffer.alloc(4096), 0, 4096, 9 * MIB);
          overwrite(backing, 9 * MIB, Buffer.alloc(4096));
          await run(fixture, device);
          assert.ok(fs.readFileSync(backing).equals(DISK));
        }),
      ),
  );

  for (const [failures, status] of [
    [1, 403],
    [1, 404],
    [3, 503],
  ]) {
    it(`keeps its checkpoint through ${failures} refusals of a range with ${status}`, () =>
      withFixture(async (fixture) => {
        const target = path.join(fixture.folder, "disk.raw");
        await interrupt(fixture, target);
        let left = failures;
        fixture.serve(({ headers }) => (headers.range !== undefined && left-- > 0 ? { status } : {}));
        assert.deepEqual(codesOf(await run(fixture, target)), ["RESUMED"]);
        assert.ok(fs.readFileSync(target).equals(DISK));
      }));
  }

  // The same first bytes, but holes where DISK has data, so that wrongly kept data shows.
  const other = Buffer.from(DISK).fill(0, 2 * MIB, 20 * MIB);
  const edited = (change: object) => (_: Fixture, file: string) =>
    fs.writeFileSync(file, JSON.stringify({ ...(JSON.parse(fs.readFileSync(file, "utf8")) as object), ...change }));
  const invalidations: Record<
    string,
    (fixture: Fixture, file: string) => { url?: string; options?: ConvertOptions } | void
  > = {
    "a changed ETag": ({ serve }) => serve({ bytes: other, headers: { etag: '"2"' } }),
    "another file with the same ETag": ({ serve }) => serve({ bytes: other }),
    "a changed query string": (fixture) => ({ url: `${urlOf(fixture)}2` }),
    "a server without ranges": ({ serve }) => serve({ bytes: other, ignoresRange: true }),
    "a checksum": () => ({ options: { checksum: createHash("sha256").update(other).digest("hex") } }),
    "no --resume": () => ({ options: { resume: false } }),
    "a torn checkpoint": (_, file) => fs.truncateSync(file, 50),
    "a newer checkpoint version": edited({ version: 4 }),
    // As decant 0.1.0 wrote it, except for the two keys that depend on the port and the inode.
    "a checkpoint of version 1": edited({ ...(JSON.parse(VERSION_1) as object), data: undefined }),
    "one changed byte in the partial file": ({ folder }) => {
      overwrite(path.join(folder, PARTIAL), 21 * MIB + 17, Buffer.of(~(DISK[21 * MIB + 17] ?? 0)));
    },
    "a wrong job count": edited({ jobs: 30 }),
    "too many jobs": edited({ jobs: 1000 }),
    "a missing partial file": ({ folder }) => fs.rmSync(path.join(folder, PARTIAL)),
    "a truncated partial file": ({ folder }) => fs.truncateSync(path.join(folder, PARTIAL), 3 * MIB),
  };
  for (const [what, invalidate] of Object.entries(invalidations)) {
    it(`starts from zero with ${what}`, () =>
      withFixture(async (fixture) => {
        const target = path.join(fixture.folder, "disk.raw");
        const checkpoint = await interrupt(fixture, target);
        fixture.serve({ bytes: other });
        const { url, options } = invalidate(fixture, checkpoint) ?? {};
        assert.deepEqual(
          codesOf(await run(fixture, target, options, url)).filter((code) => code !== "NOT_RESUMABLE"),
          ["NOT_RESUMED"],
        );
        assert.ok(fs.readFileSync(target).equals(other));
        assert.deepEqual(fs.readdirSync(fixture.folder), ["disk.raw"]);
      }));
  }

  it("starts from zero with a new date and the old ETag, although every sample matches", () =>
    withFixture(async (fixture) => {
      const target = path.join(fixture.folder, "disk.raw");
      const bytes = Buffer.from(DISK).fill(7, 10 * MIB, 10 * MIB + 99);
      fixture.serve({ stallAfter: 40 * MIB, headers: { "last-modified": new Date(2020, 0).toUTCString() } });
      await interrupt(fixture, target);
      fixture.serve({ bytes, headers: { "last-modified": new Date(2021, 0).toUTCString() } });
      assert.deepEqual(codesOf(await run(fixture, target)), ["NOT_RESUMED"]);
      assert.ok(fs.readFileSync(target).equals(bytes));
    }));

  it("continues a partial file whose inode number a remount has changed", () =>
    withFixture(async (fixture) => {
      const [target, checkpoint] = ["disk.raw", ".disk.raw.decant-resume"].map((name) =>
        path.join(fixture.folder, name),
      );
      await interrupt(fixture, target);
      const saved = JSON.parse(fs.readFileSync(checkpoint, "utf8"));
      fs.writeFileSync(checkpoint, JSON.stringify({ ...saved, target: `1${saved.target}` }));
      if (!requireKoffi()) fs.truncateSync(path.join(fixture.folder, PARTIAL), 20_000 * MIB);
      assert.deepEqual(codesOf(await run(fixture, target)), ["RESUMED"]);
      assert.ok(fs.readFileSync(target).equals(DISK));
    }));

  it("starts from zero with a foreign partial file, although that has the checkpoint's data", (t) =>
    withFixture(async (fixture) => {
      const [target, partial] = ["disk.raw", PARTIAL].map((name) => path.join(fixture.folder, name));
      await interrupt(fixture, target);
      fs.writeFileSync(target, fs.readFileSync(partial).fill(9, 44 * MIB));
      fs.renameSync(target, partial);
      if (fs.statSync(partial).birthtimeMs === 0) return t.skip("needs a filesystem with birth times");
      assert.deepEqual(codesOf(await run(fixture, target)), ["NOT_RESUMED"]);
      assert.ok(fs.readFileSync(target).equals(DISK));
    }));

  it("continues from a checkpoint of version 2", () =>
    withFixture(async (fixture) => {
      const disk = Buffer.alloc(48 * MIB, "decant");
      const bytes = agedQcow2(disk, { clusterBits: 12, scattered: 27 }, dice(1));
      const target = path.join(fixture.folder, "disk.raw");
      fixture.serve(({ headers }) => ({ bytes, ...(headers.range === undefined && { stallAfter: 40 * MIB }) }));
      edited(VERSION_2)(fixture, await interrupt(fixture, target));
      overwrite(path.join(fixture.folder, PARTIAL), 0, disk);
      fixture.serve({ bytes });
      assert.deepEqual(codesOf(await run(fixture, target)), ["RESUMED"]);
      assert.ok(fs.readFileSync(target).equals(disk));
    }));

  it("continues a used qcow2 from a server that now allows only one connection", () =>
    withFixture(async (fixture) => {
      const bytes = agedQcow2(DISK, { clusterBits: 12, scattered: 27 }, dice(1));
      const target = path.join(fixture.folder, "disk.raw");
      fixture.serve(({ headers }) => ({ bytes, ...(headers.range === undefined && { stallAfter: 40 * MIB }) }));
      await interrupt(fixture, target);
      let first;
      fixture.serve(({ socket }) =>
        (first ??= socket) !== socket && first.readyState === "open" ? { status: 503 } : { bytes },
      );
      assert.deepEqual(codesOf(await run(fixture, target)), ["RESUMED"]);
      assert.ok(fs.readFileSync(target).equals(DISK));
    }));

  it("zeroes stray bytes in the partial file where the disk has holes", { skip: requireHoles() }, () =>
    withFixture(async (fixture) => {
      const target = path.join(fixture.folder, "disk.raw");
      await interrupt(fixture, target);
      overwrite(path.join(fixture.folder, PARTIAL), 45 * MIB + 17, Buffer.of(1));
      overwrite(path.join(fixture.folder, PARTIAL), 60 * MIB, Buffer.of(1));
      assert.deepEqual(codesOf(await run(fixture, target, { size: 64 * MIB })), ["RESUMED", "DISK_GROWN"]);
      assert.ok(fs.readFileSync(target).equals(Buffer.concat([DISK], 64 * MIB)));
      assert.ok(fs.statSync(target).blocks * 512 < DISK.length, "the file is still sparse");
    }),
  );

  for (const [location, bytes, notes] of [
    ["/v2", Buffer.from(DISK).fill(DISK[10 * MIB] ^ 1, 10 * MIB, 10 * MIB + 1), ["NOT_RESUMED"]],
    ["/v1?release=2", other, ["NOT_RESUMED"]],
    ["/v1?signature=2", DISK, ["RESUMED"]],
  ] as const) {
    it(`${notes[0] === "NOT_RESUMED" ? "starts from zero" : "continues"} if a redirect to /v1 now leads to ${location}`, async () => {
      let [now, fault]: [string, Fault] = ["/v1", { stallAfter: 40 * MIB }];
      const respond = (_: number, { url = "" }) =>
        url.startsWith("/disk") ? { status: 302, headers: { location: now } } : fault;
      await inFolder((folder) =>
        withServer({ bytes: DISK, etag: '"1"', fault: respond }, async (server) => {
          const fixture = { folder, server, serve: () => ([now, fault] = [location, { bytes }]) };
          const target = path.join(folder, "disk.raw");
          await interrupt(fixture, target);
          assert.deepEqual(codesOf(await run(fixture, target)), notes);
          assert.ok(fs.readFileSync(target).equals(bytes));
        }),
      );
    });
  }

  const uses: Record<string, (device: string) => unknown> = {
    "left alone": () => undefined,
    overwritten: (device) => convert("blank:16Mi", device),
    "modified after its first sector": (device) => overwrite(device, 9 * MIB, randomBytes(4096)),
  };
  for (const [what, use] of Object.entries(uses)) {
    it(
      `${what === "left alone" ? "continues" : "starts from zero"} on a device that was ${what}`,
      { skip: requireLoopDevices() },
      () =>
        withFixture((fixture) =>
          withLoopDevice({ size: DISK.length }, async (device) => {
            await interrupt(fixture, device);
            assert.ok(isBlank(fs.readFileSync(device).subarray(0, MIB)), "nothing boots");
            await use(device);
            assert.deepEqual(
              codesOf(await run(fixture, device)),
              what === "left alone" ? ["RESUMED"] : ["NOT_RESUMED"],
            );
            assert.ok(fs.readFileSync(device).equals(DISK));
            assert.deepEqual(fs.readdirSync(fixture.folder), []);
          }),
        ),
    );
  }

  for (const fill of ["zeros", "random"] as const) {
    it(
      `continues with direct I/O on a device of ${fill} that has no zeroing command`,
      { skip: requireLoopDevices() },
      () =>
        withFixture((fixture) =>
          withRamfs((folder) =>
            withLoopDevice({ size: DISK.length, fill, folder }, async (device) => {
              await interrupt(fixture, device, { direct: true });
              assert.deepEqual(codesOf(await run(fixture, device, { direct: true })), ["RESUMED"]);
              assert.ok(fs.readFileSync(device).equals(DISK));
            }),
          ),
        ),
    );
  }

  it(
    `survives ${KILLS} kills, and fetches at most 128 MiB again for each`,
    { skip: requireTools("qemu-img") },
    (context) =>
      inFolder(async (folder) => {
        const disk = diskOf(200 + 20 * KILLS);
        const [raw, image, target] = ["raw", "image", "disk.raw"].map((name) => path.join(folder, name)) as [
          string,
          string,
          string,
        ];
        fs.writeFileSync(raw, disk);
        execFileSync("qemu-img", ["convert", "-f", "raw", "-O", "qcow2", raw, image]);
        const bytes = fs.readFileSync(image);
        const roll = dice(20);
        const offsets = Array.from({ length: KILLS }, () => roll(bytes.length - 10 * MIB)).sort((a, b) => a - b);
        await withServer({ bytes, etag: '"1"' }, async (server) => {
          const start = () =>
            startDecant(["convert", "--resume", "--force", "--json", `${server.origin}/image`, target]);
          // A job is a MiB of the image.
          const saved = () => Number(/"jobs":(\d+)/.exec(readOrNothing(path.join(folder, CHECKPOINT)))?.[1] ?? 0) * MIB;
          let mostLost = 0;
          for (const offset of offsets) {
            const [servedBefore, savedBefore] = [server.served(), saved()];
            const { child, ended } = start();
            await when(() => server.served() - servedBefore >= Math.max(MIB, offset - savedBefore), ended);
            child.kill("SIGKILL");
            assert.equal((await ended).signal, "SIGKILL");
            assert.ok(!fs.existsSync(target));
            mostLost = Math.max(mostLost, server.served() - servedBefore - (saved() - savedBefore));
          }
          const { status, stdout } = await start().ended;
          assert.equal(status, 0, stdout);
          assert.ok(fs.readFileSync(target).equals(disk));
          assert.ok(mostLost <= 128 * MIB, `${mostLost} bytes lost`);
          assert.ok(server.served() <= bytes.length + KILLS * 128 * MIB);
          context.diagnostic(
            `at most ${mostLost >> 20} MiB lost; ${Math.round((server.served() - bytes.length) / KILLS / MIB)} MiB fetched again per kill`,
          );
        });
      }),
  );
});

it("the worker resumes under decant's controller, and logs its phases", () =>
  withFixture(async (fixture) => {
    const place = workerPlace(fixture.folder);
    const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: urlOf(fixture), DECANT_CONTROLLER: "1" };
    const first = startWorker(place, { env });
    await when(() => fs.existsSync(path.join(place.data, ".disk.img.decant-resume")), first.ended);
    first.child.kill("SIGKILL");
    await first.ended;
    fixture.serve({});
    const { status, log } = await startWorker(place, { env, args: [] }).ended;
    assert.equal(status, 0, log);
    assert.match(log, /"RESUMED"/);
    const phases = [...log.matchAll(/"phase":"(\w+)"/g)].map(([, phase]) => phase);
    assert.deepEqual(phases, ["Info", "Convert", "Resize", "Complete"]);
    assert.ok(fs.readFileSync(path.join(place.data, "disk.img")).equals(DISK));
    assert.deepEqual(fs.readdirSync(place.data), ["disk.img"]);
  }));

function overwrite(file: string, offset: number, bytes: Uint8Array): void {
  const fd = fs.openSync(file, "r+");
  fs.writeSync(fd, bytes, 0, bytes.length, offset);
  fs.closeSync(fd);
}

function readOrNothing(file: string): string {
  return fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "";
}
