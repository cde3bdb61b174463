/**
 * qcow2 as an output format. Its structures are in formats/qcow2/new-image.ts.
 */
import { MAX_TABLES, TABLE_COVERAGE } from "../qcow2/new-image.ts";
import type { OutputFormat } from "./output-format.ts";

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
  compression: { types: ["zlib", "zstd"] },
  layout: { kind: "clusters" },
} as const satisfies OutputFormat;
