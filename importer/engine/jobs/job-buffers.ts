/**
 * Page-aligned shared memory for the input of jobs. It is reused, because the garbage collector frees it late.
 */
import { alignUp } from "../../../formats/helpers/bytes.ts";
import { PAGE, pageStart } from "../../system/page-aligned.ts";

export class JobBuffers {
  readonly #spare: Uint8Array[] = [];
  readonly #unit: number;

  /** @param unit lengths are rounded up to a multiple of it, so that a buffer also fits later jobs */
  constructor(unit: number) {
    this.#unit = unit;
  }

  /** Returns at least `length` bytes, whose content is not zeroed. */
  take(length: number): Uint8Array {
    const spare = this.#spare.pop();
    if (spare !== undefined && spare.length >= length) return spare;
    const rounded = alignUp(length, this.#unit);
    const memory = new Uint8Array(new SharedArrayBuffer(rounded + PAGE));
    const start = pageStart(memory);
    return memory.subarray(start, start + rounded);
  }

  release(buffer: Uint8Array): void {
    this.#spare.push(buffer);
  }
}
