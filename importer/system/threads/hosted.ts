/**
 * An object whose methods run on a `Thread`. The thread creates it anew from its spec, so any state that must outlast
 * the thread's start lies in shared memory.
 *
 * The first error fails every later call, since the kernel reports a lost write only once, and nobody awaits a queued call.
 */
import { copyBytes, KIB, MIB } from "../../../formats/helpers/bytes.ts";
import { asError, Interrupted } from "../../errors.ts";
import { ChangeSignal } from "../change-signal.ts";
import type { HostedKind } from "./channel.ts";
import type { Thread } from "./thread.ts";

type Args<F> = F extends (...args: infer A) => unknown ? A : never;
type Result<F> = F extends (...args: never[]) => infer R ? R : never;
type Method<T> = keyof T & string;

const MAX_QUEUED_BYTES = 2 * MIB;
/** A shorter call counts as this much, which bounds the number of messages. */
const MIN_CALL_BYTES = 16 * KIB;

let lastId = 0;

export class Hosted<T extends object> {
  readonly thread: Thread;
  /** The number of calls that have not returned. */
  pending = 0;
  readonly #id = ++lastId;
  readonly #create: { readonly kind: HostedKind; readonly spec: unknown };
  readonly #createHere: () => T;
  readonly #changed = new ChangeSignal();
  #here: T | undefined;
  #queuedBytes = 0;
  #failure: Error | undefined;

  /** @param createHere creates the object for the calls that run on the main thread */
  constructor(thread: Thread, kind: HostedKind, spec: unknown, createHere: () => T) {
    this.thread = thread;
    this.#create = { kind, spec };
    this.#createHere = createHere;
  }

  /** Succeeds only if every earlier call has succeeded. @param moved memory among the arguments that the caller gives up */
  async call<M extends Method<T>>(method: M, args: Args<T[M]>, moved?: ArrayBuffer): Promise<Result<T[M]>> {
    this.#throwIfFailed();
    this.pending++;
    try {
      const result = await this.thread.run({ objectId: this.#id, create: this.#create, method, args, moved }, () =>
        ((this.#here ??= this.#createHere())[method] as (...args: unknown[]) => unknown)(...args),
      );
      this.#throwIfFailed();
      return result as Result<T[M]>;
    } catch (error) {
      throw (this.#failure ??= asError(error));
    } finally {
      this.pending--;
      this.#changed.notify();
    }
  }

  /** Queues a call that works on `length` bytes, and resolves once there is room for another. A later call throws its error. */
  async queue<M extends Method<T>>(length: number, method: M, args: Args<T[M]>, moved?: ArrayBuffer): Promise<void> {
    const weight = Math.max(length, MIN_CALL_BYTES);
    const dequeue = (): void => {
      this.#queuedBytes -= weight;
      this.#changed.notify();
    };
    this.#queuedBytes += weight;
    this.thread.expect(length);
    this.call(method, args, moved).then(dequeue, dequeue);
    while (this.#queuedBytes > MAX_QUEUED_BYTES) await this.#changed.next();
    this.#throwIfFailed();
  }

  /** Queues `method(bytes, offset)` with a copy of the bytes, so that the caller may change them at once. */
  queueCopy(method: Method<T>, bytes: Uint8Array, offset: number): Promise<void> {
    const copy = Buffer.allocUnsafeSlow(bytes.length);
    copyBytes(copy, bytes);
    return this.queue(copy.length, method, [copy, offset] as Args<T[Method<T>]>, copy.buffer);
  }

  /** Precedes a commit. @throws unless every call has succeeded */
  requireDone(): void {
    this.#throwIfFailed();
    if (this.pending > 0) throw new Error("a write is still pending");
  }

  /** Refuses further calls at once, and resolves when the earlier calls have returned. It never rejects. */
  async close(): Promise<void> {
    this.#failure ??= new Interrupted();
    await this.thread.run({ objectId: this.#id }, () => undefined).catch(() => undefined);
    (this.#here as Partial<Disposable> | undefined)?.[Symbol.dispose]?.();
    this.#here = undefined;
    while (this.pending > 0) await this.#changed.next();
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}
