/**
 * Whole imports from a server that misbehaves at random. Each ends with one whole version of the disk or with a source error,
 * and succeeds if a plain GET would have.
 *
 * The seeds are fixed. FUZZ_SECONDS=600 goes on for so long with others; FUZZ_SEED=n runs that one only.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../../formats/bytes.ts";
import { Interrupted, SourceError } from "../../../importer/errors.ts";
import { ImportAttempts } from "../../../importer/processor/attempts.ts";
import { openHttp } from "../../../importer/sources/http.ts";
import { openTarget } from "../../../importer/targets/open-target.ts";
import { dice } from "../../support/builders/mutated-images.ts";
import { buildQcow2 } from "../../support/builders/qcow2.ts";
import { plainRun } from "../../support/drivers/run-options.ts";
import { withClient } from "../../support/fakes/http-client.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { drawBehaviour, faultsOf, pick, servesPlainGets } from "../../support/servers/random-server.ts";
import { memoryFolder, withTemporaryFolder } from "../../support/system/temporary-folder.ts";

const SEEDS = 60;
/** The file changes between the comparison of a sample and the response that continues the download. */
const LATE_CHANGES = [838_483_433, 838_805_498];
const CLUSTER = 64 * 1024;

/** The versions differ everywhere but in their first MiB, as two releases may. */
function disksOf(length: number): readonly [Buffer, Buffer] {
  const first = randomBytes(length).fill(0, 0, 512);
  return [first, Buffer.concat([first.subarray(0, MIB), randomBytes(length - MIB)])];
}

/** Needs ranges: its clusters lie around an unused gap, and its table at the end. */
function qcow2Of(disk: Buffer): Buffer {
  const [half, gap] = [disk.length / 2, 2 * MIB];
  const entry = (start: number, at: number) => (1n << 63n) | BigInt(start + at + (at < half ? 0 : gap));
  const image = buildQcow2({
    size: disk.length,
    content: Buffer.concat([disk.subarray(0, half), Buffer.alloc(gap), disk.subarray(half)]),
    entries: (start) =>
      new Map(Array.from({ length: disk.length / CLUSTER }, (_, i) => [i, entry(start, i * CLUSTER)])),
  });
  image.writeBigUInt64BE((1n << 63n) | BigInt(image.length), CLUSTER);
  return Buffer.concat([image, image.subarray(2 * CLUSTER, 3 * CLUSTER), Buffer.alloc(CLUSTER)]);
}

const [SMALL, LARGE] = [disksOf(4 * MIB), disksOf(32 * MIB)];
const IMAGES = {
  raw: SMALL,
  gzip: [gzipSync(SMALL[0], { level: 0 }), gzipSync(SMALL[1], { level: 0 })],
  qcow2: [qcow2Of(SMALL[0]), qcow2Of(SMALL[1])],
  /** Long enough for a checkpoint, at which it is interrupted. */
  resumed: LARGE,
} as const;

async function importOnce(url: string, target: string, stallMs: number, stopsAtCheckpoint: boolean): Promise<unknown> {
  const stop = new AbortController();
  const checkpoint = path.join(path.dirname(target), ".disk.raw.decant-resume");
  using _ = setInterval(() => stopsAtCheckpoint && fs.existsSync(checkpoint) && stop.abort(), 1);
  const open = () => openTarget(target, { resume: true });
  const options = { ...plainRun, threads: 1, spillFolder: path.dirname(target) };
  return await withClient({ stallMs }, async (client) => {
    const source = await openHttp(url, client);
    await new ImportAttempts({ source, target: open(), reopenTarget: open }, options, stop.signal).run();
  }).catch((error: unknown) => error);
}

/** @returns whether the import succeeded */
async function check(seed: number, folder: string): Promise<boolean> {
  const roll = dice(seed);
  const kind = pick(roll, [
    "raw",
    "raw",
    "raw",
    "gzip",
    "gzip",
    "qcow2",
    "qcow2",
    "qcow2",
    "qcow2",
    "resumed",
  ] as const);
  const behaviour = drawBehaviour(roll);
  const expires = behaviour.refuses === "an expired link";
  // A server that queues requests is noticed only by a timeout.
  const queues = behaviour.refuses !== "nothing" && behaviour.refusal.stallAfter !== undefined;
  const what = `FUZZ_SEED=${seed}: ${kind} ${JSON.stringify(behaviour)}`;
  const target = path.join(fs.mkdtempSync(path.join(folder, "run-")), "disk.raw");
  const settings = { bytes: IMAGES[kind][0], fault: faultsOf(behaviour, IMAGES[kind], roll) };
  // Another version restarts the import, which takes a link that still works.
  let mustSucceed = servesPlainGets(behaviour) && !(expires && behaviour.changesAfter !== Infinity);
  const error = await withServer(settings, async ({ origin }) => {
    // Nothing in the URL tells that it expires: some services sign the path.
    const url = `${origin}/disk${!expires && roll(4) === 0 ? "?token=1" : ""}`;
    const run = (stops: boolean) => importOnce(url, target, queues ? 250 : 60_000, stops);
    const first = await run(kind === "resumed");
    if (!(first instanceof Interrupted)) return first;
    mustSucceed &&= !expires;
    return await run(false);
  });
  if (error === undefined) {
    const disk = fs.readFileSync(target);
    assert.ok(
      (kind === "resumed" ? LARGE : SMALL).some((version) => version.equals(disk)),
      `a wrong disk: ${what}`,
    );
  } else {
    assert.ok(error instanceof SourceError && !fs.existsSync(target), `${(error as Error).stack}: ${what}`);
    // On a busy machine the short timeout may hit the first GET too.
    assert.ok(!mustSucceed || queues, `${error.message}: ${what}`);
  }
  fs.rmSync(path.dirname(target), { recursive: true });
  return error === undefined;
}

it("an import from a randomly misbehaving server gives a whole version of the disk or a source error", (context) =>
  withTemporaryFolder(
    async (folder) => {
      const only = process.env["FUZZ_SEED"];
      const seeds = only === undefined ? [...Array.from({ length: SEEDS }).keys(), ...LATE_CHANGES] : [Number(only)];
      const deadline = Date.now() + 1000 * Number(process.env["FUZZ_SECONDS"] ?? 0);
      let [runs, successes] = [0, 0];
      for (; runs < seeds.length || Date.now() < deadline; runs++)
        successes += Number(await check(seeds[runs] ?? (deadline % 2 ** 31) + runs, folder));
      context.diagnostic(`${successes} of ${runs} imports succeeded`);
    },
    memoryFolder(256 * MIB),
  ));
