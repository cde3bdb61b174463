/**
 * One bzip2 stream through libbz2, which verifies the block and stream CRCs.
 * @see bzlib.h
 */
import { viewOf } from "../../bytes.ts";
import { corruptData } from "../errors.ts";
import type { Stepper } from "../step-decoder.ts";
import { bindOr, openLibrary } from "./koffi.ts";
import type { SystemLibrary } from "./koffi.ts";

// bz_stream, offsets in bytes.
const NEXT_IN = 0;
const AVAIL_IN = 8;
const NEXT_OUT = 24;
const AVAIL_OUT = 32;
const STREAM_LENGTH = 80;

const BZ_OK = 0;
const BZ_STREAM_END = 4;

interface Functions {
  readonly init: (stream: bigint, verbosity: number, small: number) => number;
  readonly decompress: (stream: bigint) => number;
  readonly end: (stream: bigint) => number;
  readonly version: () => string;
}

export interface Libbz2 {
  readonly version: string;
  stream(): Stepper;
}

/** Undefined if the library or koffi is not installed. */
export function openLibbz2(): Libbz2 | undefined {
  const library = openLibrary(["libbz2.so.1", "libbz2.so.1.0"]);
  if (library === undefined) return undefined;
  const { handle } = library;
  const functions = bindOr<Functions>(() => ({
    init: handle.func("BZ2_bzDecompressInit", "int", ["uintptr_t", "int", "int"]),
    decompress: handle.func("BZ2_bzDecompress", "int", ["uintptr_t"]),
    end: handle.func("BZ2_bzDecompressEnd", "int", ["uintptr_t"]),
    version: handle.func("BZ2_bzlibVersion", "str", []),
  }));
  return functions && { version: functions.version().replace(/,.*/, ""), stream: () => openStream(library, functions) };
}

function openStream(library: SystemLibrary, functions: Functions): Stepper {
  const stream = new Uint8Array(new ArrayBuffer(STREAM_LENGTH));
  const fields = viewOf(stream);
  if (functions.init(library.address(stream), 0, 0) !== BZ_OK) throw new Error("libbz2 failed to initialize");
  return {
    step(input, output) {
      fields.setBigUint64(NEXT_IN, library.address(input), true);
      fields.setUint32(AVAIL_IN, input.length, true);
      fields.setBigUint64(NEXT_OUT, library.address(output), true);
      fields.setUint32(AVAIL_OUT, output.length, true);
      const status = functions.decompress(library.address(stream));
      if (status !== BZ_OK && status !== BZ_STREAM_END) throw corruptData("bzip2", `libbz2 error ${status}`);
      return {
        consumed: input.length - fields.getUint32(AVAIL_IN, true),
        produced: output.length - fields.getUint32(AVAIL_OUT, true),
        ended: status === BZ_STREAM_END,
      };
    },
    close: () => void functions.end(library.address(stream)),
  };
}
