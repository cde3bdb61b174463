/**
 * Archives whose members are compressed (zip, 7z). Unlike a tar's, a member is a stream and not a range of the file.
 */
import { extractWith7z } from "../remedy.ts";
import type { ByteStream, SeekableFile } from "../helpers/byte-stream.ts";
import type { Codec, DecodeOptions } from "../codecs/codec.ts";
import { FormatError } from "../errors.ts";

/** Files and directories in one archive. */
const MAX_ENTRIES = 65_536;

export interface ArchiveEntry {
  /** A zip member's size may be undefined until the walk has passed it. */
  readonly member: { readonly name: string; readonly size: number | undefined };
  /** The archiver took it for a program, and packed it with a method that cannot be read. */
  readonly isProgram?: boolean;
  /** It follows much more data in a solid block than is left, all of which must be decoded to open it. */
  readonly isDeep?: boolean;
  /**
   * Opens the content, which is verified at its end. Call it at most once, and close the stream before the next entry.
   */
  open(): ByteStream;
}

export interface ArchiveContext {
  readonly decoding: DecodeOptions;
  /** The same archive with random access, if its source has it. */
  readonly randomAccess: () => Promise<SeekableFile | undefined>;
  /** Awaited in long loops, to share the event loop; throws once the work is cancelled. */
  readonly yieldTurn: () => Promise<void>;
}

export interface CompressedArchive {
  readonly name: "zip" | "7z";
  /** @param head the first 64 KiB of the file, or all of it */
  probe(head: Uint8Array): boolean;
  /** Used if the member does not state its size. */
  readonly statedSize?: Codec["statedSize"];
  /** Whether `entries` will ask for random access. @throws FormatError */
  needsIndex?(head: Uint8Array): boolean;
  /**
   * Yields the files in archive order, and ends after it has verified the end of `input`, which the caller closes.
   * @throws FormatError
   */
  entries(input: ByteStream, context: ArchiveContext): AsyncGenerator<ArchiveEntry>;
  /**
   * Yields the same files from the archive's index, and reads only those that are opened.
   * @throws FormatError, IndexUnusable
   */
  index(file: SeekableFile, context: IndexContext): AsyncGenerator<ArchiveEntry>;
}

export type IndexContext = Omit<ArchiveContext, "randomAccess">;

/** The index is damaged or ambiguous, or offers no choice. Reading the archive as a stream settles the matter. */
export class IndexUnusable extends Error {}

/** Normalizes a name to forward slashes without a leading `./`. The result is only displayed and compared. */
export function memberName(stored: string): string {
  return stored.replaceAll("\\", "/").replace(/^(?:\.?\/)+(?=.)/, "");
}

export function checkEntryCount(format: string, count: number): number {
  if (count <= MAX_ENTRIES) return count;
  throw new FormatError("FORMAT_OUT_OF_BOUNDS", `the ${format} archive has more than ${MAX_ENTRIES} entries`);
}

export function extractFirst(message: string): FormatError {
  return new FormatError("FORMAT_UNSUPPORTED", message, {
    remedy: `Extract the disk first: ${extractWith7z("FILE")}.`,
  });
}
