/**
 * Copies a target's temporary disk to its encoder, in disk order and on all threads.
 */
import { namedRaw } from "../../formats/raw.ts";
import { copyDisk } from "../engine/copy-disk.ts";
import { diskOutlet } from "../engine/disk-outlet.ts";
import { driveParser } from "../io/drive-parser.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import type { Put } from "../targets/writer/writer-handle.ts";
import { RunningDigest } from "./digest.ts";
import { startPool } from "./start-pool.ts";
import type { Context, Writing } from "./state.ts";

/**
 * @param first what wrote the temporary disk
 * @returns the disk's digest, if it was asked for
 */
export async function encodeStaged(context: Context, first: Writing, file: RandomAccess): Promise<string | undefined> {
  const [{ target, options, meter }, { signal }] = [context, first];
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
  let reaching = Promise.resolve();
  const put: Put = (pieces) => {
    reaching = reaching.then(() => reach(pieces.at(-1)?.offset ?? reached));
    return reaching.then(() => target.writer.put(pieces));
  };
  const pool = startPool(context, { file, isAscending: true, skipsZeros: true, signal }, put);
  meter.isEncoding = true;
  // The target would clear these ranges again if it last got an overlay.
  const skip = (): void => undefined;
  await copyDisk(image, file, { ...diskOutlet(target, pool, signal), zero: skip, hole: skip }, { signal });
  await pool.finish();
  await reach(file.size);
  meter.isEncoding = false;
  first.outlet.pool.counters.compressMs += pool.counters.compressMs;
  return digest?.finish();
}
