/**
 * Ends the writes to a target that is about to be aborted. While its storage pauses, that can take any time.
 */
import type { Warning } from "../../formats/disk-format.ts";
import { Storage } from "./storage-calls.ts";
import type { BaseTarget, Target } from "./target.ts";
import { hostRemedy } from "../system/host-remedy.ts";

/** Takes the long waits off `abort`, which runs on the main thread. Nothing may be written afterwards. It never rejects. */
export async function stopWrites({
  kind,
  thread,
  writer,
}: BaseTarget & Partial<Pick<Target, "writer">>): Promise<void> {
  await thread.idle();
  await thread.pendingWrites.settled();
  if (writer === undefined || !thread.isRunning) return;
  const storage = new Storage(thread, writer);
  try {
    await storage.closeQueue();
    // Aborting a device flushes it, and with that all data that is still in the page cache.
    if (kind === "block-device") await storage.flush();
  } catch {
    // The import has failed already.
  }
}

/** Tells the user why an interrupt takes no effect, until the result is disposed. */
export function explainSlowStop(
  { name, thread }: BaseTarget,
  signal: AbortSignal,
  onNote: ((note: Warning) => void) | undefined,
): Disposable {
  const message = `a write to ${name} is still pending; decant stops as soon as the storage answers, and a second signal would skip the cleanup`;
  return thread.pendingWrites.onPause(
    () => signal.aborted,
    () => onNote?.({ code: "TARGET_NOTE", message }),
  );
}

/** Tells the user once why a thread of the target has not started. */
export function explainStartFailure({ thread }: BaseTarget, onNote: ((note: Warning) => void) | undefined): void {
  let isNoted = false;
  thread.onStartFailure = (cause) => {
    const fact = `a thread cannot start (${cause.message.split("\n")[0]}), so the import continues without it, and may be slower`;
    const message = [fact, hostRemedy(cause) ?? []].flat().join(". ");
    if (!isNoted) onNote?.({ code: "THREAD_NOT_STARTED", message });
    isNoted = true;
  };
}
