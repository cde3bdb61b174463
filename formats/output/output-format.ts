/**
 * The interface of a format that decant writes. Like a parser it does no I/O. Sizes and offsets are in bytes.
 */
import type { Compression } from "../codecs/cluster-encoder.ts";
import type { DecoderChoice } from "../codecs/codec.ts";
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
  /** Absent if the format is never compressed. */
  readonly compression?: BlockCompression;
  readonly layout: FlatLayout | ClusterLayout;
}

export interface BlockEncoder {
  /** The result is valid until the next call, and at most a sixteenth longer than the block. */
  encode(block: Uint8Array): Uint8Array;
  /** Frees native memory. */
  close?(): void;
}

/** Blocks are compressed one by one, on all threads. Blocks of zeros are left out, and the last one is padded with zeros. */
interface BlockCompression {
  /** The first is the default. */
  readonly types: readonly [Compression["type"], ...Compression["type"][]];
  /** A power of two, up to 64 KiB. */
  readonly blockSize: number;
  /** Called once in each thread. */
  openEncoder(compression: Compression, libraries: DecoderChoice): BlockEncoder;
}

/** Placed: each byte lies at its offset on the disk. */
export interface FlatLayout {
  readonly kind: "flat";
}

/** Placed: qcow2's tables say where each cluster lies. */
interface ClusterLayout {
  readonly kind: "clusters";
}
