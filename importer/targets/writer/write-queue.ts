/**
 * Keeps several O_DIRECT writes in flight, through Linux's asynchronous I/O. That needs neither threads nor an event
 * loop. There is no page cache to merge adjacent writes, so the queue holds back a few requests and appends adjacent
 * data to them until they are full.
 *
 * Writes complete in any order, and their errors surface in a later call: drain the queue before the target is read,
 * flushed, truncated, or written again at the same offset.
 */
import { copyBytes, KIB } from "../../../formats/helpers/bytes.ts";
import { errnoOf, kernelError, type Errno, type Kernel } from "../../system/kernel.ts";
import { PAGE, pageAligned } from "../../system/page-aligned.ts";
import { writeFully } from "../../system/positioned-io.ts";

const REQUESTS = 16;
/**
 * How many requests may be held back, unsubmitted, so that adjacent data can be appended. Several are needed, because
 * each connection of a download has its own offset, and a qcow2 stores its incompressible clusters slightly out of order.
 */
const MAX_OPEN = 6;
export const REQUEST_BYTES = 512 * KIB;

// The system call numbers of io_setup, io_destroy, io_submit and io_getevents, from asm/unistd.h.
const CALLS_BY_ARCH: Readonly<Record<string, Readonly<Record<"setup" | "destroy" | "submit" | "getEvents", number>>>> =
  {
    x64: { setup: 206, destroy: 207, submit: 209, getEvents: 208 },
    arm64: { setup: 0, destroy: 1, submit: 2, getEvents: 4 },
  };
const CALLS = CALLS_BY_ARCH[process.arch];

// The calls' arguments, as indexes of 64-bit words. linux/aio_abi.h has the layouts of struct iocb and struct io_event.
const IOCB = { data: 0, command: 2, buffer: 3, length: 4, offset: 5 } as const;
const IO_EVENT = { data: 8, result: 10 } as const;
const [CONTEXT, IOCB_LIST] = [12, 13];
const IOCB_CMD_PWRITE = 1n;

interface Write {
  readonly index: number;
  offset: number;
  length: number;
}

export class WriteQueue {
  readonly #fd: number;
  readonly #kernel: Kernel;
  /** A buffer for each request, and then a page for the arguments. */
  readonly #memory = pageAligned(REQUESTS * REQUEST_BYTES + PAGE);
  readonly #words = new BigInt64Array(this.#memory.buffer, this.#memory.byteOffset + REQUESTS * REQUEST_BYTES, 16).fill(
    0n,
  );
  readonly #address: bigint;
  readonly #all: readonly Write[] = Array.from({ length: REQUESTS }, (_, index) => ({ index, offset: 0, length: 0 }));
  readonly #free = this.#all.toReversed();
  /** Not submitted yet, with the one that has been idle longest first. */
  readonly #open: Write[] = [];
  #failure: Error | undefined;

  /** Returns undefined if native calls are unavailable or io_setup fails. The caller then writes synchronously. */
  static open(fd: number, kernel: Kernel | undefined): WriteQueue | undefined {
    const queue = kernel && new WriteQueue(fd, kernel);
    return queue && queue.#call("setup", REQUESTS, queue.#addressOf(CONTEXT)) === 0 ? queue : undefined;
  }

  private constructor(fd: number, kernel: Kernel) {
    this.#fd = fd;
    this.#kernel = kernel;
    this.#address = kernel.address(this.#memory);
  }

  /**
   * Copies whole sectors into the queue. They might stay unsubmitted until the next `drain`.
   * @throws the first error of any write
   */
  write(bytes: Uint8Array, offset: number): void {
    for (let done = 0; done < bytes.length;) {
      const write = this.#takeEndingAt(offset + done);
      if (this.#failure !== undefined) throw this.#failure;
      const part = bytes.subarray(done, done + REQUEST_BYTES - write.length);
      copyBytes(this.#memory, part, write.index * REQUEST_BYTES + write.length);
      write.length += part.length;
      done += part.length;
      if (write.length === REQUEST_BYTES) this.#submit(write);
      else this.#open.push(write);
    }
  }

  /** @throws the first error of any write */
  drain(): void {
    for (const write of this.#open.splice(0)) this.#submit(write);
    while (this.#failure === undefined && this.#free.length < REQUESTS) this.#awaitOne();
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Discards unsubmitted requests, waits for submitted ones, and ignores errors. */
  close(): void {
    this.#call("destroy", this.#words[CONTEXT] ?? 0n);
  }

  /** Takes the unsubmitted request whose data ends at `offset`, or else an empty request that starts there. */
  #takeEndingAt(offset: number): Write {
    const found = this.#open.findIndex((one) => one.offset + one.length === offset);
    if (found >= 0) return this.#open.splice(found, 1)[0] as Write;
    if (this.#open.length === MAX_OPEN) this.#submit(this.#open.shift() as Write);
    if (this.#free.length === 0) this.#awaitOne();
    return Object.assign(this.#free.pop() as Write, { offset, length: 0 });
  }

  /** If the kernel rejects the request, its data is written synchronously. */
  #submit(write: Write): void {
    const words = this.#words;
    words[IOCB.data] = BigInt(write.index);
    words[IOCB.command] = IOCB_CMD_PWRITE | (BigInt(this.#fd) << 32n);
    words[IOCB.buffer] = this.#address + BigInt(write.index * REQUEST_BYTES);
    words[IOCB.length] = BigInt(write.length);
    words[IOCB.offset] = BigInt(write.offset);
    words[IOCB_LIST] = this.#addressOf(IOCB.data);
    if (this.#call("submit", words[CONTEXT] ?? 0n, 1, this.#addressOf(IOCB_LIST)) !== 1) this.#complete(write, 0);
  }

  #awaitOne(): void {
    const words = this.#words;
    let count: number | Errno = 0;
    while (count === 0) count = this.#call("getEvents", words[CONTEXT] ?? 0n, 1, 1, this.#addressOf(IO_EVENT.data));
    if (typeof count === "string") throw kernelError(count, "io_getevents");
    this.#complete(this.#all[Number(words[IO_EVENT.data])] as Write, Number(words[IO_EVENT.result]));
  }

  /** Continues a short write, as on a filesystem that is nearly full. @param result the bytes written, or a negated errno */
  #complete(write: Write, result: number): void {
    const start = write.index * REQUEST_BYTES;
    this.#free.push(write);
    try {
      if (result < 0) throw kernelError(errnoOf(-result), "write");
      writeFully(this.#fd, this.#memory.subarray(start + result, start + write.length), write.offset + result);
    } catch (error) {
      this.#failure ??= error as Error;
    }
  }

  #addressOf(word: number): bigint {
    return this.#address + BigInt(REQUESTS * REQUEST_BYTES + word * BigInt64Array.BYTES_PER_ELEMENT);
  }

  #call(name: keyof NonNullable<typeof CALLS>, ...args: (number | bigint)[]): number | Errno {
    return CALLS === undefined ? "ENOSYS" : this.#kernel.syscall(CALLS[name], ...args);
  }
}
