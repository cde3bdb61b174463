/**
 * The interface of a format that decant writes. Like a parser it does no I/O. Sizes and offsets are in bytes.
 */
import type { Compression } from "../codecs/cluster-encoder.ts";
import type { DiskFormat } from "../disk-format.ts";

export interface OutputFormat {
  /** The value of `-O`, and the name of the parser that reads the result. */
  readonly name: DiskFormat["name"];
  /** What messages call it, after "a". */
  readonly title: string;
  /** Without the dot. */
  readonly suffix: string;
  readonly maxSize: number;
  /** The disk grows to a multiple of this size. */
  readonly sizeUnit: number;
  /** qemu-img's creation options (`-o`), each with the values that are accepted. The first value is the default. */
  readonly options: Readonly<Record<string, readonly [string, ...string[]]>>;
  /** Absent if the format is never compressed. The first type is the default. */
  readonly compression?: { readonly types: readonly [Compression["type"], ...Compression["type"][]] };
  readonly layout: FlatLayout | ClusterLayout;
}

/** Placed: each byte lies at its offset on the disk. */
export interface FlatLayout {
  readonly kind: "flat";
}

/** Placed: qcow2's tables say where each cluster lies. */
interface ClusterLayout {
  readonly kind: "clusters";
}
