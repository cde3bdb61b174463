/**
 * The interface of a source of image bytes. A source declares its capabilities; the processor decides how to use them.
 */
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import type { DiskFormat, DiskImage, Parsing, Warning } from "../../formats/disk-format.ts";
import type { Download } from "../download/download.ts";
import type { SourceError } from "../errors.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { SourceLocks } from "./source-locks.ts";
import type { DirectReads } from "../io/direct-reads.ts";
import type { PieceRange } from "../io/piece-queue.ts";

export interface Source extends LocalCapability, HttpCapability, ContainerCapability, HypervisorCapability {
  /** Safe to show: no credentials, no query string. */
  readonly name: string;
  /** The local path of a file or device, used to check that the source is not the target. */
  readonly path: string | undefined;
  /** If the source was joined from the numbered pieces of a split file, the file names of those pieces. */
  readonly pieces?: readonly string[];
  /** The stored size in bytes; undefined if unknown until the stream ends. */
  readonly size: number | undefined;
  /** Undefined if the source is a stream. */
  readonly file: RandomAccess | undefined;
  /**
   * Streams the bytes from the start. A source without random access has only one stream. If the source has its own
   * digest, as a layer does, a mismatch fails the stream at its end.
   */
  stream(): ByteStream;
  /**
   * Set if the bytes are the guest's disk itself, so that no format may be detected in them: a guest's data can start
   * like any image or archive. With `compressed`, one layer of compression is removed first.
   */
  readonly guestDisk?: "plain" | "compressed" | undefined;
  /** Identifies the state of a VM, or a container image. If it changes, an interrupted import is of another disk. */
  readonly revision?: string;
  /**
   * Called before the disk is committed: confirms that the transfer was complete.
   * @returns warnings about other disks that the source offers
   * @throws SourceError
   */
  confirm?(): Promise<readonly Warning[] | undefined>;
  /** For a stream that skips holes: its progress in the bytes that have to be fetched. */
  dataProgress?(): { readonly done: number; readonly total: number } | undefined;
  /** How often the stream has been resumed so far. */
  resumes?(): number;
  /** Reopens the source after it was closed; undefined if it can be read only once. @throws the errors of opening */
  reopen?(): Promise<Source>;
  /** May be called more than once. */
  close(): void;
}

/**
 * The members that only a local source has. Its path may lead to further files, such as backing files or an OVF's
 * disks.
 */
interface LocalCapability {
  /** If `path` is a directory or an OVF descriptor, the files that may be read through it. */
  paths?(): readonly string[];
  /**
   * Holds the lock on the source file. Files that the image refers to, such as backing files, are locked through it
   * too.
   */
  readonly locks?: SourceLocks | undefined;
  /** Set if the file bypasses the page cache. Files that the image refers to are opened through it too. */
  readonly directReads?: DirectReads | undefined;
}

/** A file on a web server or in an object store. */
interface HttpCapability {
  /** Offers other ways to read the file, such as range requests. `stream()` reads the response to its initial GET. */
  readonly download?: Download | undefined;
  /** The size after decompression, as the server claims it. It is used only for progress. */
  readonly decodedSize?: number | undefined;
  /**
   * Present if the source supplies its own checksum. `unchecked` is the source's stream without verification. `check`
   * wraps any stream of the whole file to verify it, such as a stream that is assembled from range requests.
   */
  readonly integrity?: { readonly unchecked: ByteStream; readonly check: (bytes: ByteStream) => ByteStream };
}

/** A disk inside a container image. */
interface ContainerCapability {
  /**
   * The part of the user's `member` path that selected this file in the container image: `vm.ova` for `vm.ova/d2.img`.
   * The rest of the path, if any, names a member of the archive that this file is.
   */
  readonly selectedBy?: string | undefined;
  /** The digest of the manifest or index that the name refers to. */
  readonly manifestDigest?: string | undefined;
  /** `NAME=value` entries from the configuration of a container image. */
  readonly environment?: readonly string[];
  /**
   * For a source whose download differs from its stream, such as a compressed layer: bytes received, bytes expected in
   * total, and time spent waiting.
   */
  transferred?(): { readonly bytes: number; readonly total: number; readonly waitedMs: number };
}

/** The disk of a VM, which a hypervisor describes, and locks during the transfer. */
interface HypervisorCapability {
  /** The format that the hypervisor exports. Data in any other format is an error. */
  readonly format?: DiskFormat["name"];
  /** The disk's size in bytes, as a hypervisor states it. An image of another size is an error. */
  readonly capacity?: number;
  /** vSphere's change ID of the disk, from which a later delta starts. */
  readonly changeId?: string | undefined;
  /** oVirt's ID of the VM's snapshot that the disk is read from. */
  readonly vmSnapshot?: string | undefined;
  /** Set if a copy of the stream can be continued by a later process. */
  readonly frozen?: FrozenDisk | undefined;
  /**
   * Present if the bytes are changes to the disk that the target already holds. It takes the place of the format's
   * `open`, and the holes of its image leave the target as it is.
   */
  openDelta?(format: DiskFormat, hostSize: number | undefined): Parsing<DiskImage>;
  /** How the source reads the disk, such as "export lease". It is used for the log. */
  readonly transport?: string;
  /**
   * Called with the error of a failed run. Returns a more precise error if the source knows the cause, such as a
   * transfer that ended early.
   */
  explain?(error: unknown): SourceError | undefined;
  /**
   * Tells the server whether the transfer succeeded, which releases its locks. It never fails; a warning reports
   * anything left behind. Closing an unfinished source cancels the transfer.
   */
  finish?(succeeded: boolean): Promise<void>;
}

/** A guest's disk that cannot change while its identity stays the same, and that can be read at any offset. */
export interface FrozenDisk {
  readonly size: number;
  readonly identity: readonly unknown[];
  /** Returns the start of the range: all of it, unless the server limits its reads. @throws SourceError */
  read(range: PieceRange): Promise<Uint8Array>;
  /** Offsets at which the reads so far have found data other than zeros, spread over those reads. */
  dataOffsets(): readonly number[];
  /** Makes the source's stream report the range as zeros, without reading it. Call it before the stream is read. */
  skip(range: PieceRange): void;
}

/** The disks of a virtual machine. All texts are safe to show. */
export interface DiskList {
  readonly name: string;
  readonly format: DiskFormat["name"];
  readonly disks: readonly { readonly label: string; readonly file: string; readonly virtualSize: number }[];
  readonly warnings: readonly (Warning | Pick<SourceError, "code" | "message">)[];
}
