/**
 * A pipe as a target's storage: standard output, or a stream from the caller. It takes bytes only in ascending order, and cannot
 * take them back. The last of them wait for `flush`, so the output of a failed import is always incomplete.
 */
import fs from "node:fs";
import net from "node:net";
import { finished, type Writable } from "node:stream";
import { copyBytes, MIB } from "../../formats/helpers/bytes.ts";
import { asError, errnoName, Interrupted, TargetError, toTargetError, UsageError } from "../errors.ts";
import { beat } from "../system/threads/pending-writes.ts";
import { openNullTarget } from "./null.ts";
import type { BareTarget, Owned } from "./target.ts";

export const STDOUT_TARGET = "-";

const BUFFER_LENGTH = MIB;

/** Undefined if the target is neither `-` nor a writable stream. */
export function pipeOf(target: unknown): Pipe | undefined {
  // An HTTP response is no instance of Writable.
  const isStream = ["write", "end", "destroy", "on"].every((name) => typeof Object(target)[name] === "function");
  return isStream || target === STDOUT_TARGET ? new Pipe(target as Writable | typeof STDOUT_TARGET) : undefined;
}

/** Closing it destroys a caller's stream that has not got the whole disk. */
export class Pipe {
  readonly #isStdout: boolean;
  readonly #stream: Writable;
  #buffer: Buffer = Buffer.allocUnsafeSlow(BUFFER_LENGTH);
  #filled = 0;
  #position = 0;
  /** Resolves to the buffer of the previous write, once that has ended. */
  #sent: Promise<Buffer | undefined> = Promise.resolve(undefined);
  #reject: ((error: Error) => void) | undefined;
  #failure: Error | undefined;
  #heartbeat: Float64Array | undefined;
  #isComplete = false;

  constructor(stream: Writable | typeof STDOUT_TARGET) {
    this.#isStdout = stream === STDOUT_TARGET || stream === process.stdout;
    this.#stream = stream === STDOUT_TARGET || this.#isStdout ? standardOutput() : stream;
    // The listeners stay, so that a late error does not end the process.
    if (!this.#isStdout) finished(this.#stream, { readable: false }, (error) => this.#fail(this.#errorOf(error)));
    else if (this.#stream.listenerCount("error") === 0) this.#stream.on("error", () => undefined);
  }

  /** What to compare with the files that are read. Standard output may be redirected to one of them. */
  get path(): string {
    return this.#isStdout && !(this.#stream instanceof net.Socket) ? "/dev/stdout" : "/dev/null";
  }

  /**
   * Opens the storage for one attempt.
   * @param flushes whether to flush a file or a block device that standard output is redirected to
   * @throws UsageError
   */
  open(flushes: boolean): Owned<BareTarget> {
    if ("isTTY" in this.#stream && this.#stream.isTTY === true) {
      throw new UsageError("refusing to write a disk to a terminal", {
        remedy: "Redirect standard output, or specify a file.",
      });
    }
    const target = openNullTarget({
      write: async (bytes, offset) => {
        await this.#append(offset - this.#position);
        await this.#append(bytes.length, bytes);
      },
      drain: () => undefined,
      resize: (size) => this.#append(size - this.#position),
      flush: () => this.#end(flushes),
    });
    const { handles, pendingWrites } = target.thread;
    this.#heartbeat = pendingWrites.heartbeat;
    // A reader that has stalled must not delay the end. An attempt that has written nothing may be repeated.
    handles.add({ requireDone: () => undefined, stop: () => this.#position > 0 && this.#fail(new Interrupted()) });
    return { ...target, kind: "pipe", name: STDOUT_TARGET, isIrrevocable: true };
  }

  close(): void {
    if (!this.#isComplete && !this.#isStdout) this.#stream.destroy();
  }

  /** @param bytes undefined for zeros */
  async #append(length: number, bytes?: Uint8Array): Promise<void> {
    if (length < 0) throw new Error("a pipe cannot go back");
    this.#position += length;
    for (let at = 0, count; at < length; at += count) {
      if (this.#filled === BUFFER_LENGTH) await this.#send();
      count = Math.min(length - at, BUFFER_LENGTH - this.#filled);
      if (bytes === undefined) this.#buffer.fill(0, this.#filled, this.#filled + count);
      else copyBytes(this.#buffer, bytes.subarray(at, at + count), this.#filled);
      this.#filled += count;
    }
  }

  /** Starts to write the buffer once the previous write has ended. */
  async #send(): Promise<void> {
    const [buffer, length, previous] = [this.#buffer, this.#filled, await this.#sent];
    beat(this.#heartbeat);
    this.#sent = this.#call((done) => this.#stream.write(buffer.subarray(0, length), done)).then(() => buffer);
    this.#sent.catch(() => undefined); // thrown by the next call
    // A caller's stream may keep a chunk after its callback, as a PassThrough does.
    this.#buffer = (this.#isStdout ? previous : undefined) ?? Buffer.allocUnsafeSlow(BUFFER_LENGTH);
    this.#filled = 0;
  }

  async #end(flushes: boolean): Promise<void> {
    await this.#send();
    await this.#sent;
    if (!this.#isStdout) await this.#call((done) => this.#stream.end(done));
    else if (flushes && isStorage(1)) await this.#call((done) => fs.fsync(1, done));
    this.#isComplete = true;
  }

  /** Also rejects if the stream fails or closes without calling back. */
  #call(start: (done: (error?: Error | null) => void) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) throw this.#failure;
      this.#reject = reject;
      start((error) => (error ? this.#fail(this.#errorOf(error)) : resolve()));
    });
  }

  #fail(error: Error): void {
    this.#reject?.((this.#failure ??= error));
    this.#failure ??= error;
  }

  #errorOf(cause: unknown): Error {
    const name = this.#isStdout ? "standard output" : "the output stream";
    const isClosed = errnoName(cause) === undefined ? !cause || "code" in asError(cause) : errnoName(cause) === "EPIPE";
    if (!isClosed) return toTargetError(cause, "write to", name);
    return new TargetError("TARGET_IO", `${name} was closed before the end of the disk`, { cause });
  }
}

/** Whether the descriptor leads to a file or a block device, and not to another program. */
export function isStorage(fd: number): boolean {
  const stat = fs.fstatSync(fd);
  return stat.isFile() || stat.isBlockDevice();
}

/** For a file, process.stdout ignores a short write, and for a block device it discards everything. */
function standardOutput(): Writable {
  return process.stdout instanceof net.Socket ? process.stdout : fs.createWriteStream("", { fd: 1, autoClose: false });
}
