/**
 * Finishes a file with its format's own structures, such as a header or a footer.
 */
import { crc32 } from "node:zlib";
import { hex, MIB } from "../../../formats/helpers/bytes.ts";
import type { Structure } from "../../../formats/output/table.ts";
import { TargetError } from "../../errors.ts";
import type { Target } from "../target.ts";

/** Every method throws TargetError. */
export class Structures {
  readonly #file: Target;
  /** Neighbours are joined up to about a MiB. */
  readonly #written: { readonly offset: number; length: number; crc: number }[] = [];

  constructor(file: Target) {
    this.#file = file;
  }

  /** Cuts off whatever follows the data, before any structure is written there. @returns the file's length */
  async write(structures: Iterable<Structure>, dataEnd: number): Promise<number> {
    let end = dataEnd;
    for (const [offset, bytes] of structures) {
      if (offset >= dataEnd && end === dataEnd) await this.#file.resize(end);
      await this.#file.writeAt(bytes, offset);
      end = Math.max(end, offset + bytes.length);
      let last = this.#written.at(-1);
      if (last === undefined || last.offset + last.length !== offset || last.length >= MIB)
        this.#written.push((last = { offset, length: 0, crc: 0 }));
      [last.length, last.crc] = [last.length + bytes.length, crc32(bytes, last.crc)];
    }
    await this.#file.resize(end);
    return end;
  }

  /** @param verifies also read them back, since verifying the disk's content does not cover all of them */
  async flush(verifies: boolean): Promise<void> {
    await this.#file.flush(verifies);
    for (const { offset, length, crc } of verifies ? this.#written : []) {
      const stored = Buffer.alloc(length);
      if (crc32(stored.subarray(0, this.#file.readAt(stored, offset))) === crc) continue;
      const message = `verification failed: the metadata at ${hex(offset)} of ${this.#file.name} differs from what was written`;
      throw new TargetError("TARGET_IO", message, { context: { offset } });
    }
  }
}
