/**
 * The life of a target. Everything that writes to one runs inside `withTarget`, and ends with `commit`.
 *
 * After an error or a signal:
 * 1. The processor stops its reads and its jobs. The writer finishes the step that it is in, and abandons the rest. A step of the
 *    processor that has not ended within a second is left behind, and can no longer commit.
 * 2. `withTarget` waits for all pending writes, however long the storage takes, and ends the target's thread. It then lets the
 *    processor keep or discard the saved progress.
 * 3. `target.abort()` leaves nothing bootable on a device, and removes a partial file unless it has a checkpoint or may be the
 *    only copy. Then it closes the descriptor, which no thread can use any more.
 */
import { addAbortListener } from "node:events";
import type { Warning } from "../../formats/disk-format.ts";
import { Interrupted } from "../errors.ts";
import { hostRemedy } from "../system/host-remedy.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import type { BaseTarget, Owned } from "./target.ts";

export interface OwnerOptions {
  readonly signal: AbortSignal;
  readonly onNote: ((note: Warning) => void) | undefined;
  /** Decides whether the target is worth a thread. Default: it is. */
  readonly expectedBytes?: number | undefined;
  /** Called once nothing can write any more. */
  readonly beforeAbort?: (error: unknown) => void;
}

/** A step may still be running after its import has failed. */
const failed = new WeakSet<BaseTarget>();

/**
 * Lets the target's thread run during `body`. If that fails, waits for the writes, ends the thread and aborts the target, in
 * this order: a late write would reach whichever file gets the closed descriptor's number.
 */
export async function withTarget<T>(
  target: Owned<BaseTarget>,
  { signal, onNote, expectedBytes = Infinity, beforeAbort }: OwnerOptions,
  body: () => Promise<T>,
): Promise<T> {
  const { name, thread } = target;
  using _pauseListener = thread.pendingWrites.onPause(
    () => signal.aborted,
    () => onNote?.(slowStopNote(name)),
  );
  await using _running = thread.keepAlive((cause) => onNote?.(noThreadNote(cause)));
  const stopWriters = (): void => thread.handles.forEach((handle) => handle.stop());
  try {
    using _abortListener = addAbortListener(signal, stopWriters);
    thread.announceWork(expectedBytes);
    return await body();
  } catch (error) {
    failed.add(target);
    stopWriters();
    await thread.idle();
    await thread.pendingWrites.settled();
    await thread.pendingWrites.track(thread.end());
    beforeAbort?.(error);
    target.abort();
    throw error;
  }
}

/**
 * Commits the targets. It commits none if the import has been interrupted, has lost one of them, or has a write that is pending
 * or has failed.
 * @throws Interrupted, TargetError
 */
export function commit(
  targets: readonly Owned<BaseTarget>[],
  signal: AbortSignal,
  onCommit?: (target: BaseTarget) => void,
): void {
  throwIfInterrupted(signal);
  for (const target of targets) {
    if (failed.has(target)) throw new Interrupted();
    for (const handle of target.thread.handles) handle.requireDone();
    target.requireOwn?.();
  }
  for (const target of targets) {
    target.commit();
    onCommit?.(target);
  }
}

function slowStopNote(name: string): Warning {
  const message = `a write to ${name} is still pending; decant stops as soon as the storage answers, and a second signal would skip the cleanup`;
  return { code: "TARGET_NOTE", message };
}

function noThreadNote(cause: Error): Warning {
  const [reason] = cause.message.split("\n");
  const fact = `a thread cannot start (${reason}), so the import continues without it, and may be slower.`;
  return { code: "THREAD_NOT_STARTED", message: `${fact} ${hostRemedy(cause) ?? ""}`.trim() };
}
