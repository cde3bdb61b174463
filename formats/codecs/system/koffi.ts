/**
 * Loads the system's shared libraries through koffi.
 *
 * Libraries are loaded on demand and nothing here throws: if koffi or a library is missing the result is undefined, and
 * the caller falls back to the portable decoder.
 */
import { createRequire } from "node:module";
import type { LibraryHandle } from "koffi";

type Koffi = typeof import("koffi");

export interface SystemLibrary {
  /** The name that it was found under. */
  readonly soname: string;
  readonly handle: LibraryHandle;
  /**
   * The address of a buffer's first byte. It is valid while the buffer is referenced: V8 does not move array buffers.
   */
  address(bytes: Uint8Array): bigint;
}

/**
 * RTLD_DEEPBIND. Node.js exports the symbols of its bundled zstd. Without this flag, libzstd's internal calls would
 * resolve to them and mix two versions on one context.
 */
const OWN_SYMBOLS_FIRST = { deep: true } as const;

/** @returns the first of `sonames` that opens. The standalone archive's copies go first, but may need a newer glibc. */
export function openLibrary(sonames: readonly string[]): SystemLibrary | undefined {
  const koffi = loadKoffi();
  if (koffi === undefined) return undefined;
  const bundled = sonames.map((soname) => decodeURIComponent(new URL(`decoders/${soname}`, import.meta.url).pathname));
  for (const soname of [...bundled, ...sonames]) {
    try {
      return { soname, handle: koffi.load(soname, OWN_SYMBOLS_FIRST), address: (bytes) => koffi.address(bytes) };
    } catch {
      // not installed, or built for another architecture
    }
  }
  return undefined;
}

/** Calls `bind`; returns undefined if the library is too old to have one of the symbols. */
export function bindOr<T>(bind: () => T): T | undefined {
  try {
    return bind();
  } catch {
    return undefined;
  }
}

function loadKoffi(): Koffi | undefined {
  try {
    return createRequire(import.meta.url)("koffi") as Koffi;
  } catch {
    return undefined; // koffi is optional: it may be missing or built for another platform
  }
}
