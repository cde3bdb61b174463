/**
 * What a source is: where an image's bytes come from. It says what it can do and never what happens next.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import type { Warning } from "../../formats/disk-format.ts";
import type { HttpRanges } from "../http/remote-file.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { ServiceCredentials } from "./service-credentials.ts";

/** An image that can be read in ranges over the network. It holds secrets. */
export interface RemoteRanges extends HttpRanges {
  /** Replace `http.auth`. */
  readonly credentials?: ServiceCredentials | undefined;
}

export interface Source {
  /** Safe to show: no credentials, no query string. */
  readonly name: string;
  /** Path on this machine, where it is a file or device; to see whether source and target are the same. */
  readonly path: string | undefined;
  /** Bytes of the image as it is stored; undefined where only the end of the stream tells. */
  readonly size: number | undefined;
  /** Undefined: the source passes once, as a stream. */
  readonly file: RandomAccess | undefined;
  /** Of a source without `file`: how its bytes are had in any order. Not yet tried; where it fails the stream is left. */
  readonly ranges?: RemoteRanges | undefined;
  /** A hypervisor serves the guest's own bytes, which may start like any image. */
  readonly isGuestDisk?: boolean;
  /** The Content-Type of an HTTP response. */
  readonly contentType?: string | undefined;
  /** Changes when the server's content does; undefined if the server does not tell. */
  readonly version?: string | undefined;
  /** `NAME=value` entries from the configuration of a container image. */
  readonly environment?: readonly string[];
  /** How often the stream was continued after a cut so far. */
  resumes?(): number;
  /**
   * Of a source that is sent something else than its stream gives, a compressed layer for instance: how many bytes came,
   * how many will have come at the end, and how long they were waited for.
   */
  transferred?(): { readonly bytes: number; readonly total: number; readonly waitedMs: number };
  /** What is odd about the way to it, once its first bytes came. The image has warnings of its own. */
  warnings?(): readonly Warning[];
  /**
   * The bytes from the first on. A source without random access has one stream only. It fails at its end where the source
   * itself vouches for its bytes (a layer's digest) and they are others.
   */
  stream(): ByteStream;
  /** The two parts of `stream()`, for bytes that come partly by `ranges`; undefined: it has no check. */
  readonly integrity?: { readonly unchecked: ByteStream; readonly check: (bytes: ByteStream) => ByteStream };
  /** Called before the disk is committed: confirms that the transfer was complete. @throws SourceError */
  verify?(): Promise<void>;
  /** Opens the same source once more, when this one is closed; undefined: it passes once. @throws as opening it did */
  reopen?(): Promise<Source>;
  /**
   * Tells the far side that the transfer is over, and how: the target is safe, or given up. Unlocks what is locked there.
   * Never fails; a warning says what was left behind. Closing what was not finished gives it up.
   */
  finish?(succeeded: boolean): Promise<void>;
  /** May be called more than once. */
  close(): void;
}
