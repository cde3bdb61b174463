/**
 * The file that is uploaded: its size as a disk, and its sparse encoding in chunks that can be sent again.
 */
import { createHash, randomUUID } from "node:crypto";
import { FormatError } from "../../formats/errors.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { inspectWith } from "../../importer/api/inspection.ts";
import { acceptedCodes } from "../../formats/warning-codes.ts";
import { checkAccepted } from "../../importer/api/check-options.ts";
import { diskWarningsOf, type ShownWarning } from "../../importer/contract/disk-warnings.ts";
import { errorText } from "../../importer/contract/outcome.ts";
import type { UploadOptions } from "../../importer/contract/upload-http.ts";
import { SourceError, UsageError } from "../../importer/errors.ts";
import { convert, type ImageOptions } from "../../importer/index.ts";
import { encodeSparse, type SparseChunk } from "../../importer/io/sparse-stream.ts";
import { confirmUnchanged } from "../../importer/sources/changes/changes.ts";
import { openFile } from "../../importer/sources/file.ts";
import { SourceLocks } from "../../importer/sources/source-locks.ts";
import { absolutePath } from "../../importer/system/os-path.ts";
import type { Source } from "../../importer/sources/source.ts";
import { fileVersion } from "../../importer/system/file-version.ts";
import { sparseChunks } from "../../importer/sources/sparse-chunks.ts";
import { enter } from "../../importer/api/entry.ts";
import { Warnings, type Tolerance } from "../../importer/warnings.ts";

export interface ImageFlags extends Pick<ImageOptions, "format" | "member" | "forceShare" | "accept"> {
  readonly checksum?: string;
  readonly archive?: true;
  readonly strict?: true;
}

export interface EncodedChunk {
  /** The offset of `bytes` in the encoded stream. */
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
  /** The approximate range of the file that the chunk covers. */
  readonly from: number;
  readonly to: number;
}

/** Each chunk is one request, which costs a round trip and a PVC lookup. Two are in memory at a time. */
const CHUNK_LENGTH = 24 * MIB;

export class LocalImage implements Disposable {
  readonly size: number;
  readonly metadata: UploadOptions;
  /** Stays equal while the file is unchanged, so that a later run resumes. A device's changes cannot be detected. */
  readonly id: string;
  /** The most bytes that the worker's spill file can take, if `check` has found that out. */
  maxSpill: number | undefined;
  readonly #path: string;
  readonly #source: Source;
  readonly #flags: ImageFlags;
  #virtualSize: number | undefined;
  readonly #warnings = new Warnings("upload");
  #tolerance: Tolerance = {};

  constructor(file: string, flags: ImageFlags) {
    const { checksum, format, member } = flags;
    this.#path = absolutePath(file);
    checkAccepted(flags.accept);
    const locks = new SourceLocks(flags.forceShare === true ? "share" : "lock");
    this.#warnings.watch(() => locks.warnings);
    this.#source = openFile(file, locks);
    this.#flags = flags;
    this.size = this.#source.size ?? 0;
    if (this.size === 0) {
      this.#source.close();
      if (this.#source.file !== undefined) throw new SourceError("SOURCE_TRUNCATED", `${file} is empty`);
      throw new UsageError(`${file} is not a file or block device`);
    }
    this.metadata = {
      checksum,
      format,
      member,
      strict: flags.strict && "true",
      accept: acceptedCodes(flags.accept).join() || undefined,
      encoding: "sparse",
      size: String(this.size),
    };
    const identity = [fileVersion(this.#source.file?.spec.fd) ?? randomUUID(), this.metadata];
    this.id = createHash("sha256").update(JSON.stringify(identity)).digest("hex");
  }

  /**
   * Makes the checks of `convert` that need no full read.
   * @throws FormatError if they show that the worker cannot read it
   */
  async check(signal: AbortSignal): Promise<void> {
    const { format, member, archive } = this.#flags;
    if (archive) return;
    await enter("upload", { signal }, async (warnings) => {
      // The worker does not see the file's name.
      const hooks = { onRefusal: refuse, unwrapsByName: false };
      const found = await inspectWith(this.#path, { format, member, signal }, warnings, hooks);
      this.#virtualSize = found.virtualSize ?? undefined;
      // A raw disk has no tables to wait for, but a streamed 7z archive is copied whole.
      if (found.format === "raw" && !found.wrappers.includes("7z")) this.maxSpill = 0;
      else if (found.wrappers.every((name) => name === "tar")) this.maxSpill = this.size;
      this.#warnings.add(...warnings.all);
    });
  }

  /**
   * Refuses what `check` has found, since the worker can see neither the files beside the image nor their locks.
   * @param ofTarget what the annotations of an existing target ask for
   * @returns the remaining warnings about the disk
   * @throws FormatError
   */
  judge(ofTarget: Tolerance): ShownWarning[] {
    const { strict, accept } = this.#flags;
    const isFixed = ofTarget.strict === true;
    this.#tolerance = { strict: isFixed || strict, accept: acceptedCodes(ofTarget.accept, isFixed ? [] : accept) };
    this.#refuse();
    return diskWarningsOf(this.#warnings.all, "upload");
  }

  #refuse(): void {
    try {
      this.#warnings.check(this.#tolerance);
    } catch (error) {
      refuse(error);
    }
  }

  /** Undefined for an archive, whose space requirement depends on the filesystem. Call `check` first. */
  async virtualSize(notify: (text: string) => void, signal: AbortSignal): Promise<number | undefined> {
    const { format, member, archive, forceShare } = this.#flags;
    if (archive || this.#virtualSize !== undefined) return this.#virtualSize;
    const { accept } = this.#tolerance;
    notify("Decompressing the image to find its size; --size skips this");
    return (await convert(this.#path, "null:", { format, member, forceShare, accept, signal }, "command").catch(refuse))
      .virtualSize;
  }

  /** A chunk stays valid while the next one is read, and no longer. */
  async *chunks(signal: AbortSignal): AsyncGenerator<EncodedChunk, undefined> {
    let [buffer, spare] = [new Uint8Array(CHUNK_LENGTH), new Uint8Array(CHUNK_LENGTH)];
    let [offset, filled, from, to] = [0, 0, 0, 0];
    const counted = async function* (source: Source): AsyncGenerator<SparseChunk> {
      for await (const chunk of sparseChunks(source)) {
        to += typeof chunk === "number" ? chunk : chunk.length;
        yield chunk;
      }
    };
    for await (const batch of encodeSparse(counted(this.#source))) {
      for (let rest of batch) {
        while (rest.length > 0) {
          if (filled === CHUNK_LENGTH) {
            yield { offset, bytes: buffer, isLast: false, from, to };
            [buffer, spare, offset, filled, from] = [spare, buffer, offset + filled, 0, to];
          }
          const part = rest.subarray(0, CHUNK_LENGTH - filled);
          buffer.set(part, filled);
          filled += part.length;
          rest = rest.subarray(part.length);
        }
      }
    }
    // The worker commits the disk with the last chunk.
    await confirmUnchanged(this.#source, { strict: false, signal, doubt: "usual" });
    this.#refuse();
    yield { offset, bytes: buffer.subarray(0, filled), isLast: true, from, to };
  }

  [Symbol.dispose](): void {
    this.#source.close();
  }
}

/** Words a refusal of the image for an uploader, who lacks most options of `convert`. */
function refuse(error: unknown): never {
  if (!(error instanceof FormatError)) throw error;
  const hasMembers = error.code === "FORMAT_UNSUPPORTED" && error.context.members !== undefined;
  const advice = hasMembers ? " To unpack a tar of files instead, pass --archive." : "";
  throw new FormatError(error.code, errorText(error, "upload") + advice);
}
