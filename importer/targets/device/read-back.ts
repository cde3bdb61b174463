/**
 * Reads what is stored on a device, without the first MiB that the target holds in memory.
 */
import fs from "node:fs";
import { SourceError, targetCall, toTargetError } from "../../errors.ts";
import { tryDirect } from "../../io/direct-reads.ts";
import { openLocalAccess } from "../../io/random-access.ts";
import { RangeReader, type ReadPiece } from "../../io/range-reader.ts";
import type { Descriptor } from "../../io/read-descriptor.ts";
import { readFully } from "../../system/positioned-io.ts";
import type { Range } from "../range-set.ts";

/** Its methods throw TargetError. */
export class DeviceReader {
  readonly name: string;
  readonly #own: Descriptor;

  constructor(name: string, own: Descriptor) {
    this.name = name;
    this.#own = own;
  }

  /** Uses O_DIRECT if the device can be opened again, since filling the page cache takes several times the CPU. */
  async *range([start, end]: Range): AsyncGenerator<ReadPiece> {
    const { name } = this;
    const reopened = reopenDirect(this.#own.fd);
    try {
      yield* new RangeReader(openLocalAccess({ ...(reopened ?? this.#own), name, size: end })).read(start, end);
    } catch (error) {
      throw toTargetError(error instanceof SourceError ? (error.cause ?? error) : error, "read back", name);
    } finally {
      if (reopened !== undefined) fs.closeSync(reopened.fd);
    }
  }

  bytesAt(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, this.readAt(bytes, offset));
  }

  readAt(into: Uint8Array, offset: number): number {
    return targetCall(`read at ${offset} from`, this.name, () => {
      if (!this.#own.direct) return readFully(this.#own.fd, into, offset);
      // Open the device again without O_DIRECT, which cannot read into unaligned memory.
      const fd = fs.openSync(`/proc/self/fd/${this.#own.fd}`, "r");
      try {
        return readFully(fd, into, offset);
      } finally {
        fs.closeSync(fd);
      }
    });
  }
}

function reopenDirect(fd: number): Descriptor | undefined {
  try {
    return tryDirect(`/proc/self/fd/${fd}`, fs.constants.O_RDONLY);
  } catch {
    return undefined; // for example, /proc is not mounted
  }
}
