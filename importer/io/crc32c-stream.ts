/**
 * Verifies the CRC-32C of a stream at its end.
 */
import { crc32c } from "node:zlib";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { SourceError } from "../errors.ts";
import { WatchedStream } from "./watched-stream.ts";

/**
 * The last read throws SOURCE_CHANGED if the CRC differs, since a new download may succeed.
 * @param name the source's name for messages, without secrets
 */
export function crc32cChecked(stream: ByteStream, expected: number, name: string): ByteStream {
  let sum = 0;
  return new WatchedStream(stream, (bytes) => {
    sum = crc32c(bytes, sum);
    if (bytes.length > 0 || sum === expected) return;
    const sums = { expected: hex(expected), actual: hex(sum) };
    throw new SourceError(
      "SOURCE_CHANGED",
      `${name} was corrupted in transit: its CRC-32C is ${sums.actual}, but the server reports ${sums.expected}`,
      { context: { ...sums, restart: "from-zero" } },
    );
  });
}

function hex(sum: number): string {
  return sum.toString(16).padStart(8, "0");
}
