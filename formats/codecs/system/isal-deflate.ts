/**
 * Raw deflate of single clusters through ISA-L, several times as fast as zlib's lowest level.
 * @see igzip_lib.h of ISA-L
 */
import zlib from "node:zlib";
import { KIB, viewOf } from "../../helpers/bytes.ts";
import { ISAL_SONAMES } from "./isal.ts";
import { bindOr, openLibrary } from "./koffi.ts";

// struct isal_zstream, offsets in bytes; its size is about 82,000.
const NEXT_IN = 0;
const AVAIL_IN = 8;
const NEXT_OUT = 16;
const AVAIL_OUT = 24;
const LEVEL = 40;
const LEVEL_BUF_SIZE = 44;
const LEVEL_BUF = 48;
const END_OF_STREAM = 56;
const HIST_BITS = 62;
const STATE_LENGTH = 128 * KIB;

const ISAL_LEVEL = 2;
/** More than ISAL_DEF_LVL2_DEFAULT. */
const LEVEL_BUF_LENGTH = 384 * KIB;

type Deflate = (cluster: Uint8Array) => Uint8Array;

const opened = new Map<number, Deflate | undefined>();

/** Undefined unless a library is installed that can limit its window. The result of a call is valid until the next. */
export function openIsalDeflater(windowBits: number): Deflate | undefined {
  // koffi never frees a binding.
  if (!opened.has(windowBits)) {
    opened.set(
      windowBits,
      bindOr(() => checked(bind(windowBits), windowBits)),
    );
  }
  return opened.get(windowBits);
}

function bind(windowBits: number): Deflate {
  const library = openLibrary(ISAL_SONAMES);
  if (library === undefined) throw new Error("ISA-L is not installed");
  const init: (state: Uint8Array) => void = library.handle.func("isal_deflate_stateless_init", "void", ["void *"]);
  const run: (state: Uint8Array) => number = library.handle.func("isal_deflate_stateless", "int", ["void *"]);
  const state = new Uint8Array(STATE_LENGTH);
  const tables = new Uint8Array(LEVEL_BUF_LENGTH);
  let output = new Uint8Array(0);
  const fields = viewOf(state);
  return (cluster) => {
    if (output.length < 2 * cluster.length) output = new Uint8Array(2 * cluster.length);
    init(state);
    fields.setBigUint64(NEXT_IN, library.address(cluster), true);
    fields.setUint32(AVAIL_IN, cluster.length, true);
    fields.setBigUint64(NEXT_OUT, library.address(output), true);
    fields.setUint32(AVAIL_OUT, output.length, true);
    fields.setUint32(LEVEL, ISAL_LEVEL, true);
    fields.setUint32(LEVEL_BUF_SIZE, tables.length, true);
    fields.setBigUint64(LEVEL_BUF, library.address(tables), true);
    fields.setUint16(END_OF_STREAM, 1, true);
    fields.setUint16(HIST_BITS, windowBits, true);
    const status = run(state);
    if (status !== 0) throw new Error(`ISA-L cannot compress a cluster (error ${status})`);
    return output.subarray(0, output.length - fields.getUint32(AVAIL_OUT, true));
  };
}

/** Older versions under the same soname have another field in the place of `hist_bits`. @throws if a far repeat is used */
function checked(deflate: Deflate, windowBits: number): Deflate {
  const text = Array.from({ length: 2 ** windowBits }, (_, at) => at.toString(36)).join(" ");
  const probe = Buffer.from(text + text);
  // With small chunks zlib has nothing but its window to copy from.
  if (zlib.inflateRawSync(deflate(probe), { windowBits, chunkSize: 64 }).equals(probe)) return deflate;
  throw new Error("ISA-L's output differs");
}
