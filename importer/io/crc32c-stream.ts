/**
 * Verifies the CRC-32C of a stream at its end.
 */
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { crc32c } from "../../formats/helpers/crc32c.ts";
import { SourceError } from "../errors.ts";

export class Crc32cStream implements ByteStream {
  readonly #stream: ByteStream;
  readonly #expected: number;
  readonly #name: string;
  #sum = 0;

  /** @param name the source's name for messages, without secrets */
  constructor(stream: ByteStream, expected: number, name: string) {
    this.#stream = stream;
    this.#expected = expected;
    this.#name = name;
  }

  /** @throws SourceError SOURCE_CHANGED if the CRC differs at the end of the stream; a new download may succeed */
  read(into: Uint8Array): number | Promise<number> {
    const result = this.#stream.read(into);
    return typeof result === "number" ? this.#passed(into, result) : result.then((count) => this.#passed(into, count));
  }

  close(): void | Promise<void> {
    return this.#stream.close();
  }

  #passed(into: Uint8Array, count: number): number {
    this.#sum = crc32c(into.subarray(0, count), this.#sum);
    if (count > 0 || into.length === 0 || this.#sum === this.#expected) return count;
    const sums = { expected: hex(this.#expected), actual: hex(this.#sum) };
    throw new SourceError(
      "SOURCE_CHANGED",
      `${this.#name} was corrupted in transit: its CRC-32C is ${sums.actual}, but the server reports ${sums.expected}`,
      { context: { ...sums, restart: "from-zero" } },
    );
  }
}

function hex(sum: number): string {
  return sum.toString(16).padStart(8, "0");
}
