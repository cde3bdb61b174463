/**
 * Whole deflate blocks through libdeflate, for clusters and grains.
 * @see libdeflate.h
 */
import { bindOr, openLibrary } from "./koffi.ts";

export const LIBDEFLATE_SONAMES = ["libdeflate.so.0"] as const;

const LIBDEFLATE_SUCCESS = 0;

type Decompress = (
  context: bigint,
  input: Uint8Array,
  inputLength: number,
  output: Uint8Array,
  outputLength: number,
  actualLength: Uint8Array | null,
) => number;

export interface Libdeflate {
  /**
   * Decodes raw deflate, ignoring trailing bytes.
   * @returns true if it produced exactly output.length bytes; otherwise the caller retries with a decoder that reports
   *   the cause
   */
  inflateRaw(input: Uint8Array, output: Uint8Array): boolean;
  /**
   * Decodes zlib and verifies its checksum, ignoring trailing bytes.
   * @returns the output length, or undefined if the data is invalid or does not fit
   */
  inflateZlib(input: Uint8Array, output: Uint8Array): number | undefined;
  /** Decodes raw deflate of unknown length. @returns that length, or undefined if it is invalid or does not fit */
  inflateRawUpTo(input: Uint8Array, output: Uint8Array): number | undefined;
  close(): void;
}

/** Undefined if the library or koffi is not installed. */
export function openLibdeflate(): Libdeflate | undefined {
  const library = openLibrary(LIBDEFLATE_SONAMES);
  if (library === undefined) return undefined;
  const { handle } = library;
  const decompress = ["void *", "void *", "size_t", "void *", "size_t", "void *"];
  const functions = bindOr(() => ({
    create: handle.func("libdeflate_alloc_decompressor", "void *", []) as () => bigint | null,
    free: handle.func("libdeflate_free_decompressor", "void", ["void *"]) as (context: bigint) => void,
    inflateRaw: handle.func("libdeflate_deflate_decompress", "int", decompress) as Decompress,
    inflateZlib: handle.func("libdeflate_zlib_decompress", "int", decompress) as Decompress,
  }));
  const created = functions?.create();
  if (functions === undefined || created === undefined || created === null) return undefined;
  let context: bigint | undefined = created;
  const actual = new Uint8Array(new ArrayBuffer(8)); // a size_t
  const actualView = new DataView(actual.buffer);
  const use = (): bigint => {
    if (context === undefined) throw new Error("a libdeflate decompressor was used after it was freed");
    return context;
  };
  const upTo = (inflate: Decompress) => (input: Uint8Array, output: Uint8Array) => {
    const status = inflate(use(), input, input.length, output, output.length, actual);
    return status === LIBDEFLATE_SUCCESS ? Number(actualView.getBigUint64(0, true)) : undefined;
  };
  return {
    inflateRaw: (input, output) =>
      // With a null pointer for the actual length, libdeflate treats short output as an error.
      functions.inflateRaw(use(), input, input.length, output, output.length, null) === LIBDEFLATE_SUCCESS,
    inflateZlib: upTo(functions.inflateZlib),
    inflateRawUpTo: upTo(functions.inflateRaw),
    close() {
      if (context !== undefined) functions.free(context);
      context = undefined;
    },
  };
}

export interface ZlibEncoder {
  /** The result is valid until the next call. */
  encode(block: Uint8Array): Uint8Array;
  close?(): void;
}

type Compress = (context: bigint, input: Uint8Array, inputLength: number, output: Uint8Array, room: number) => number;

/** Undefined if the library or koffi is not installed. @param room the most bytes that a block compresses to */
export function openLibdeflateEncoder(level: number, room: number): ZlibEncoder | undefined {
  const library = openLibrary(LIBDEFLATE_SONAMES);
  if (library === undefined) return undefined;
  const { handle } = library;
  const compress = ["void *", "void *", "size_t", "void *", "size_t"];
  const functions = bindOr(() => ({
    create: handle.func("libdeflate_alloc_compressor", "void *", ["int"]) as (level: number) => bigint | null,
    free: handle.func("libdeflate_free_compressor", "void", ["void *"]) as (context: bigint) => void,
    compress: handle.func("libdeflate_zlib_compress", "size_t", compress) as Compress,
  }));
  let context = functions?.create(level) ?? undefined;
  if (functions === undefined || context === undefined) return undefined;
  const output = new Uint8Array(room);
  return {
    encode(block) {
      if (context === undefined) throw new Error("a libdeflate compressor was used after it was freed");
      const length = functions.compress(context, block, block.length, output, room);
      if (length === 0) throw new Error(`libdeflate cannot compress a block into ${room} bytes`);
      return output.subarray(0, length);
    },
    close() {
      if (context !== undefined) functions.free(context);
      context = undefined;
    },
  };
}
