/**
 * Asks vSphere's changed block tracking what a guest has written between two snapshots.
 */
import { quoted } from "../../../formats/archives/shown-names.ts";
import { children } from "../../../formats/archives/xml.ts";
import { amended } from "../../../formats/errors.ts";
import { advise } from "../../../formats/remedy.ts";
import { SourceError, UsageError } from "../../errors.ts";
import { START_OVER, type BaseDisk } from "../delta.ts";
import { ChangedBlocks } from "./changed-blocks.ts";
import type { ChosenDisk } from "./choose-transport.ts";
import { isChangeId, isSameDisk } from "./disks.ts";
import { faultType } from "./session.ts";
import { child, childCount, referenceTo } from "./soap.ts";
import { markWait } from "../../http/timing/outage.ts";
import type { WHOLE_COPY_CAUSES } from "../../contract/waits.ts";

const METHOD = "QueryChangedDiskAreas";

/** An area as vSphere writes it. The XML parser would need 25 MB for an answer's thousands, so it gets only other forms. */
const PLAIN_AREA = /<changedArea><start>(\d{1,15})<\/start><length>(\d{1,15})<\/length><\/changedArea>/g;

/** The faults for a change ID that vSphere no longer knows. */
const UNKNOWN_CHANGE_ID: readonly unknown[] = ["FileFault", "InvalidArgument"];

/**
 * @param alignment of the export's reads
 * @returns the cause instead, if tracking does not reach back to the base. A fault cannot show that: an older snapshot gives the same
 * @throws SourceError, UsageError, Interrupted
 */
export async function queryChanges(
  chosen: ChosenDisk,
  base: BaseDisk,
  alignment: number,
): Promise<ChangedBlocks | keyof typeof WHOLE_COPY_CAUSES> {
  const { scope, state, disk } = chosen;
  const { session, signal } = scope;
  if (state.snapshot === undefined) throw new Error("a delta needs a snapshot");
  if (disk.changeId === undefined) return "CHANGE_TRACKING_OFF";
  const changeId = await changeIdOf(chosen, base);
  if (changeId === undefined || trackingOf(disk.changeId) !== trackingOf(changeId)) return "CHANGE_TRACKING_RESET";
  const query = { snapshot: referenceTo(state.snapshot.reference), deviceKey: disk.key, startOffset: "0", changeId };
  using _ = markWait(session.http.outage, "vSphere to list the changed areas");
  const changed = new ChangedBlocks(disk.capacity, alignment);
  const add = (start: number | undefined, length: number | undefined): void => {
    if (start === undefined || length === undefined || start >= disk.capacity) throw session.invalid(METHOD);
    changed.add({ start, end: start + length });
  };
  const sift = (response: Uint8Array): Uint8Array => {
    const rest = Buffer.from(response)
      .toString("latin1")
      .replaceAll(PLAIN_AREA, (_, start: string, length: string) => {
        add(Number(start), Number(length));
        return "";
      });
    return Buffer.from(rest, "latin1");
  };
  // An answer covers only a part of the disk, and that part may have no changes.
  for (let offset = 0; offset < disk.capacity;) {
    const answer = await session
      .call(METHOD, state.vm.reference, { ...query, startOffset: String(offset) }, { signal, sift })
      .catch(explainFault);
    const page = child(answer, "returnval") ?? {};
    const [start = Infinity, length = 0] = [childCount(page, "startOffset"), childCount(page, "length")];
    if (start > offset || start + length <= offset) throw session.invalid(METHOD);
    for (const area of children(page, "changedArea")) add(childCount(area, "start"), childCount(area, "length"));
    offset = start + length;
  }
  return changed;
}

/**
 * The record comes before a lookup, because the earlier snapshot has usually been removed.
 * @returns undefined if tracking was off at the base
 */
async function changeIdOf(chosen: ChosenDisk, { checkpoint, stage }: BaseDisk): Promise<string | undefined> {
  const { inventory, state, disk } = chosen;
  if (isChangeId(checkpoint)) return checkpoint;
  if (stage !== undefined) return stage.changeId;
  const { disks } = await inventory.readState(state.vm.reference, checkpoint);
  const earlier = disks.find((other) => isSameDisk(other, disk));
  if (earlier !== undefined) return earlier.changeId;
  throw new UsageError(`the snapshot ${quoted(checkpoint)} does not have the disk ${quoted(disk.file)}`, {
    remedy: START_OVER,
  });
}

/** The part of a change ID that stays the same until tracking is reset. */
function trackingOf(changeId: string): string {
  return changeId.toLowerCase().replace(/\/.*/, "");
}

function explainFault(error: unknown): never {
  if (!(error instanceof SourceError) || !UNKNOWN_CHANGE_ID.includes(faultType(error))) throw error;
  throw amended(error, {
    remedy: advise`The previous checkpoint may be wrong, or newer than the current one. ${START_OVER}`,
  });
}
