/**
 * Makes ranges of a block device read as zeros, by the first method that works here.
 *
 * Punching a hole promises zeros and may unmap; with BLKZEROOUT the kernel writes them. A discard is not used: what the range
 * reads as afterwards may change between two reads. A method that is not supported is not tried again. All drop the range's
 * pages from the cache, so ranges are whole pages, and no other thread may be writing in them.
 */
import { alignDown, alignUp } from "../../formats/bytes.ts";
import { isUnsupported, kernelError } from "../system/kernel.ts";
import type { Errno, Kernel } from "../system/kernel.ts";

type Method = "zero-range" | "punch-hole" | "zero-out";

const PAGE = 4096;

/** What the kernel answers when a SCSI disk does not know a command that it had announced. */
const REFUSED_BY_DISK = "EREMOTEIO";

export interface DeviceZeroingOptions {
  readonly fd: number;
  readonly sectorSize: number;
  readonly capacity: number;
  /** Zeros are to take space: nothing is unmapped. */
  readonly preallocate: boolean;
  readonly kernel: Kernel | undefined;
  /** For the edges of a range. */
  writeZeros(offset: number, length: number): void;
}

export class DeviceZeroing {
  readonly #options: DeviceZeroingOptions;
  #methods: Method[];

  constructor(options: DeviceZeroingOptions) {
    this.#options = options;
    if (options.kernel === undefined) this.#methods = [];
    else if (options.preallocate) this.#methods = ["zero-range", "zero-out"];
    else this.#methods = ["punch-hole", "zero-out"];
  }

  /** The methods that may still work, best first. */
  get methods(): readonly string[] {
    return this.#methods;
  }

  /**
   * @returns false if no method works here; some of the range may read as zeros already
   * @throws what node:fs throws, or an error of the same shape
   */
  zero(offset: number, length: number): boolean {
    if (this.#methods.length === 0) return false;
    const { start, end } = this.#inside(offset, offset + length, Math.max(PAGE, this.#options.sectorSize));
    if (start >= end) {
      this.#options.writeZeros(offset, length);
      return true;
    }
    // The edges first: they go through the cache, which the methods drop for whole pages only.
    this.#options.writeZeros(offset, start - offset);
    this.#options.writeZeros(end, offset + length - end);
    while (this.#methods[0] !== undefined) {
      const method = this.#methods[0];
      const errno = this.#run(method, start, end);
      if (errno === undefined) return true;
      if (!isUnsupported(errno) && errno !== REFUSED_BY_DISK) throw kernelError(errno, method);
      this.#methods.shift();
    }
    return false;
  }

  /** The part of a range that is whole pieces. The device's last piece may be shorter. */
  #inside(offset: number, end: number, piece: number): { start: number; end: number } {
    const start = alignUp(offset, piece);
    return { start, end: end === this.#options.capacity ? end : alignDown(end, piece) };
  }

  #run(method: Method, start: number, end: number): Errno | undefined {
    const { fd, kernel } = this.#options;
    if (kernel === undefined) return "ENOSYS";
    if (method === "zero-out") return kernel.blockZeroOut(fd, start, end - start);
    return kernel.fallocate(fd, method, start, end - start);
  }
}
