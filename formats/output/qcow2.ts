/**
 * qcow2 as an output format. Its structures are in formats/qcow2/new-image.ts.
 */
import { encodeInBackground, freeEncoded, openClusterEncoder, type Compression } from "../codecs/cluster-encoder.ts";
import type { DecoderChoice } from "../codecs/codec.ts";
import { KIB, MIB } from "../helpers/bytes.ts";
import { maxSizeOf, NewQcow2, tableEntries } from "../qcow2/new-image.ts";
import { oneOf, powerOfTwo } from "./options.ts";
import type { BlockEncoder, FormatOptions, OutputFormat } from "./output-format.ts";
import type { Table } from "./table.ts";

export const qcow2Output = {
  name: "qcow2",
  title: "qcow2",
  suffix: "qcow2",
  maxSize: (options) => maxSizeOf(clusterSizeOf(options)),
  sizeUnit: 1,
  options: {
    compat: oneOf("1.1", "0.10"),
    cluster_size: powerOfTwo(64 * KIB, 4 * KIB, 2 * MIB),
    refcount_bits: oneOf("16"),
    lazy_refcounts: oneOf("off"),
    extended_l2: oneOf("off"),
  },
  conflictIn: ({ compat }, compression) =>
    compat === "0.10" && compression?.type === "zstd" ? "compression with zstd needs compat=1.1" : undefined,
  compression: { types: ["zlib", "zstd"], blockSize: clusterSizeOf, openEncoder },
  layout: { kind: "table", open },
} as const satisfies OutputFormat;

function clusterSizeOf(options: FormatOptions): number {
  return Number(options["cluster_size"]);
}

function open(options: FormatOptions, compression?: Compression): Table {
  const blockSize = clusterSizeOf(options);
  const version = options["compat"] === "0.10" ? 2 : 3;
  const file = new NewQcow2({ version, clusterSize: blockSize, compression: compression?.type });
  const compress = compression && ((cluster: Uint8Array) => compressInPlace(cluster, compression));
  return {
    blockSize,
    dataStart: (size) => file.dataStart(size),
    structures: (image) => file.structures(image),
    inlineTables: { ...tableEntries(blockSize), compress },
  };
}

/** A cluster that does not shrink is stored uncompressed. */
function storedForm(cluster: Uint8Array, encoded: Uint8Array): Uint8Array {
  return encoded.length < cluster.length ? encoded : cluster;
}

function openEncoder(compression: Compression, libraries: DecoderChoice): BlockEncoder {
  const encode = openClusterEncoder(compression, libraries);
  return { encode: (cluster) => storedForm(cluster, encode(cluster)) };
}

async function compressInPlace(cluster: Uint8Array, compression: Compression): Promise<Uint8Array> {
  const encoded = await encodeInBackground(compression, cluster);
  const stored = storedForm(cluster, encoded);
  const result = cluster.subarray(0, stored.length);
  result.set(stored);
  freeEncoded(encoded);
  return result;
}
