/**
 * The codec interface: a codec is recognised by its first bytes and decompresses one byte stream into another.
 *
 * The output ends (`read` returns 0) only after the trailer has been verified and nothing but permitted padding
 * follows. Truncation, a wrong checksum and trailing data are FORMAT_CORRUPT.
 */
import type { ByteStream, SeekableFile } from "../helpers/byte-stream.ts";
import type { Warning } from "../disk-format.ts";
import type { Budget } from "./budget.ts";

/** `auto` uses the system's shared libraries if they are installed. `portable` uses only JavaScript and WebAssembly. */
export type DecoderChoice = "auto" | "portable";

export interface DecodeOptions extends Budget {
  readonly decoders: DecoderChoice;
  /** Called when data is skipped. */
  readonly onNote?: (note: Warning) => void;
}

/** The default of `DecodeOptions.memoryLimit`. */
export const DEFAULT_MEMORY_LIMIT = 512 * 1024 * 1024;

/** For a caller that knows nothing of the machine. */
export const DEFAULT_DECODING: DecodeOptions = {
  decoders: "auto",
  memoryLimit: DEFAULT_MEMORY_LIMIT,
  threads: 2,
  parallelMemory: 96 * 1024 * 1024,
};

export interface Codec {
  readonly name: "gzip" | "zstd" | "xz" | "bzip2" | "lzma" | "lz4";
  /** @param head the first 64 KiB of the stream, or all of it */
  probe(head: Uint8Array): boolean;
  /**
   * The decoded size that the data states. It is a lower bound, because further frames or streams may follow.
   * @param file the same bytes, if they can be read without a request
   */
  statedSize?(head: Uint8Array, file: SeekableFile | undefined): number | undefined | Promise<number | undefined>;
  /**
   * @param input the compressed stream from its first byte; the returned stream owns and closes it
   * @throws FormatError from `read`: FORMAT_CORRUPT, FORMAT_OUT_OF_BOUNDS (memory limit), FORMAT_UNSUPPORTED (named)
   */
  decode(input: ByteStream, options: DecodeOptions): ByteStream;
}
