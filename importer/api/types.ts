/**
 * Options and results of the public API. Sizes and offsets are in bytes. Consumers do not need Node.js's typings for
 * them.
 */
import type { DiskFormat } from "../../formats/disk-format.ts";
import type { FormatErrorCode } from "../../formats/errors.ts";
import type { OutputFormatName } from "../../formats/output/registry.ts";
import type { Firmware } from "../../formats/partitions/firmware.ts";
import type { CpuUse } from "../contract/cpu-use.ts";
import type { SourceVersion } from "../contract/source-version.ts";
import type { Bottleneck } from "../contract/throughput.ts";
import type { Phase, PhaseRecord, Progress, Stages } from "../phases.ts";

export type { Bottleneck, CpuUse, Firmware, Phase, PhaseRecord, Progress, SourceVersion, Stages };

export interface Warning {
  /** A stable identifier, such as `QCOW2_DIRTY`. Later releases may add codes. */
  readonly code: string;
  readonly message: string;
}

/** A path or URL as on the command line, or a Node.js or web stream, which the call consumes and closes. */
export type ImageSource = string | URL | AsyncIterable<Uint8Array>;

/** A Node.js `Writable`. The call ends it after success, and destroys it after a failure. */
export interface DiskStream {
  write(chunk: Uint8Array, callback: (error?: Error | null) => void): unknown;
  end(callback: () => void): unknown;
  destroy(): unknown;
}

/** Every property may be absent or undefined. */
type Optional<T> = { readonly [K in keyof T]?: T[K] | undefined };

export type CommonOptions = Optional<{
  /** Cancels the call, which cleans up and rejects with `Interrupted`. */
  signal: AbortSignal;
  /**
   * The environment to read proxies, credentials, `DECANT_DECODERS` and `DECANT_STATE_DIR` from. Default:
   * `process.env`.
   */
  env: Readonly<Record<string, string | undefined>>;
  /** The service behind an http(s) URL. Default: `http`. */
  service: "http" | "s3" | "gcs" | "registry";
  /** The region of an S3 bucket. */
  region: string;
  /** The architecture to take from a container image, such as `arm64`. */
  architecture: string;
  /** Files or directories of CA certificates to trust in addition to the system's. */
  cacert: string | readonly string[];
  /** A PEM file with a client certificate and its chain. It is sent only to the host in the source's URL. */
  cert: string;
  /** A PEM file with the client certificate's private key. Default: the `cert` file. */
  key: string;
  /** The SHA-1 or SHA-256 thumbprint of a `vi://` server's certificate, which then needs no CA. */
  thumbprint: string;
  /** Skips TLS certificate verification. */
  insecure: boolean;
  /** Extra HTTP headers, sent only to the server in the source's URL. */
  headers: Readonly<Record<string, string>> | readonly (readonly [name: string, value: string])[];
  /** Default: `$NETRC`, else `~/.netrc`. */
  netrcFile: string;
  /** Limits the bytes per second that are read, over all sources and connections of the call. */
  limitRate: number;
  /** Also reads the backing files or VMDK extent files that a local image refers to, if they are in its directory. */
  follow: boolean;
  /**
   * More directories, with their subdirectories, from which backing files and VMDK extent files may be read. Implies
   * `follow`.
   */
  followDir: string | readonly string[];
  /**
   * Whether the source is the first of several numbered files that together form one image, and are to be read as one.
   * Default: detected from the files' content if `follow` is set, otherwise false.
   */
  join: boolean;
  /** Reads a local image even if QEMU has it open for writing, and takes no lock on it. */
  forceShare: boolean;
  /**
   * Bytes for decompression: the largest dictionary or window (default: 512 MiB, or 40 % of the memory if less), and
   * the blocks that are decoded in parallel (default: 1 GiB, or a quarter of the available memory if less).
   */
  memoryLimit: number;
  /** The most connections that one download opens at once. 1 turns parallel downloads off. */
  connections: number;
  /** Seconds without data before reconnecting. Default: 60. */
  stallTimeout: number;
  /** Seconds to keep retrying a server that goes away during the transfer. Default: 300. If given, it covers the start too. */
  outageTimeout: number;
}>;

export type ImageOptions = CommonOptions &
  Optional<{
    /** Default: detected from the content. */
    format: DiskFormat["name"];
    /**
     * If false, the source is not decompressed or unpacked. Use it for a raw disk whose first bytes look like a
     * compressed file or an archive. Default: true.
     */
    unwrap: boolean;
    /** The archive member that holds the disk, or the label or file of a VM's disk. */
    member: string;
    /**
     * The ID of an OVF's deployment option, which decides what drives its machines have. Default: the OVF's default.
     */
    configuration: string;
    /** The snapshot of a `vi://` VM to read: its name, path or ID. */
    snapshot: string;
    /** The codes of refusals, such as `"QCOW2_CORRUPT"`, that are to be only warnings. */
    accept: string | readonly string[];
  }>;

export type ConvertOptions = ImageOptions &
  Optional<{
    /** Paths or URLs of qcow2 overlays, such as incremental backups, to apply to the source, oldest first. */
    overlays: readonly (string | URL)[];
    /** Grows the disk to this size: bytes, or a size such as `"10G"`, which is 10 GiB. */
    size: number | string;
    /** Default: `off`. */
    preallocate: "off" | "falloc" | "full";
    /** On XFS, the file is allocated in units of this many bytes; 0 sets no hint. Default: 1 MiB, if room is certain. */
    extentSizeHint: number;
    /** On Btrfs, turns off copy-on-write for the file, and with it checksums and compression. */
    nocow: boolean;
    /**
     * Default: raw, unless the target is named like another format, which is refused. A device takes only raw, and a pipe
     * also a fixed VHD or a stream-optimized VMDK.
     */
    outputFormat: OutputFormatName;
    /** The format's options, as for `-o`, such as `{ subformat: "fixed" }` for `vpc`. */
    formatOptions: Readonly<Record<string, string>>;
    /** Compresses the clusters of a qcow2. Reading zstd needs QEMU 5.1. */
    compression: "zlib" | "zstd";
    /** From 1, the fastest, to 9 for zlib or 19 for zstd. Default: 4 for zlib, 3 for zstd. */
    compressionLevel: number;
    /** Expected checksum of the source as stored, such as `"sha256:9f86…"` or the digits alone. */
    checksum: string;
    /** The path or URL of a list such as SHA256SUMS, in which the source's name is looked up. */
    checksumFile: string;
    /** Reads the target back and compares it with the source. */
    verify: boolean;
    /** Computes the SHA-256 of the disk. */
    digest: boolean;
    /** Default: the usable cores, at most 8. */
    threads: number;
    /** Writes with O_DIRECT. */
    direct: boolean;
    /**
     * If false, the call returns before a file is safe on its storage. After a power loss the file may be incomplete,
     * and with `force` the old one may be gone too. A late write error can go unseen. Default: true.
     */
    flush: boolean;
    /** Reads local files and devices with O_DIRECT, for storage that another host may have written. */
    directSource: boolean;
    /** Reads a local image mostly in the order of its file, for storage that seeks slowly. May fragment the target. */
    fileOrder: boolean;
    /** The most bytes of the disk's data to write per second. Zeros do not count. */
    limitWriteRate: number;
    /** Reflinks data from a local image instead of copying it. Works on XFS and Btrfs. */
    reflink: boolean;
    /** Trusts that a target device already reads as zeros. */
    assumeZero: boolean;
    /**
     * Declares that a target device's unwritten blocks always read as zeros. The disk's holes are then only read, to
     * check that they are zero, instead of being overwritten with zeros.
     */
    unwrittenIsZero: boolean;
    /** Refuses a disk for any warning about it, unless its code is accepted. */
    strict: boolean;
    /** Replaces an existing file once the new one is complete, or overwrites a device that is recognisably in use. */
    force: boolean;
    /**
     * Keeps a record with the file, and converts nothing while the source's version, the options and the file are the
     * same. Otherwise it replaces the file, unless that has no record or was written since.
     */
    ifChanged: boolean;
    /**
     * Keeps a checkpoint or a copy of the download, and continues an interrupted import of the same remote image. A
     * device needs `DECANT_STATE_DIR`.
     */
    resume: boolean;
    /**
     * The directory for temporary files: the spill file of a stream whose data precedes its tables, and data that waits
     * to be compressed or encoded. Default: the target's directory, or the system's temporary directory for a pipe, `null:` and /dev.
     */
    scratch: string;
    /** Called at the start, every 100 ms, and after success. An exception from it rejects the call. */
    onProgress: (progress: Progress) => void;
    /** Gets notes about resuming and slow seeks as they arise, and about the files that a failure keeps. An exception rejects the call. */
    onNote: (note: Warning) => void;
  }>;

export type AllDisksOptions = Omit<ConvertOptions, "member" | "size" | "overlays" | "resume" | "unwrap" | "ifChanged">;

/** `format` describes the first image. `member`, `configuration` and `snapshot` apply to each image that has them. */
export type CompareOptions = ImageOptions &
  Optional<{
    /** The format of the second image, which by default is detected. With `raw`, it is not unpacked either. */
    secondFormat: NonNullable<ImageOptions["format"]>;
    /** Treats disks of different sizes as different, even if the longer disk's extra bytes are all zeros. */
    strict: boolean;
    /** Ignores what the second disk, such as a larger device, holds after the end of the first. */
    ignoreExcess: boolean;
    /** Reads local files and devices with O_DIRECT. */
    directSource: boolean;
  }>;

export interface ConvertResult {
  /** The source's path or URL, without credentials or query string. */
  readonly source: string;
  /** Absent if nothing is known of it. */
  readonly sourceVersion?: SourceVersion;
  /** Present if `ifChanged` found the target up to date. */
  readonly unchanged?: true;
  readonly target: string;
  /** Absent for a raw disk. */
  readonly outputFormat?: Exclude<OutputFormatName, "raw">;
  /** Absent unless the output is compressed. */
  readonly compression?: "zlib" | "zstd";
  /** Compression and archive layers, outermost first. */
  readonly wrappers: readonly string[];
  readonly format: string;
  /** Size of the disk in the image, before growing. */
  readonly virtualSize: number;
  /** Size of the disk that was written. */
  readonly size: number;
  /** The firmware that the partition table suggests; `unknown` for `null:`, and for a local image in a pipe. */
  readonly firmware: Firmware;
  readonly bytesRead: number;
  readonly bytesWritten: number;
  /** The part of `bytesWritten` that was reflinked; absent if none was. */
  readonly bytesShared?: number;
  readonly bytesZeroed: number;
  /** Zeros that the kernel wrote to a device's holes, in addition to `bytesWritten`; absent if there were none. */
  readonly bytesFilled?: number;
  /** Bytes that went through a spill file. */
  readonly spilledBytes: number;
  /** How often a broken or stalled connection was resumed. */
  readonly resumes: number;
  readonly seconds: number;
  readonly phases: readonly PhaseRecord[];
  readonly stages: Stages;
  /**
   * What limited the speed. Absent if the run was too short or no cause dominated. CPU time is that of the whole
   * process, so other work in it counts too.
   */
  readonly bottleneck?: Bottleneck;
  /** The limit on reads or writes in bytes per second, if that set the speed. */
  readonly limitRate?: number;
  /** The length of the pause, if the target was the bottleneck because of a single one. */
  readonly pauseSeconds?: number;
  /** Where the CPU time went, if the CPU or its limit was the bottleneck, or if other programs took the cores. */
  readonly cpuUse?: CpuUse;
  readonly warnings: readonly Warning[];
  /** What was dropped or overruled. `strict` accepts notes. */
  readonly notes: readonly Warning[];
  /** SHA-256 of the disk in hex, with the `digest` option. */
  readonly digest?: string;
}

export interface ListedDisk {
  /** The VM that the disk belongs to. Absent for vSphere, or if the OVF descriptor does not say. */
  readonly vm?: string;
  /** The disk's label in vSphere, which can be passed as `member`, or its ID in an OVF descriptor. */
  readonly label: string;
  /** The disk's file name, which can be passed as `member`. Empty for a blank disk. */
  readonly file: string;
  /** The disk's size, or 0 if an OVF descriptor does not state it. */
  readonly virtualSize: number;
}

export interface ConvertedDisk extends ConvertResult, Pick<ListedDisk, "vm" | "label" | "file"> {}

/** The warnings and notes here concern the source as a whole; each disk also has its own. */
export interface AllDisksResult extends Pick<ConvertResult, "source" | "sourceVersion" | "warnings" | "notes"> {
  /** In the VM's order. */
  readonly disks: readonly ConvertedDisk[];
  /** The ISO files of the CD drives. Absent if there is none. */
  readonly cdroms?: readonly ConvertedDisk[];
}

/** Unknown values are null. */
export interface Inspection {
  readonly source: string;
  /** Absent if nothing is known of it. */
  readonly sourceVersion?: SourceVersion;
  readonly wrappers: readonly string[];
  readonly format: string | null;
  readonly virtualSize: number | null;
  /** Length of the source as it is stored. */
  readonly storedSize: number | null;
  /** The firmware that the partition table suggests. */
  readonly firmware: Firmware;
  readonly features: readonly string[];
  /** The backing chain, from the image itself to its base. Present only with `follow`, if the image has a parent. */
  readonly chain?: readonly { readonly file: string; readonly format: string; readonly virtualSize: number }[];
  /** The disks in the VM's order. Present only for a vSphere VM, an OVA or an OVF. */
  readonly disks?: readonly ListedDisk[];
  /** The files in an OVF's CD drives. */
  readonly cdroms?: readonly ListedDisk[];
  /** An OVF's deployment options. Each ID is a value for `configuration`. */
  readonly configurations?: readonly { readonly id: string; readonly label: string; readonly isDefault: boolean }[];
  readonly warnings: readonly Warning[];
  /** Has `RAW_UNRECOGNISED` if nothing shows that the image is a disk. */
  readonly notes: readonly Warning[];
  /** Why `convert` would refuse the image, judging by its headers. */
  readonly refused: { readonly code: FormatErrorCode; readonly message: string } | null;
}

/** A row of the map, with qemu-img's field names. */
export interface MapRow {
  readonly start: number;
  readonly length: number;
  /** Position in the backing chain of the file that has the data. */
  readonly depth: number;
  /** Allocated in the image. */
  readonly present: boolean;
  /** Reads as zeros. */
  readonly zero: boolean;
  /** Takes space in the image file. */
  readonly data: boolean;
  /** Offset in the image file, if the data is stored uncompressed. */
  readonly offset?: number;
}

interface MappedImage {
  readonly source: string;
  readonly format: string;
  readonly virtualSize: number;
  readonly warnings: readonly Warning[];
}

export interface DiskMap extends MappedImage {
  /** The rows in ascending order, without gaps. */
  readonly rows: readonly MapRow[];
}

export interface OpenMap extends MappedImage {
  /** The rows, which are read on demand and can be iterated only once. */
  readonly rows: AsyncIterable<MapRow>;
  /** Releases the source. */
  readonly close: () => Promise<void>;
}

export interface Comparison {
  readonly equal: boolean;
  /** Offset of the first differing byte; null if equal, or if `strict` found different sizes. */
  readonly firstDifference: number | null;
  readonly sizes: readonly [number, number];
  readonly warnings: readonly Warning[];
}
