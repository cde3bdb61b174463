import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { BlockDeviceTarget } from "../../../../importer/targets/device/block-device.ts";
import { Warnings } from "../../../../importer/warnings.ts";
import { SectorWriter } from "../../../../importer/targets/writer/sector-writer.ts";
import { checkVolume, VolumeKept } from "../../../../importer/worker/volume/used-volume.ts";
import { VolatileDevice } from "../../../support/fakes/volatile-device.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { VOLUME_POLICIES } from "../../../../importer/worker/modes/volume-policy.ts";

const MIB = 1024 * 1024;
const MIDDLE = 8192;
const SIZE = 2 * MIB + MIDDLE;
const BUSY = { code: "TARGET_BUSY" };
/** The regions are the first sector, two more parts of the first MiB, the middle, and the last MiB. */
const [EMPTY, OLD, OLD_WITH_GAP, NEW] = ["\0\0\0\0\0", "ooooo", "o\0\0oo", "nnnnn"].map((text) => text.split(""));
const DISK = Buffer.alloc(SIZE, "n");

function withVolume(sectorSize, use) {
  return withTemporaryFolder(async (folder) => {
    const path = `${folder}/volume`;
    using device = new VolatileDevice(path, [sectorSize, MIB / 2, MIB, MIB + MIDDLE, SIZE]);
    device.content = EMPTY;
    const kernel = {
      deviceGeometry: () => ({ size: SIZE, logicalSectorSize: sectorSize }),
      fallocate: () => "ENOSYS",
      waitAndStartWriteback: () => undefined,
    };
    const open = ({ resumes = false, ...more } = {}) => {
      const options = { preallocate: "off", direct: false, kernel, ...more, stateFolder: resumes ? folder : undefined };
      const target = new BlockDeviceTarget(path, fs.openSync(path, "r+"), 0, options, new Warnings());
      target.checkpoints?.restore(["source"], SIZE);
      return target;
    };
    /** What a pod with --keep-existing does with the volume. */
    const verdict = () => {
      try {
        checkVolume(
          "block",
          { paths: { device: path }, mode: { volumePolicy: VOLUME_POLICIES.keep } },
          { source: "http" },
        );
        return "imports";
      } catch (error) {
        if (error instanceof VolumeKept) return "keeps";
        assert.match(error.message, /already holds/);
        return "refuses";
      }
    };
    await use({ device, open, verdict, checkpointFile: `${folder}/device-0.decant-resume` });
  });
}

/** Writes the new disk up to `end`. A resumed run relies on the middle, which its checkpoint covers. */
async function write(target, { isStream = false, end = SIZE } = {}) {
  const isRestored = target.checkpoints?.isRestored;
  await target.begin(isStream ? undefined : SIZE);
  let from = 0;
  for (const to of [MIB / 2, MIB, MIB + MIDDLE, SIZE].filter((offset) => offset <= end)) {
    if (isStream && to <= MIB) target.reach(to);
    if (from !== MIB || !isRestored) {
      target.zeros.remove(from, to - from);
      await target.writer.write(DISK.subarray(from, to), from);
    }
    if (from === MIB && isRestored === false) {
      await target.flush();
      await target.checkpoints.save({ jobs: 1, plan: "", data: "" });
    }
    from = to;
  }
  if (end === SIZE) await target.resize(SIZE);
  return target;
}

const RUNS = [
  { ending: "commit" },
  { ending: "commit", isStream: true },
  { ending: "commit", resumes: true },
  { ending: "abort" },
  { ending: "abort", isStream: true, end: MIB / 2 },
  { ending: "abort", resumes: true },
];

for (const sectorSize of [512, 4096]) {
  const sector = (text) => text.padEnd(sectorSize, "\0");
  const test = (title, use) =>
    void it(title, (t) => {
      t.mock.method(Atomics, "wait", () => "timed-out");
      return withVolume(sectorSize, (volume) => use(volume, t));
    });

  describe(`the first MiB of a device with ${sectorSize}-byte sectors`, () => {
    test("shows a whole disk or a replaceable one, after any series of power losses", async (volume, t) => {
      const { device, open, verdict, checkpointFile } = volume;
      const states = new Map();
      const add = (content, checkpoint, history) => {
        const canResume = checkpoint.includes(/[0-9a-f]{32}/.exec(content[0])?.[0] ?? "no mark");
        const key = [
          content[0].slice(0, 100).replaceAll(/ [0-9a-f]{32}|\0/g, ""),
          ...content.slice(1),
          canResume,
        ].join();
        if (!states.has(key)) states.set(key, { content, checkpoint, history });
      };
      for (const content of [EMPTY, OLD, OLD_WITH_GAP]) add(content, "", [content]);
      // The loop also visits the states that it adds, until no run leads to a new one.
      for (const [key, { content, checkpoint, history }] of states) {
        device.content = content;
        const isWhole = [OLD, OLD_WITH_GAP, NEW].some((disk) => disk.join() === content.join());
        assert.equal(verdict(), isWhole ? "keeps" : "imports", JSON.stringify({ key, history }));
        // Aligned buffers are freed only between turns of the event loop.
        await setImmediate();
        // Over a whole disk, these are runs with --force.
        for (const run of RUNS) {
          device.content = content;
          fs.rmSync(checkpointFile, { force: true });
          if (checkpoint !== "") fs.writeFileSync(checkpointFile, checkpoint);
          device.onRequest = () => {
            const saved = fs.existsSync(checkpointFile) ? fs.readFileSync(checkpointFile, "utf8") : "";
            for (const left of device.afterPowerLoss()) add(left, saved, [...history, run]);
          };
          (await write(open(run), run))[run.ending]();
          if (run.ending === "commit") assert.deepEqual(device.afterPowerLoss(), [NEW]);
        }
      }
      t.diagnostic(`${states.size} states`);
      assert.ok(states.size > 40 && states.keys().some((key) => key.endsWith("true")));
    });

    test("has the record of an earlier run after a kill at any write", async ({ device, open }) => {
      for (const resumes of [false, true]) {
        device.content = EMPTY;
        const first = await write(open());
        const killed = device.content;
        first.abort();
        for (const left of [killed, device.content]) {
          device.content = left;
          const seen = [];
          device.onRequest = () => seen.push(device.content.join());
          const second = open({ resumes });
          await second.begin(SIZE);
          second.abort();
          device.onRequest = () => undefined;
          assert.ok(seen.length > 1);
          for (const content of seen) assert.match(content, /decant-wrote [1-9]/);
        }
      }
    });

    test("does not trust zeros that a killed run left unflushed", async ({ device, open }) => {
      device.versions = [[sector(`decant-partial ${"0".repeat(32)} changing`)], ["o", "\0"], ["\0"], ["o"], ["o"]];
      const left = [];
      device.onRequest = () => left.push(...device.afterPowerLoss());
      const target = open();
      await target.begin(SIZE);
      target.abort();
      for (const [first, rest] of left) assert.ok(rest === "\0" || first.includes("changing"));
    });

    test("takes four flushes on an empty volume, and two more over old data", async ({ device, open }) => {
      (await write(open())).commit();
      assert.equal(device.flushes, 4);
      (await write(open())).commit();
      assert.equal(device.flushes, 4 + 6);
    });

    test("is refused if it was formatted or partitioned after a kill", async ({ device, open, verdict }) => {
      for (const isStream of [false, true]) {
        device.content = OLD;
        const target = await write(open(), { isStream });
        const killed = device.content;
        target.abort();
        device.content = killed.with(1, "f");
        assert.equal(verdict(), "refuses");
      }
      device.content = OLD.with(0, sector(`decant-partial ${"0".repeat(32)} changing`.padEnd(510, "\0") + "\x55\xaa"));
      assert.equal(verdict(), "refuses");
    });

    test("is erased again if the commit's last flush fails", async ({ device, open, verdict }) => {
      const target = await write(open());
      device.onRequest = (kind) => assert.ok(kind === "write" || device.content[0] !== "n");
      assert.throws(() => target.commit(), { code: "TARGET_IO" });
      target.abort();
      assert.deepEqual(
        [verdict(), ...device.content],
        ["imports", ...EMPTY.with(3, `n@${MIB} decant-wrote ${SIZE}\n`)],
      );
    });

    test("resumes from a mark and a checkpoint of 0.8.0", async ({ device, open, checkpointFile }) => {
      const mark = `decant-partial ${"a".repeat(32)}`;
      device.content = [sector(mark), "\0", "\0", "n", "\0"];
      const stored = { version: 3, target: `${mark} off`, source: "source", jobs: 1, plan: "", data: "" };
      fs.writeFileSync(checkpointFile, JSON.stringify(stored));
      for (const ending of ["abort", "commit"]) {
        const target = open({ resumes: true });
        assert.ok(target.checkpoints.isRestored);
        (await write(target))[ending]();
      }
      assert.deepEqual(device.content, NEW);
    });

    test("is replaced after a kill in a commit of 0.8.0, unless it has changed since", ({ device, verdict }) => {
      const rest = Buffer.alloc(MIB)
        .fill("n", MIB / 2)
        .subarray(4096);
      device.content = [sector(`decant-partial ${hash("sha256", rest).slice(0, 32)}`), "\0", "n", "n", "n"];
      assert.equal(verdict(), "imports");
      device.content = device.content.with(2, "f");
      assert.equal(verdict(), "refuses");
    });

    test("is left to a run that finishes its disk during any flush but the last", async ({ device, open }, t) => {
      t.mock.timers.enable({ apis: ["Date"], now: 1 });
      for (let stalled = 1; stalled < 6; stalled++) {
        [device.content, device.flushes] = [OLD_WITH_GAP, 0];
        device.onRequest = (kind) => kind === "flush" && device.flushes === stalled && (device.content = OLD);
        const target = open();
        await assert.rejects(async () => (await write(target)).commit(), BUSY);
        target.abort();
        assert.deepEqual(device.content, OLD);
        assert.throws(() => open({ aborted: target }), BUSY);
      }
    });

    test("is left to a run that has resumed the same checkpoint", async ({ device, open }) => {
      const [first, second] = [await write(open({ resumes: true })), await write(open({ resumes: true }))];
      first.abort();
      second.commit();
      assert.deepEqual(device.content, NEW);
    });

    test("is taken from a live run only after that run's last writes", async ({ device, open }) => {
      const first = await write(open());
      Atomics.wait.mock.mockImplementation(() => (device.content = device.content.with(3, "o")));
      (await write(open())).commit();
      first.abort();
      assert.deepEqual([Atomics.wait.mock.callCount(), device.content], [1, NEW]);
    });

    test("is taken by a run that was opened before another run's abort", async ({ device, open }) => {
      const [first, second] = [await write(open()), open()];
      first.abort();
      (await write(second)).commit();
      assert.deepEqual(device.content, NEW);
    });
  });
}

describe("a device that drops its writes", () => {
  for (const [name, content] of Object.entries({ empty: EMPTY, used: OLD })) {
    it(`is an error of the storage if it is ${name}`, (t) =>
      withVolume(512, async ({ device, open }) => {
        device.content = content;
        const target = open();
        t.mock.method(SectorWriter.prototype, "write", () => undefined);
        await assert.rejects(() => target.begin(SIZE), { code: "TARGET_IO", message: /drops writes/ });
        target.abort();
      }));
  }
});
