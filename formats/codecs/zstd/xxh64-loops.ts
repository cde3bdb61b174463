/**
 * The two inner loops of XXH64 as a WebAssembly module, since JavaScript has no fast 64-bit multiplication.
 *
 * Its memory holds the four lanes, and from INPUT_START on the input. Both functions take a positive multiple of STRIPE bytes.
 * @see WebAssembly Core Specification, "Binary Format"
 */

export const PRIME_1 = 0x9e3779b185ebca87n;
export const PRIME_2 = 0xc2b2ae3d27d4eb4fn;

/** Eight bytes for each lane. */
export const STRIPE = 32;

/**
 * Far from a page's start, near which large buffers begin. On AMD Zen a copy takes twenty times as long if its destination
 * lies 1 to 31 bytes further into a page than its source.
 */
export const INPUT_START = 2048;

export interface Xxh64Loops {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly data: (length: number) => void;
  /** Reads no input, and saves half of the multiplications. */
  readonly zeros: (length: number) => void;
}

declare const WebAssembly: {
  readonly Module: new (code: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Xxh64Loops };
};

type Code = readonly number[];

const SECTION = { type: 1, function: 3, memory: 5, export: 7, code: 10 } as const;
const KIND = { function: 0, memory: 2 } as const;
const TYPE = { none: 0x40, function: 0x60, i64: 0x7e, i32: 0x7f } as const;
const CONTROL = { loop: 0x03, end: 0x0b, branchIf: 0x0d } as const;
const LOCAL = { get: 0x20, set: 0x21, tee: 0x22 } as const;
const I32 = { constant: 0x41, lessThan: 0x49, add: 0x6a } as const;
const I64 = { load: 0x29, store: 0x37, constant: 0x42, add: 0x7c, multiply: 0x7e, rotateLeft: 0x89 } as const;
const ALIGN_8 = 3;

/** The local variables. */
const LENGTH = 0;
const AT = 1;
const LANES = [2, 3, 4, 5];

/** Undefined where WebAssembly cannot run, as under a limit on the address space. */
export function openXxh64Loops(): Xxh64Loops | undefined {
  const code = [
    ...Buffer.from("\0asm\x01\0\0\0"),
    ...section(SECTION.type, [TYPE.function, 1, TYPE.i32, 0]),
    ...section(SECTION.function, [0], [0]),
    ...section(SECTION.memory, [0, 1]),
    ...section(
      SECTION.export,
      [...name("data"), KIND.function, 0],
      [...name("zeros"), KIND.function, 1],
      [...name("memory"), KIND.memory, 0],
    ),
    ...section(SECTION.code, loop(true), loop(false)),
  ];
  try {
    return new WebAssembly.Instance(new WebAssembly.Module(Uint8Array.from(code))).exports;
  } catch {
    return undefined;
  }
}

/** For each stripe and lane: lane = rotateLeft(lane + input * PRIME_2, 31) * PRIME_1. */
function loop(hasInput: boolean): Code {
  const round = (lane: number, index: number): Code[] => [
    [LOCAL.get, lane],
    hasInput
      ? [LOCAL.get, AT, I64.load, ALIGN_8, ...leb128(BigInt(INPUT_START + 8 * index)), ...times(PRIME_2), I64.add]
      : [],
    [I64.constant, 31, I64.rotateLeft, ...times(PRIME_1), LOCAL.set, lane],
  ];
  const lines = [
    [2, 1, TYPE.i32, LANES.length, TYPE.i64],
    ...LANES.map((lane, index) => [I32.constant, 0, I64.load, ALIGN_8, 8 * index, LOCAL.set, lane]),
    [CONTROL.loop, TYPE.none],
    ...LANES.flatMap(round),
    [LOCAL.get, AT, I32.constant, STRIPE, I32.add, LOCAL.tee, AT],
    [LOCAL.get, LENGTH, I32.lessThan, CONTROL.branchIf, 0, CONTROL.end],
    ...LANES.map((lane, index) => [I32.constant, 0, LOCAL.get, lane, I64.store, ALIGN_8, 8 * index]),
    [CONTROL.end],
  ];
  return withLength(lines.flat());
}

function times(factor: bigint): Code {
  return [I64.constant, ...leb128(BigInt.asIntN(64, factor)), I64.multiply];
}

function section(id: number, ...entries: Code[]): Code {
  return [id, ...withLength([entries.length, ...entries.flat()])];
}

function name(text: string): Code {
  return withLength([...Buffer.from(text)]);
}

function withLength(code: Code): Code {
  return [...leb128(BigInt(code.length)), ...code];
}

function leb128(value: bigint): Code {
  const low = Number(value & 0x7fn);
  return value >= -64n && value < 64n ? [low] : [low | 0x80, ...leb128(value >> 7n)];
}
