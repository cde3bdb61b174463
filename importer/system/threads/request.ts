/**
 * What the main thread asks of a hosted object, and how that is carried out on any thread.
 */
import { beat } from "./pending-writes.ts";
import type { ThreadError } from "./thread-error.ts";

/** The classes whose objects a thread can host. */
export type HostedKind = "jobs" | "storage" | "table" | "members";

export type MethodCall = readonly [method: string, ...args: unknown[]];

/** Shared memory through which a batch of calls reports its progress, and is stopped. */
export interface Control {
  readonly heartbeat: Float64Array;
  readonly stopped: Int32Array;
}

export interface Request {
  readonly objectId: number;
  /** Sent only with an object's first request. */
  readonly create?: { readonly kind: HostedKind; readonly spec: unknown; readonly control: Control } | undefined;
  /** Undefined releases the object. */
  readonly calls?: readonly MethodCall[];
  /** Memory that the thread takes over, and frees after the calls. */
  readonly moved?: ArrayBuffer | undefined;
}

export type Reply = { readonly result: unknown } | { readonly error: ThreadError };

/** Requests are numbered from 1. Reply 0 says that the thread has started, and whether it has native calls. */
export type Numbered<Message> = Message & { readonly number: number };

/** @returns the last call's result, which means nothing once `stopped` is set */
export function runCalls(object: object, calls: readonly MethodCall[], { heartbeat, stopped }: Control): unknown {
  let result: unknown;
  for (const [method, ...args] of calls) {
    if (Atomics.load(stopped, 0) !== 0) break;
    result = Reflect.apply(Reflect.get(object, method), object, args);
    beat(heartbeat);
  }
  return result;
}
