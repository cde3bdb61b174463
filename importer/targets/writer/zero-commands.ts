/**
 * Zeroes ranges of a block device, or of a file to which an overlay is applied, with the first method that works.
 *
 * Punching a hole guarantees zeros and may unmap; BLKZEROOUT makes the kernel write them. Discard is not used, because
 * a discarded range may read differently each time. An unsupported method is not tried again. All methods drop the
 * range from the page cache, so ranges are whole pages.
 */
import { alignDown, alignUp } from "../../../formats/helpers/bytes.ts";
import { isUnsupported, kernelError, type Errno, type Kernel } from "../../system/kernel.ts";

type Method = "zero-range" | "punch-hole" | "zero-out";

const PAGE = 4096;

/** The kernel's error if a SCSI disk rejects a command that it advertised. */
const REFUSED_BY_DISK = "EREMOTEIO";

export interface ZeroCommandsOptions {
  readonly fd: number;
  readonly sectorSize: number;
  readonly capacity: number;
  /** Keep zeroed ranges allocated instead of unmapping them. */
  readonly preallocate: boolean;
  readonly kernel: Kernel | undefined;
  /** Writes the unaligned edges of a range. */
  writeZeros(offset: number, length: number): void;
}

export class ZeroCommands {
  readonly #options: ZeroCommandsOptions;
  #methods: Method[];

  constructor(options: ZeroCommandsOptions) {
    this.#options = options;
    if (options.kernel === undefined) this.#methods = [];
    else if (options.preallocate) this.#methods = ["zero-range", "zero-out"];
    else this.#methods = ["punch-hole", "zero-out"];
  }

  /**
   * @param mayAllocate if false, only hole punching is tried
   * @returns false if no method works; part of the range may be zeroed already
   * @throws errors of node:fs, or of the same shape
   */
  zero(offset: number, length: number, mayAllocate = true): boolean {
    const next = (): Method | undefined =>
      mayAllocate || this.#methods[0] === "punch-hole" ? this.#methods[0] : undefined;
    if (next() === undefined) return false;
    const { start, end } = this.#inside(offset, offset + length, Math.max(PAGE, this.#options.sectorSize));
    if (start >= end) {
      this.#options.writeZeros(offset, length);
      return true;
    }
    // Write zeros to the range's unaligned edges first. They go through the page cache, and the zeroing calls below
    // drop only whole pages from it.
    this.#options.writeZeros(offset, start - offset);
    this.#options.writeZeros(end, offset + length - end);
    for (let method = next(); method !== undefined; method = next()) {
      const errno = this.#run(method, start, end);
      if (errno === undefined) return true;
      if (!isUnsupported(errno) && errno !== REFUSED_BY_DISK) throw kernelError(errno, method);
      this.#methods.shift();
    }
    return false;
  }

  /** The part of a range that is aligned to `piece`. The device's last piece may be shorter. */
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
