/**
 * Copies a target's temporary disk to its encoder, in disk order and on all threads.
 */
import { namedRaw } from "../../formats/raw.ts";
import { copyDisk } from "../engine/copy-disk.ts";
import { diskOutlet } from "../engine/disk-outlet.ts";
import { writeLimit } from "../engine/jobs/write-limit.ts";
import { OrderedOutput } from "../engine/ordered/ordered-output.ts";
import { JobPool } from "../engine/threads/job-pool.ts";
import { planThreads } from "../engine/threads/plan-threads.ts";
import { driveParser } from "../io/drive-parser.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import type { Piece } from "../targets/target.ts";
import { RunningDigest } from "./digest.ts";
import type { Context, Writing } from "./state.ts";

/**
 * @param first what wrote the temporary disk
 * @returns the disk's digest, if it was asked for
 */
export async function encodeStaged(context: Context, first: Writing, file: RandomAccess): Promise<string | undefined> {
  const { target, options, activities, meter } = context;
  const [{ ordered }, { signal }, { threads, decoders, limitWriteRate }] = [target, first, options];
  if (ordered === undefined) throw new Error("a staged target needs its data in order");
  // Its threads would double the memory.
  await first.outlet.pool.close();
  const image = await driveParser(namedRaw.open(file.size), file);
  throwIfInterrupted(signal);
  let reached = 0;
  const digest = options.digest ? new RunningDigest(context, file.size) : undefined;
  const reach = async (offset: number): Promise<void> => {
    await digest?.reach(offset);
    meter.countChecked(offset - reached);
    reached = offset;
  };
  const write = async (piece: Piece): Promise<void> => {
    await reach(piece.offset);
    await ordered.write(piece);
  };
  const limit = limitWriteRate === undefined ? undefined : writeLimit(limitWriteRate);
  const output = ordered.blocks === undefined ? "buffered" : "compressed";
  const pool = activities.use(
    new JobPool(
      { read: file.spec, writer: undefined, startsZeroed: true, limit, decoders },
      planThreads({ threads, source: "local", fileSize: file.size, output, isOrdered: true }),
      target.thread,
      new OrderedOutput({ ...ordered, write }, true, decoders),
    ),
  );
  meter.isEncoding = true;
  // The target would clear these ranges again if it last got an overlay.
  const skip = (): void => undefined;
  await copyDisk(image, file, { ...diskOutlet(target, pool, signal), zero: skip, hole: skip }, { signal });
  await pool.finish();
  await reach(file.size);
  meter.isEncoding = false;
  // A job's time for writing includes that for compressing.
  const { compressMs } = pool.totals();
  for (const counter of ["compressMs", "writeMs"] as const) first.outlet.pool.counters.add(counter, compressMs);
  return digest?.finish();
}
