/**
 * A disk must come from one complete version of its source. The rules:
 *
 * 1. While it is read, every response must be of the first version (`download/remote-file.ts`), unless a checksum would
 *    reveal a mix.
 * 2. Before the commit, a recently modified source is checked again (`still-written.ts`), because a file that is still
 *    being copied reads without an error. A changed remote file fails the attempt, and a local one is refused.
 * 3. Damaged data gets the same check, since its cause may be an unfinished copy.
 * 4. The next attempt waits until the file has stopped changing (`reopen-when-stable.ts`).
 */
import { FormatError, REMEDY } from "../../../formats/errors.ts";
import type { Safeguards } from "../../download/remote-file.ts";
import { confirmStill, RECENT_MS } from "./still-written.ts";
import { SourceError } from "../../errors.ts";
import { sleep, systemClock } from "../../http/timing/clock.ts";
import { reopenWhenStable, STABLE_MS } from "./reopen-when-stable.ts";
import type { Source } from "../source.ts";

/**
 * How long a file must have been unmodified to count as complete, if nothing suggests otherwise. This is more than one
 * second, which is the resolution of HTTP dates.
 */
const QUIET_MS = 2000;
const POLL_MS = 250;

/** Called before a source is read. */
export function expectChanges({ download, integrity }: Source, safeguards: Omit<Safeguards, "hasDigest">): void {
  download?.file.expectChanges({ ...safeguards, hasDigest: integrity !== undefined });
}

export interface ChangeCheck {
  readonly strict: boolean;
  readonly signal: AbortSignal;
  /**
   * How much reason there is to suspect an incomplete file:
   * - `none`: the checksum of a codec or archive would have revealed missing data
   * - `usual`: there is no evidence either way
   * - `short`: the disk is smaller than its partition table says
   * - `changed`: the file has already been seen to change
   */
  readonly doubt: "none" | "usual" | "short" | "changed";
  /**
   * Decodes the source again, and returns whether it yields the same disk. Undefined if all disks of an archive are
   * imported in a single read of the archive.
   */
  readonly givesSameDisk?: (source: Source) => Promise<boolean>;
}

/**
 * Checks that the source has not changed, before the written disk is made final. A changed local file adds a
 * refusal to its locks' warnings.
 * @throws SourceError SOURCE_CHANGED
 */
export async function confirmUnchanged(
  source: Source,
  { strict, signal, doubt, givesSameDisk }: ChangeCheck,
): Promise<void> {
  const { locks, download } = source;
  // Wait if the local file was modified just now. Another program may still be copying it, so slowly that the whole
  // conversion fits between two of its writes.
  if (locks !== undefined && doubt !== "none") {
    const leftOf = (quietMs: number): number => quietMs - Math.max(0, locks.ageMs);
    const until = systemClock.now() + leftOf(STABLE_MS);
    while (!locks.isShared && systemClock.now() < until && !locks.hasWriter && locks.isOpenForWriting)
      await wait(POLL_MS, signal);
    // A writer on another host, or of another user, cannot be seen.
    if (strict) await wait(leftOf(QUIET_MS), signal);
  }
  await locks?.warnOfChanges(async () => {
    // Decoding the same disk again does not prove that the file is complete: a program that set the file's length first
    // may be filling it with zeros. So wait too, to see whether the modification time keeps changing.
    const started = systemClock.now();
    if ((await givesSameDisk?.(source)) !== true) return false;
    await wait(started + STABLE_MS - systemClock.now(), signal);
    return true;
  });
  if (download === undefined || source.capacity !== undefined || doubt === "none") return;
  if (doubt !== "usual") return await confirmStill(download, doubt === "changed" ? RECENT_MS : STABLE_MS, signal);
  if (download.ageMs === undefined) return;
  const isSame = async (): Promise<boolean> => {
    // The file's date or ETag has changed, but the disk in it may be the same. Decoding the file again shows whether it
    // is. This is faster than restarting the import only with `strict`, where a restart must also wait for the file to
    // stop changing.
    if (!strict || source.reopen === undefined || givesSameDisk === undefined) return false;
    const again = await reopenWhenStable(source.reopen.bind(source), source, signal);
    return await givesSameDisk(again).finally(() => again.close());
  };
  // A changed ETag or date counts as a change only if range requests were used. An import of all disks of an archive
  // (no `givesSameDisk`) never uses range requests. To treat it like an import of one disk, check whether that import
  // would have used them.
  const trustsValidator = download.usesRanges || (givesSameDisk === undefined && download.prefersRanges);
  await confirmStill(download, QUIET_MS, signal, { isSame, trustsValidator });
}

/**
 * Called before an error finally ends the import. If the error says that the data is damaged, checks whether the real
 * cause is that the file is still being written.
 * @throws SourceError SOURCE_CHANGED, which replaces `error`
 */
export async function confirmDamaged(
  { name, download, capacity, locks }: Source,
  error: unknown,
  signal: AbortSignal,
): Promise<void> {
  const isDamage =
    error instanceof FormatError
      ? error.code !== "FORMAT_UNSUPPORTED"
      : error instanceof SourceError && error.code === "SOURCE_CHECKSUM";
  if (
    error instanceof FormatError &&
    (error.code === "FORMAT_CORRUPT" || error.advice === REMEDY.truncatedOrCorrupt) &&
    !signal.aborted &&
    locks?.isShared === true &&
    locks.hasWriter
  ) {
    throw new SourceError(
      "SOURCE_CHANGED",
      `${name} is in use, and was inconsistent as it was read: ${error.message}`,
      {
        remedy: "Try again, or convert a snapshot, or shut down the virtual machine.",
      },
    );
  }
  if (isDamage && download !== undefined && capacity === undefined) await confirmStill(download, STABLE_MS, signal);
}

async function wait(ms: number, signal: AbortSignal): Promise<void> {
  if (ms > 0) await sleep(ms, systemClock, signal);
}
