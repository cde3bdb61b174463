/**
 * LZ4 frames and bare blocks through liblz4, which verifies the checksums that a frame has.
 * @see lz4frame.h, lz4.h
 */
import { corruptData } from "../errors.ts";
import type { Stepper } from "../step-decoder.ts";
import { bindOr, openLibrary } from "./koffi.ts";

const LZ4F_VERSION = 100;

type Size = number | bigint;

interface Functions {
  readonly create: (context: BigUint64Array, version: number) => Size;
  readonly free: (context: bigint) => Size;
  readonly decompress: (
    context: bigint,
    output: Uint8Array,
    outputLength: BigUint64Array,
    input: Uint8Array,
    inputLength: BigUint64Array,
    options: null,
  ) => Size;
  readonly errorName: (code: Size) => string;
  readonly block: (input: Uint8Array, output: Uint8Array, inputLength: number, capacity: number) => number;
  readonly version: () => string;
}

export interface Liblz4 {
  readonly version: string;
  /** A regular or skippable frame. */
  frame(): Stepper;
  /** @returns the decoded length */
  block(input: Uint8Array, output: Uint8Array): number;
}

/** Undefined if the library or koffi is not installed. */
export function openLiblz4(): Liblz4 | undefined {
  const handle = openLibrary(["liblz4.so.1"])?.handle;
  if (handle === undefined) return undefined;
  // Error codes are negative numbers cast to size_t.
  const functions = bindOr<Functions>(() => ({
    create: handle.func("LZ4F_createDecompressionContext", "int64_t", ["void *", "unsigned int"]),
    free: handle.func("LZ4F_freeDecompressionContext", "int64_t", ["uintptr_t"]),
    decompress: handle.func("LZ4F_decompress", "int64_t", [
      "uintptr_t",
      "void *",
      "void *",
      "void *",
      "void *",
      "void *",
    ]),
    errorName: handle.func("LZ4F_getErrorName", "str", ["int64_t"]),
    block: handle.func("LZ4_decompress_safe", "int", ["void *", "void *", "int", "int"]),
    version: handle.func("LZ4_versionString", "str", []),
  }));
  if (functions === undefined) return undefined;
  return {
    version: functions.version(),
    frame: () => openFrame(functions),
    block(input, output) {
      const length = functions.block(input, output, input.length, output.length);
      if (length < 0) throw corruptData("lz4", "a block cannot be decompressed");
      return length;
    },
  };
}

function openFrame(functions: Functions): Stepper {
  const [created, outputLength, inputLength] = [new BigUint64Array(1), new BigUint64Array(1), new BigUint64Array(1)];
  if (functions.create(created, LZ4F_VERSION) < 0) throw new Error("liblz4 failed to initialize");
  const [context = 0n] = created;
  return {
    step(input, output) {
      outputLength[0] = BigInt(output.length);
      inputLength[0] = BigInt(input.length);
      const hint = Number(functions.decompress(context, output, outputLength, input, inputLength, null));
      if (hint < 0) throw corruptData("lz4", functions.errorName(hint));
      return { consumed: Number(inputLength[0]), produced: Number(outputLength[0]), ended: hint === 0 };
    },
    close: () => void functions.free(context),
  };
}
