/**
 * What the main thread asks of a hosted object, and how that is carried out on any thread.
 */
import { performance } from "node:perf_hooks";
import { Interrupted } from "../../errors.ts";
import { beat } from "./pending-writes.ts";
import type { ThreadError } from "./thread-error.ts";

/** The kinds of object that a thread can host. */
export type HostedKind = "decoder" | "writer" | "members";

export type MethodCall = readonly [method: string, ...args: unknown[]];

/** Shared memory through which an object reports its progress, and is stopped. */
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

/** What each call of a request returned, and how long they took together. */
export interface Returned {
  readonly values: readonly unknown[];
  readonly ms: number;
}

export type Reply = { readonly result: Returned | undefined } | { readonly error: ThreadError };

/** Requests are numbered from 1. Reply 0 says that the thread has started, and whether it has native calls. */
export type Numbered<Message> = Message & { readonly number: number };

/** Ends one step of a long call. @throws Interrupted once the object is stopped */
export function step({ heartbeat, stopped }: Control): void {
  beat(heartbeat);
  if (Atomics.load(stopped, 0) !== 0) throw new Interrupted();
}

export async function runCalls(object: object, calls: readonly MethodCall[], control: Control): Promise<Returned> {
  const [values, started] = [[] as unknown[], performance.now()];
  for (const [method, ...args] of calls) {
    step(control);
    const value: unknown = Reflect.apply(Reflect.get(object, method), object, args);
    values.push(value instanceof Promise ? await value : value);
  }
  return { values, ms: performance.now() - started };
}
