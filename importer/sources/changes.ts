/**
 * Tells whether a source has changed while it was read. A file may still be being copied to its server or folder, and each
 * reading of it is complete in itself, so only a later look can tell.
 */
import { FormatError } from "../../formats/errors.ts";
import { confirmStill, RECENT_MS } from "../download/still-written.ts";
import { SourceError } from "../errors.ts";
import { pause, systemClock } from "../http/timing/clock.ts";
import { reopenWhenStable, STABLE_MS } from "./reopen-when-stable.ts";
import type { Source } from "./source.ts";

/** How long a file must have been left alone if nothing suggests that it is short. Dates have whole seconds. */
const QUIET_MS = 2000;

export interface Reading {
  readonly hasChecksum: boolean;
  readonly canRestart: boolean;
  readonly isRetry?: boolean;
}

/** Called before a source is read: decides what a download does about signs of another version. */
export function expectChanges(
  { download, integrity }: Source,
  { hasChecksum, canRestart, isRetry = false }: Reading,
): void {
  if (download === undefined) return;
  download.file.policy = {
    // A retry compares a sample instead, so that a server whose paths or dates keep changing can be read.
    refusesMoves: !isRetry && !hasChecksum,
    // A digest shows a mixed file by itself.
    refusesChanges: !hasChecksum && integrity === undefined && canRestart,
    allowsOtherDates: isRetry,
  };
}

export interface ChangeCheck {
  readonly strict: boolean;
  readonly signal: AbortSignal;
  /**
   * - `none`: a wrapper's checksum would have shown that data is missing
   * - `short`: the disk is shorter than its partitions
   * - `changed`: the file has changed before
   */
  readonly doubt: "none" | "usual" | "short" | "changed";
  /** Decodes the source again. Undefined for an archive that is read once, as one stream, for several disks. */
  readonly givesSameDisk?: (source: Source) => Promise<boolean>;
}

/** Called before the commit. A changed local file only gets a warning. @throws SourceError SOURCE_CHANGED */
export async function confirmUnchanged(
  source: Source,
  { strict, signal, doubt, givesSameDisk }: ChangeCheck,
): Promise<void> {
  const { locks, download } = source;
  // A conversion of a new local file may fit between two writes of a slow copy.
  if (strict && doubt !== "none") await wait(QUIET_MS - Math.max(0, locks?.ageMs ?? Infinity), signal);
  await locks?.warnOfChanges(async () => {
    // A copy that has set the length first and is writing zeros gives the same disk too, but its date keeps changing.
    const started = systemClock.now();
    if ((await givesSameDisk?.(source)) !== true) return false;
    await wait(started + STABLE_MS - systemClock.now(), signal);
    return true;
  });
  if (download === undefined || source.capacity !== undefined || doubt === "none") return;
  if (doubt !== "usual") return await confirmStill(download, doubt === "changed" ? RECENT_MS : STABLE_MS, signal);
  if (download.ageMs === undefined) return;
  const isSame = async (): Promise<boolean> => {
    // Unless strict mode makes it wait, a restart costs no more than this.
    if (!strict || source.reopen === undefined || givesSameDisk === undefined) return false;
    const again = await reopenWhenStable(source.reopen.bind(source), source, signal);
    return await givesSameDisk(again).finally(() => again.close());
  };
  // The validator of an archive counts as it does when one disk is read from it.
  const trustsValidator = download.usesRanges || (givesSameDisk === undefined && download.prefersRanges);
  await confirmStill(download, QUIET_MS, signal, { isSame, trustsValidator });
}

/** Called before an error ends the import for good. @throws SourceError SOURCE_CHANGED in its place */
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
