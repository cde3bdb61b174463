/**
 * The main thread's handle on an object whose methods block. The first call creates the object, on the handle's `Thread` if
 * that is running, and otherwise on the main thread. It stays there, so only one thread ever sees its state.
 *
 * The first error fails every later call, since the kernel reports a lost write only once, and nobody awaits a queued call.
 */
import { copyBytes, KIB } from "../../../formats/helpers/bytes.ts";
import { asError, Interrupted } from "../../errors.ts";
import { ChangeSignal } from "../change-signal.ts";
import { runCalls, type Control, type HostedKind, type MethodCall, type Returned } from "./request.ts";
import type { Thread } from "./thread.ts";

type Args<F> = NonNullable<F> extends (...args: infer A) => unknown ? A : never;
type Result<F> = NonNullable<F> extends (...args: never[]) => infer R ? Awaited<R> : never;

/** Waking a thread costs more than a small write, so queued calls are sent together. */
const BATCH_BYTES = 512 * KIB;
const QUEUED_BATCHES = 4;
/** A shorter call counts as this much, which bounds the number of calls in a batch. */
const MIN_CALL_BYTES = KIB;

interface Batch {
  readonly calls: MethodCall[];
  bytes: number;
  /** Holds the data of its writes. */
  memory?: Buffer<ArrayBuffer>;
}

let lastId = 0;

export class Hosted<T extends object, Spec = undefined> {
  readonly thread: Thread;
  /** Plain data from which a thread creates the object. It may change until the first call. */
  spec: Spec;
  pendingCalls = 0;
  readonly #id = ++lastId;
  readonly #kind: HostedKind;
  readonly #control: Control;
  readonly #createHere: (spec: Spec, control: Control) => T;
  readonly #changed = new ChangeSignal();
  #here: (T & Partial<Disposable>) | undefined;
  #lastHere: Promise<unknown> = Promise.resolve();
  #batch: Batch | undefined;
  #queuedBytes = 0;
  #failure: Error | undefined;

  constructor(thread: Thread, kind: HostedKind, spec: Spec, createHere: (spec: Spec, control: Control) => T) {
    const stopped = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    [this.thread, this.#kind, this.spec, this.#createHere] = [thread, kind, spec, createHere];
    this.#control = { heartbeat: thread.pendingWrites.heartbeat, stopped };
    thread.handles.add(this);
  }

  /** Succeeds only if every earlier call has succeeded. */
  async call<M extends keyof T & string>(method: M, ...args: Args<T[M]>): Promise<Result<T[M]>> {
    return (await this.callAll([[method, ...args]])).values[0] as Result<T[M]>;
  }

  /** Makes several calls with one message. @param moved memory among the arguments that the caller gives up */
  callAll(calls: readonly MethodCall[], moved?: ArrayBuffer): Promise<Returned> {
    this.#sendBatch();
    return this.#send(calls, moved);
  }

  /** Resolves once there is room for another call. The next `call` waits for this one, and throws its error. */
  async queue(call: MethodCall, bytes: number): Promise<void> {
    const batch = this.#batchFor(bytes);
    batch.calls.push(call);
    batch.bytes += Math.max(bytes, MIN_CALL_BYTES);
    if (batch.bytes >= this.#batchBytes) this.#sendBatch();
    while (this.#queuedBytes > QUEUED_BATCHES * this.#batchBytes) await this.#changed.next();
    this.#throwIfFailed();
  }

  /** Queues the object's `write` with a copy of the bytes, so that the caller may change them at once. */
  write(bytes: Uint8Array, offset: number): Promise<void> {
    const batch = this.#batchFor(bytes.length);
    batch.memory ??= Buffer.allocUnsafeSlow(Math.max(bytes.length, this.#batchBytes));
    const copy = new Uint8Array(batch.memory.buffer, batch.bytes, bytes.length);
    copyBytes(copy, bytes);
    return this.queue(["write", copy, offset], copy.length);
  }

  /** @throws unless every call has succeeded */
  requireDone(): void {
    this.#throwIfFailed();
    if (this.pendingCalls > 0 || this.#batch !== undefined) throw new Error("a write is still pending");
  }

  /** Fails every call that has not returned, and every later one. The thread finishes only the step that it is in. */
  stop(): void {
    this.#failure ??= new Interrupted();
    Atomics.store(this.#control.stopped, 0, 1);
  }

  /** Stops, and disposes of the object: at once on the main thread, or else after its calls. It never rejects. */
  async close(): Promise<void> {
    this.stop();
    this.thread.handles.delete(this);
    this.#here?.[Symbol.dispose]?.();
    this.#here = undefined;
    if (this.thread.isRunning) await Promise.allSettled([this.thread.run({ objectId: this.#id }, () => undefined)]);
  }

  /** On the main thread, nothing is queued. */
  get #batchBytes(): number {
    return this.#here !== undefined || !this.thread.isRunning ? 0 : BATCH_BYTES;
  }

  /** A batch that is empty, or has room for so many bytes. */
  #batchFor(bytes: number): Batch {
    const filled = this.#batch?.bytes ?? 0;
    if (filled > 0 && filled + bytes > this.#batchBytes) this.#sendBatch();
    return (this.#batch ??= { calls: [], bytes: 0 });
  }

  #sendBatch(): void {
    if (this.#batch === undefined) return;
    const { calls, bytes, memory } = this.#batch;
    const dequeue = (): void => {
      this.#queuedBytes -= bytes;
      this.#changed.notify();
    };
    this.#batch = undefined;
    this.#queuedBytes += bytes;
    this.#send(calls, memory?.buffer).then(dequeue, dequeue);
  }

  async #send(calls: readonly MethodCall[], moved: ArrayBuffer | undefined): Promise<Returned> {
    this.#throwIfFailed();
    const [spec, control, { thread }] = [this.spec, this.#control, this];
    const runHere = (): Promise<unknown> => {
      this.#throwIfFailed();
      const object = (this.#here ??= this.#createHere(spec, control));
      return (this.#lastHere = this.#lastHere.then(() => runCalls(object, calls, control)));
    };
    this.pendingCalls++;
    try {
      const request = { objectId: this.#id, create: { kind: this.#kind, spec, control }, calls, moved };
      const returned = await (this.#here === undefined ? thread.run(request, runHere) : thread.runHere(runHere));
      this.#throwIfFailed();
      return returned as Returned;
    } catch (error) {
      throw (this.#failure ??= asError(error));
    } finally {
      this.pendingCalls--;
    }
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}
