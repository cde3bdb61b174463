/**
 * Whole imports from a server that misbehaves at random. Each ends with one whole version of the disk or with a source error,
 * and succeeds if a plain GET would have. From a server that works, it costs little more than that GET.
 *
 * FUZZ_RELEASE names a
 * checkout of a release, which runs the same cases; whatever it does better is a failure.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { SourceError } from "../../../importer/errors.ts";
import { DOWNLOAD_TOOLS, DOWNLOADS } from "../../support/builders/downloads.ts";
import { drawCase, runCase } from "../../support/drivers/random-import.ts";
import { runStoppedCase } from "../../support/drivers/stopped-imports.ts";
import { ROOT } from "../../support/process/run-decant.ts";
import { isSound, LIMITED, ONE_VALIDATOR_CHANGES, SOUND } from "../../support/servers/random-server.ts";
import { memoryFolder, withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";
import { seeds } from "../../support/seeds.ts";

const SEEDS = 70;

/** What the kernel buffers of a response that is abandoned, and a probe of the connection tuner. */
const SLACK = 12 * MIB;

const describeCase = ({ seed, kind, behaviour }) => `FUZZ_SEED=${seed}: ${kind} ${JSON.stringify(behaviour)}`;

function assertOutcome(drawn, { error, report, ...outcome }) {
  const what = describeCase(drawn);
  if (error !== undefined) {
    assert.ok(error instanceof SourceError && !outcome.hasDisk, `${error.stack}: ${what}`);
    assert.ok(!outcome.mustSucceed, `${error.message}: ${what}`);
    return;
  }
  assert.ok(outcome.isRight, `a wrong disk: ${what}`);
  if (drawn.behaviour.refuses === LIMITED.refuses)
    assert.ok(outcome.requests <= 60, `${outcome.requests} requests: ${what}`);
  if (!isSound(drawn.behaviour)) return;
  const { size, sent, requests, coldRequests, wasInterrupted } = outcome;
  assert.equal(report.spilledBytes, 0, `a spill file: ${what}`);
  assert.ok(coldRequests <= 3, `${coldRequests} requests missed the cache: ${what}`);
  if (wasInterrupted) return assert.ok(report.resumedBytes > 0, `a lost checkpoint: ${what}`);
  if (drawn.behaviour.refuses !== "nothing") return;
  assert.ok(sent <= 1.3 * size + SLACK, `${sent} bytes were sent of ${size}: ${what}`);
  assert.ok(requests <= 32 + size / MIB, `${requests} requests: ${what}`);
}

/** @returns what the release did better, if anything */
function lossAgainst(release, ours) {
  // Only an import that has a checkpoint is interrupted.
  if (!release.isRight || (ours.wasInterrupted && !release.wasInterrupted)) return undefined;
  if (!ours.isRight) return `it failed: ${ours.error?.message}`;
  if (ours.report.spilledBytes > 0 && release.report.spilledBytes === 0) return "it spilled";
  if (ours.wasInterrupted && ours.report.resumedBytes === 0 && release.report.resumedBytes > 0)
    return "it did not resume";
  if (ours.sent > 1.3 * release.sent + SLACK) return `${ours.sent} bytes instead of ${release.sent}`;
  return ours.requests > 2 * release.requests + 8
    ? `${ours.requests} requests instead of ${release.requests}`
    : undefined;
}

const inFolder = (use) => withTemporaryFolder(use, memoryFolder(256 * MIB));

describe("an import", { skip: requireTools(...DOWNLOAD_TOOLS) }, () => {
  it("from a randomly misbehaving server gives a whole version of the disk or a source error", (context) =>
    inFolder(async (folder) => {
      const release = process.env["FUZZ_RELEASE"];
      const losses = [];
      let [runs, successes] = [0, 0];
      for (const seed of seeds(SEEDS, { tests: 3 })) {
        runs++;
        const drawn = drawCase(seed);
        const outcome = await runCase(drawn, ROOT, folder);
        assertOutcome(drawn, outcome);
        successes += Number(outcome.isRight);
        // Once the file has changed, a restart is right whatever it costs.
        const isCompared = release !== undefined && drawn.behaviour.changesAfter === Infinity;
        const loss = isCompared && lossAgainst(await runCase(drawn, release, folder), outcome);
        if (loss) losses.push(`${loss}: ${describeCase(drawn)}`);
      }
      context.diagnostic(`${successes} of ${runs} imports succeeded`);
      assert.equal(losses.join("\n"), "");
    }));

  it("that is stopped and resumed while its file is replaced never gives a mixed disk", (context) =>
    inFolder(async (folder) => {
      let [cases, disks, resumed] = [0, 0, 0];
      for (const seed of seeds(24, { tests: 3 })) {
        const { what, runs, names, isRight, mustSucceed } = await runStoppedCase(seed, folder);
        for (const { error } of runs.filter((run) => run.error !== undefined))
          assert.match(String(error.code), /^(?:SOURCE_|INTERRUPTED)/, `${error.stack}: ${what}`);
        const { error } = runs.at(-1);
        if (error === undefined) assert.deepEqual([isRight, names], [true, ["disk.raw"]], what);
        else assert.ok(!mustSucceed && !names.includes("disk.raw"), `${error.message}: ${what}`);
        cases += 1;
        disks += Number(isRight);
        resumed += runs.filter(({ wasResumed }) => wasResumed).length;
      }
      context.diagnostic(`${cases} cases gave ${disks} disks, and ${resumed} runs continued a copy`);
      assert.ok(resumed >= Math.floor(cases / 20));
    }));

  it("that is stopped and resumed notices a change of each validator on its own", () =>
    inFolder(async (folder) => {
      for (const seed of seeds(8, { tests: 3 })) {
        for (const validator of ONE_VALIDATOR_CHANGES) {
          const { what, isRight } = await runStoppedCase(seed, folder, validator);
          assert.ok(isRight, what);
        }
      }
    }));

  const oneRefusal = { refuses: "one range", refusal: { status: 503 } };
  for (const [kind, change] of [
    ...DOWNLOADS.map((name) => [name, { isCold: true }] as const),
    ["long raw", oneRefusal],
    ["qcow2 with reused clusters", LIMITED],
    ["qcow2 with freed clusters", LIMITED],
    ["qcow2 that a stream must spill", { ...oneRefusal, refuses: "two ranges" }],
    ["qcow2 with 4 KiB clusters", { refuses: "an expired link", refusal: { status: 503 }, refusesAfter: 2 }],
    ["qcow2 that a stream must spill", { refuses: "an expired link", refusal: { status: 503 }, refusesAfter: 1 }],
    ["7z", { changesAfter: 1, isInPlace: true }],
    ["qcow2", { changesAfter: 1, isInPlace: true }],
  ] as const) {
    it(`of ${kind} succeeds with ${JSON.stringify(change)}`, () =>
      inFolder(async (folder) => {
        const drawn = { seed: 0, kind, behaviour: { ...SOUND, ...change } };
        assertOutcome(drawn, { ...(await runCase(drawn, ROOT, folder)), mustSucceed: true });
      }));
  }

  it("restarts if an archive fails its check after it was continued without a validator", () =>
    inFolder(async (folder) => {
      // This seed cuts the first GET where both versions have the same bytes.
      const behaviour = { ...SOUND, validator: "none", framing: "until-closed", cuts: [1], changesAfter: 1 };
      const outcome = await runCase({ seed: 932_790_256, kind: "7z", behaviour }, ROOT, folder);
      assert.deepEqual([outcome.isRight, outcome.report?.warnings[0].code], [true, "SOURCE_RESTARTED"]);
    }));
});
