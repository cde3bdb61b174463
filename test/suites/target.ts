/** Tests shared by all target kinds. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Target } from "../../importer/targets/target.ts";
import { commit, withTarget } from "../../importer/targets/owner.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

/** Size of the disk that the suite writes. */
export const DISK_SIZE = 8 * MIB;

export interface OpenedPlace {
  readonly target: Target;
  /** The content after the target is closed: DISK_SIZE bytes, or undefined if there is no file. */
  readonly read: () => Buffer | undefined;
}

export interface PlaceOptions {
  readonly direct?: boolean;
  readonly kernelCalls?: boolean;
}

/** Creates a file or device for at least DISK_SIZE bytes, opens it as a target, runs `body` and cleans up. */
export type WithPlace = (options: PlaceOptions, body: (place: OpenedPlace) => void | Promise<void>) => Promise<void>;

/** Runs every case with the calls on the main thread, and again on the target's thread. */
export function describeTarget(kind: string, skip: false | string, withPlace: WithPlace): void {
  describeCases(`${kind}, inline`, skip, withPlace);
  describeCases(`${kind}, threaded`, skip, (options, body) =>
    withPlace(options, async (place) => {
      const { thread } = place.target;
      await withTarget(place.target, { signal: new AbortController().signal }, async () => {
        thread.start();
        await thread.idle();
        assert.ok(thread.isRunning);
        await body(place);
      });
    }),
  );
}

function describeCases(kind: string, skip: false | string, withPlace: WithPlace): void {
  describe(`target: ${kind}`, { skip }, () => {
    for (const options of [{}, { kernelCalls: false }, { direct: true }] as readonly PlaceOptions[]) {
      const variant = `with ${JSON.stringify(options)}`;

      it(`holds the written data and zeros elsewhere, ${variant}`, async () => {
        await withPlace(options, async ({ target, read }) => {
          const disk = await writeDisk(target);
          assertSame(read(), disk);
        });
      });

      it(`reads back the final content before commit, ${variant}`, async () => {
        await withPlace(options, async ({ target, read }) => {
          const disk = await writeDisk(target, false);
          const seen = Buffer.alloc(DISK_SIZE);
          for (let at = 0; at < DISK_SIZE; at += 700_000) {
            const piece = seen.subarray(at, at + 700_000);
            assert.equal(await target.readAt(piece, at), piece.length);
          }
          assertSame(seen, disk);
          commit([target]);
          assertSame(read(), disk);
        });
      });

      it(`leaves no bootable disk after abort, ${variant}`, async () => {
        await withPlace(options, async ({ target, read }) => {
          await writeDisk(target, false);
          target.abort();
          target.abort();
          assertUnbootable(read());
        });
      });

      it(`accepts interleaved writes that are shorter than a sector, ${variant}`, async () => {
        await withPlace(options, async ({ target, read }) => {
          await target.begin(DISK_SIZE);
          const offset = MIB - 4 * KIB; // straddles the first MiB, which is held back until commit
          const expected = Buffer.alloc(64 * KIB);
          for (const first of [0, 128])
            for (let at = first; at < expected.length; at += 256)
              await target.writer.write(expected.subarray(at, at + 128).fill(at / 128), offset + at);
          await finish(target);
          commit([target]);
          assertSame(read()?.subarray(offset, offset + expected.length), expected);
        });
      });
    }

    it("accepts a disk whose size is unknown at begin", async () => {
      await withPlace({}, async ({ target, read }) => {
        await target.begin(undefined);
        await target.writer.write(Buffer.alloc(DISK_SIZE, 7), 0);
        await finish(target);
        commit([target]);
        target.abort(); // a no-op after commit
        assertSame(read(), Buffer.alloc(DISK_SIZE, 7));
      });
    });

    it("is not committed while a write is pending", async () => {
      await withPlace({}, async ({ target, read }) => {
        await target.begin(DISK_SIZE);
        const queued = target.writer.write(Buffer.alloc(KIB, 7), 0);
        assert.throws(() => commit([target]), /still pending/);
        await queued;
        await target.zeros.sync();
        target.abort();
        assertUnbootable(read());
      });
    });

    it("changes nothing if aborted before begin", async () => {
      await withPlace({}, ({ target, read }) => {
        const before = read();
        target.abort();
        if (before === undefined) assert.equal(read(), undefined);
        else assertSame(read(), before);
      });
    });
  });
}

/** Writes a disk with data at unaligned offsets, and zeroes the rest. */
export async function writeDisk(target: Target, commits = true): Promise<Buffer> {
  const disk = Buffer.alloc(DISK_SIZE);
  const pieces = [
    [0, 1000],
    [MIB - 300, 5000],
    [2 * MIB + 512, 512],
    [3 * MIB + 123, 300_001],
    [5 * MIB, 2 * MIB + 100],
    [DISK_SIZE - 700, 700],
  ] as const;
  await target.begin(DISK_SIZE);
  let at = 0;
  for (const [offset, length] of pieces) {
    target.zeros.add(at, offset - at);
    const bytes = disk.subarray(offset, offset + length).fill(`piece at ${offset} `);
    await target.writer.write(bytes, offset);
    at = offset + length;
  }
  target.zeros.add(at, DISK_SIZE - at);
  await target.zeros.finish();
  await finish(target);
  if (commits) commit([target]);
  return disk;
}

async function finish(target: Target): Promise<void> {
  await target.resize(DISK_SIZE);
  await target.finish?.({ size: DISK_SIZE });
  await target.flush();
}

/** `assert.deepEqual` takes seconds for megabytes. */
export function assertSame(actual: Uint8Array | undefined, expected: Uint8Array): void {
  assert.ok(actual !== undefined, "nothing is there");
  assert.equal(actual.length, expected.length);
  if (Buffer.compare(actual, expected) === 0) return;
  let at = 0;
  while (actual[at] === expected[at]) at += 1;
  assert.fail(`differs at ${at}: ${actual[at]} instead of ${expected[at]}`);
}

function assertUnbootable(disk: Buffer | undefined): void {
  if (disk === undefined) return;
  assertSame(disk.subarray(0, MIB), Buffer.alloc(MIB));
  assertSame(disk.subarray(DISK_SIZE - MIB), Buffer.alloc(MIB));
}
