/**
 * Detects a source that changed while it was read. A file may still be being copied to its server or folder. Reading
 * such a file ends without an error, so only a later check can reveal the change.
 */
import { FormatError } from "../../formats/errors.ts";
import { confirmStill, RECENT_MS } from "../download/still-written.ts";
import { SourceError } from "../errors.ts";
import { pause, systemClock } from "../http/timing/clock.ts";
import { reopenWhenStable, STABLE_MS } from "./reopen-when-stable.ts";
import type { Source } from "./source.ts";

/**
 * How long a file must have been unmodified if nothing suggests that it is incomplete. HTTP dates have a resolution of
 * one second.
 */
const QUIET_MS = 2000;

export interface Reading {
  readonly hasChecksum: boolean;
  readonly canRestart: boolean;
  readonly isRetry?: boolean;
}

/** Called before a source is read. Sets how its download reacts to signs that the file has changed on the server. */
export function expectChanges(
  { download, integrity }: Source,
  { hasChecksum, canRestart, isRetry = false }: Reading,
): void {
  if (download === undefined) return;
  download.file.policy = {
    // A retry accepts a redirect to a new path and compares a sample of bytes instead, so that a server whose paths or
    // dates keep changing can still be read.
    refusesMoves: !isRetry && !hasChecksum,
    // A checksum or digest already detects a mix of two versions.
    refusesChanges: !hasChecksum && integrity === undefined && canRestart,
    allowsOtherDates: isRetry,
  };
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
   * Decodes the source again, and returns whether it yields the same disk. Undefined for an archive whose disks are all
   * read in one pass.
   */
  readonly givesSameDisk?: (source: Source) => Promise<boolean>;
}

/**
 * Checks, before the commit, that the source has not changed. A changed local file only causes a warning.
 * @throws SourceError SOURCE_CHANGED
 */
export async function confirmUnchanged(
  source: Source,
  { strict, signal, doubt, givesSameDisk }: ChangeCheck,
): Promise<void> {
  const { locks, download } = source;
  // Wait if the local file is new, because a whole conversion may fit between two writes of a slow copy.
  if (strict && doubt !== "none") await wait(QUIET_MS - Math.max(0, locks?.ageMs ?? Infinity), signal);
  await locks?.warnOfChanges(async () => {
    // The same disk is not proof enough: a copy that set the length first and is now writing zeros yields it too. Such
    // a file's modification time keeps changing, which the wait reveals.
    const started = systemClock.now();
    if ((await givesSameDisk?.(source)) !== true) return false;
    await wait(started + STABLE_MS - systemClock.now(), signal);
    return true;
  });
  if (download === undefined || source.capacity !== undefined || doubt === "none") return;
  if (doubt !== "usual") return await confirmStill(download, doubt === "changed" ? RECENT_MS : STABLE_MS, signal);
  if (download.ageMs === undefined) return;
  const isSame = async (): Promise<boolean> => {
    // Comparing the disks pays only in strict mode, where a restart has to wait. Otherwise a restart costs no more.
    if (!strict || source.reopen === undefined || givesSameDisk === undefined) return false;
    const again = await reopenWhenStable(source.reopen.bind(source), source, signal);
    return await givesSameDisk(again).finally(() => again.close());
  };
  // For an archive that was read in one pass, trust the validator whenever reading a single disk from the archive would
  // have used ranges.
  const trustsValidator = download.usesRanges || (givesSameDisk === undefined && download.prefersRanges);
  await confirmStill(download, QUIET_MS, signal, { isSame, trustsValidator });
}

/**
 * Called before an error finally ends the import. If the error says that the data is damaged, checks whether the real
 * cause is that the remote file is still being written.
 * @throws SourceError SOURCE_CHANGED, which replaces `error`
 */
export async function confirmDamaged(
  { download, capacity }: Source,
  error: unknown,
  signal: AbortSignal,
): Promise<void> {
  const isDamage =
    error instanceof FormatError
      ? error.code !== "FORMAT_UNSUPPORTED"
      : error instanceof SourceError && error.code === "SOURCE_CHECKSUM";
  if (isDamage && download !== undefined && capacity === undefined) await confirmStill(download, STABLE_MS, signal);
}

async function wait(ms: number, signal: AbortSignal): Promise<void> {
  if (ms > 0) await pause(ms, systemClock, signal);
}
