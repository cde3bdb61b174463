/** Data for `decant doctor`: which decoder libraries are in use, and the benefit of installing the others. */
import { ISAL_SONAMES, openIsalInflater } from "./isal.ts";
import { openLibbz2 } from "./libbz2.ts";
import { LIBDEFLATE_SONAMES, openLibdeflate } from "./libdeflate.ts";
import { openLiblz4 } from "./liblz4.ts";
import { openLiblzma } from "./liblzma.ts";
import { openLibzstd } from "./libzstd.ts";

export interface DecoderEntry {
  /** The data that the library decodes. */
  readonly job: string;
  /** The Debian package. */
  readonly library: string;
  /** Undefined if the library or koffi is not installed. The soname if the library reports no version. */
  readonly version: string | undefined;
  /** The decoder that is used without the library. */
  readonly fallback: string;
  /** The benefit over the fallback. */
  readonly gain: string;
}

/** Opens each library once. The speedups are ratios of measured CPU time. */
export function listDecoders(): readonly DecoderEntry[] {
  return [
    {
      job: "gzip streams",
      library: "libisal2",
      version: versionOf(openIsalInflater(), () => ISAL_SONAMES[0]),
      fallback: "node:zlib",
      gain: "2.3 times as fast",
    },
    {
      job: "deflate clusters of qcow2 and vmdk",
      library: "libdeflate0",
      version: versionOf(openLibdeflate(), () => LIBDEFLATE_SONAMES[0]),
      fallback: "node:zlib",
      gain: "twice as fast",
    },
    {
      job: "zstd streams, and zstd clusters of qcow2",
      library: "libzstd1",
      version: versionOf(openLibzstd(), (libzstd) => libzstd.version),
      fallback: "node:zlib",
      gain: "1.8 times as fast",
    },
    {
      job: "xz streams",
      library: "liblzma5",
      version: versionOf(openLiblzma(), (liblzma) => liblzma.version),
      fallback: "xz-decompress (WebAssembly)",
      gain: "1.5 times as fast, more with several blocks; SHA-256, BCJ and delta filters, dictionaries above 64 MiB; lzma and 7z",
    },
    {
      job: "bzip2 streams",
      library: "libbz2-1.0",
      version: openLibbz2()?.version,
      fallback: "none",
      gain: "bzip2 support",
    },
    { job: "lz4 streams", library: "liblz4-1", version: openLiblz4()?.version, fallback: "none", gain: "lz4 support" },
  ];
}

/** The formats whose blocks the installed libraries can decode in parallel. */
export function listParallelFormats(): readonly string[] {
  return [...(openLiblzma()?.hasThreads ? ["xz", "7z"] : []), ...(openLibbz2() ? ["bzip2"] : [])];
}

/** Returns the version of an opened library and closes it. */
function versionOf<T extends object>(opened: T | undefined, version: (opened: T) => string): string | undefined {
  if (opened === undefined) return undefined;
  const answer = version(opened);
  if ("close" in opened && typeof opened.close === "function") opened.close();
  return answer;
}
