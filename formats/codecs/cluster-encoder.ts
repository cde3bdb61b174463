/**
 * Compresses the clusters of a new qcow2.
 *
 * QEMU deflates with a 4 KiB window, and some readers have no more. That rules out libdeflate, whose window is fixed.
 */
import zlib from "node:zlib";
import { KIB } from "../helpers/bytes.ts";
import type { DecoderChoice } from "./codec.ts";
import { openIsalDeflater } from "./system/isal-deflate.ts";

export interface Compression {
  readonly type: "zlib" | "zstd";
  readonly level: number;
}

/** zlib's default is the fastest level that stays within 6 % of qemu-img's size. */
export const COMPRESSION_LEVELS = { zlib: { usual: 4, most: 9 }, zstd: { usual: 3, most: 19 } } as const;

const WINDOW_BITS = 12;

/** Holds the result of a usual cluster, so that node:zlib need not join pieces. */
export const CHUNK_SIZE = 65 * KIB;

/** The result is valid until the next call, and may be longer than the cluster. */
export type EncodeCluster = (cluster: Uint8Array) => Uint8Array;

export function openClusterEncoder({ type, level }: Compression, libraries: DecoderChoice): EncodeCluster {
  const isal = type === "zlib" && level === 1 && libraries === "auto" ? openIsalDeflater(WINDOW_BITS) : undefined;
  if (isal !== undefined) return isal;
  let last: Uint8Array | undefined;
  return (cluster) => {
    if (last !== undefined) freeEncoded(last);
    return (last =
      type === "zstd"
        ? zlib.zstdCompressSync(cluster, zstdOptions(level, cluster))
        : zlib.deflateRawSync(cluster, deflateOptions(level, cluster)));
  };
}

/** Runs on Node.js's thread pool. Pass the result to `freeEncoded`. */
export function encodeInBackground({ type, level }: Compression, cluster: Uint8Array): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const done = (error: Error | null, result: Buffer): void => (error === null ? resolve(result) : reject(error));
    if (type === "zstd") zlib.zstdCompress(cluster, zstdOptions(level, cluster), done);
    else zlib.deflateRaw(cluster, deflateOptions(level, cluster), done);
  });
}

/** Left to the garbage collector, the results would take 35 MB in each thread. A shared pool of Node.js is shorter. */
export function freeEncoded({ buffer }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength >= CHUNK_SIZE) buffer.transfer(0);
}

function chunkSizeFor(length: number): number {
  return Math.ceil(length / (64 * KIB)) * CHUNK_SIZE;
}

function deflateOptions(level: number, { length }: Uint8Array): zlib.ZlibOptions {
  return { level, windowBits: WINDOW_BITS, memLevel: 9, chunkSize: chunkSizeFor(length) };
}

/** With the size, zstd chooses a small window and small tables. */
function zstdOptions(level: number, { length }: Uint8Array): zlib.ZstdOptions {
  return {
    params: { [zlib.constants.ZSTD_c_compressionLevel]: level },
    pledgedSrcSize: length,
    chunkSize: chunkSizeFor(length),
  };
}
