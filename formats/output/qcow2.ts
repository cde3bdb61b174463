/**
 * qcow2 as an output format. Its structures are in formats/qcow2/new-image.ts.
 */
import { encodeInBackground, freeEncoded, openClusterEncoder, type Compression } from "../codecs/cluster-encoder.ts";
import type { DecoderChoice } from "../codecs/codec.ts";
import { KIB } from "../helpers/bytes.ts";
import { maxSizeOf, NewQcow2, tableEntries } from "../qcow2/new-image.ts";
import type { BlockEncoder, FormatOptions, OutputFormat } from "./output-format.ts";
import type { Table } from "./table.ts";

export const qcow2Output = {
  name: "qcow2",
  title: "qcow2",
  suffix: "qcow2",
  maxSize: (options) => maxSizeOf(clusterSizeOf(options)),
  sizeUnit: 1,
  options: {
    compat: ["1.1", "v3"],
    cluster_size: ["64k", "64K", "65536"],
    refcount_bits: ["16"],
    lazy_refcounts: ["off"],
    extended_l2: ["off"],
  },
  compression: { types: ["zlib", "zstd"], blockSize: clusterSizeOf, openEncoder },
  layout: { kind: "table", open },
} as const satisfies OutputFormat;

function clusterSizeOf(_options: FormatOptions): number {
  return 64 * KIB;
}

function open(options: FormatOptions, compression?: Compression): Table {
  const blockSize = clusterSizeOf(options);
  const file = new NewQcow2({ clusterSize: blockSize, compression: compression?.type });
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
