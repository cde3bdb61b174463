/**
 * The main thread's handle on an object whose methods run on a `Thread`. A subclass lists those methods. The thread creates
 * the object anew from its spec, so any state that must outlast the thread's start lies in shared memory.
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
  pendingCalls = 0;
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
    thread.writers.add(this);
  }

  /** @throws unless every call has succeeded */
  requireDone(): void {
    this.#throwIfFailed();
    if (this.pendingCalls > 0) throw new Error("a write is still pending");
  }

  /** Refuses further calls at once, and resolves when the earlier calls have returned. It never rejects. */
  async close(): Promise<void> {
    this.#failure ??= new Interrupted();
    this.thread.writers.delete(this);
    await this.thread.run({ objectId: this.#id }, () => undefined).catch(() => undefined);
    (this.#here as Partial<Disposable> | undefined)?.[Symbol.dispose]?.();
    this.#here = undefined;
  }

  /** @param bytesOf how many bytes a call works on, which count towards starting the thread */
  protected method<M extends Method<T>>(
    name: M,
    bytesOf?: (...args: Args<T[M]>) => number,
  ): (...args: Args<T[M]>) => Promise<Result<T[M]>> {
    return (...args) => this.call(name, args, bytesOf?.(...args));
  }

  /** Succeeds only if every earlier call has succeeded. @param moved memory among the arguments that the caller gives up */
  protected async call<M extends Method<T>>(
    method: M,
    args: Args<T[M]>,
    bytes = 0,
    moved?: ArrayBuffer,
  ): Promise<Result<T[M]>> {
    this.#throwIfFailed();
    this.pendingCalls++;
    try {
      this.thread.expect(bytes);
      const result = await this.thread.run({ objectId: this.#id, create: this.#create, method, args, moved }, () =>
        ((this.#here ??= this.#createHere())[method] as (...args: unknown[]) => unknown)(...args),
      );
      this.#throwIfFailed();
      return result as Result<T[M]>;
    } catch (error) {
      throw (this.#failure ??= asError(error));
    } finally {
      this.pendingCalls--;
    }
  }

  /** Like `call`, but resolves once there is room for another. A later call throws its error. */
  protected async queue<M extends Method<T>>(
    method: M,
    args: Args<T[M]>,
    bytes: number,
    moved?: ArrayBuffer,
  ): Promise<void> {
    const weight = Math.max(bytes, MIN_CALL_BYTES);
    const dequeue = (): void => {
      this.#queuedBytes -= weight;
      this.#changed.notify();
    };
    this.#queuedBytes += weight;
    this.call(method, args, bytes, moved).then(dequeue, dequeue);
    while (this.#queuedBytes > MAX_QUEUED_BYTES) await this.#changed.next();
    this.#throwIfFailed();
  }

  /** A method `(bytes, offset)` that is queued with a copy of the bytes, so that the caller may change them at once. */
  protected queuedWrite(name: Method<T>): (bytes: Uint8Array, offset: number) => Promise<void> {
    return (bytes, offset) => {
      const copy = Buffer.allocUnsafeSlow(bytes.length);
      copyBytes(copy, bytes);
      return this.queue(name, [copy, offset] as Args<T[Method<T>]>, copy.length, copy.buffer);
    };
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}
