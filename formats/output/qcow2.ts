/**
 * qcow2 as an output format. Its structures are in formats/qcow2/new-image.ts.
 */
import { openClusterEncoder, type Compression } from "../codecs/cluster-encoder.ts";
import type { DecoderChoice } from "../codecs/codec.ts";
import { CLUSTER_SIZE, MAX_TABLES, TABLE_COVERAGE } from "../qcow2/new-image.ts";
import type { BlockEncoder, OutputFormat } from "./output-format.ts";

export const qcow2Output = {
  name: "qcow2",
  title: "qcow2",
  suffix: "qcow2",
  maxSize: MAX_TABLES * TABLE_COVERAGE,
  sizeUnit: 1,
  // These only describe the one kind of qcow2 that decant writes.
  options: {
    compat: ["1.1", "v3"],
    cluster_size: ["64k", "64K", "65536"],
    refcount_bits: ["16"],
    lazy_refcounts: ["off"],
    extended_l2: ["off"],
  },
  compression: { types: ["zlib", "zstd"], blockSize: CLUSTER_SIZE, openEncoder },
  layout: { kind: "clusters" },
} as const satisfies OutputFormat;

/** A cluster that does not shrink is stored uncompressed. */
export function storedForm(cluster: Uint8Array, encoded: Uint8Array): Uint8Array {
  return encoded.length < CLUSTER_SIZE ? encoded : cluster;
}

function openEncoder(compression: Compression, libraries: DecoderChoice): BlockEncoder {
  const encode = openClusterEncoder(compression, libraries);
  return { encode: (cluster) => storedForm(cluster, encode(cluster)) };
}
