/**
 * An OCI image layout in a directory or a tar file, as written by `skopeo copy … oci-archive:` and `docker buildx
 * --output type=oci`.
 *
 * The tar's headers are indexed once, and blobs are then read in place.
 * @see OCI image specification, "Image layout"
 */
import fs from "node:fs";
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import { startsAsTar } from "../../../formats/archives/tar/header.ts";
import { packExtents } from "../../../formats/archives/packed-extents.ts";
import { tar } from "../../../formats/archives/tar/tar.ts";
import type { Member } from "../../../formats/archives/archive.ts";
import { checkMemberEnd } from "../../../formats/archives/member-end.ts";
import { detectCodec } from "../../../formats/codecs/registry.ts";
import { HEAD_LENGTH } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { checkFulfilled, checkNeed } from "../../io/drive-parser.ts";
import { SourceError } from "../../errors.ts";
import { FileStream } from "../../io/file-stream.ts";
import { openLocalAccess, type LocalAccess, type Pace } from "../../io/random-access.ts";
import { openFile } from "../file.ts";
import type { SourceLocks } from "../source-locks.ts";
import type { Source } from "../source.ts";
import { checkContent, type ContentDigest } from "./content-digest.ts";
import type { ImageStore, StoredBlob } from "./image-store.ts";
import {
  MAX_MANIFEST_LENGTH,
  parseManifest,
  type Descriptor,
  type ImageIndex,
  type ImageManifest,
} from "./manifest.ts";
import type { ArchiveReference } from "./reference.ts";
import type { DirectReads } from "../../io/direct-reads.ts";
import { throttledFile } from "../../io/throttle.ts";

const INDEX = "index.json";
const BLOB = /^blobs\/sha(?:256|512)\/[0-9a-f]{64,128}$/;

/** The limit on blobs in a tar. The in-memory index of this many blobs takes about 10 MiB. */
const MAX_BLOBS = 65_536;

/** The annotations that hold an image's tag or name: the OCI standard's, and containerd's. */
const REF_NAMES = ["org.opencontainers.image.ref.name", "io.containerd.image.name"];

/** The files of an OCI image layout, in a directory or a tar file. */
interface LayoutFiles {
  /** Returns undefined if the layout has no such file. */
  open(name: string): LocalAccess | undefined;
  close(): void;
}

export interface ArchiveOptions {
  /** Gets each file that is opened. */
  readonly locks?: SourceLocks | undefined;
  /** Set if a local archive is to bypass the page cache. */
  readonly directReads?: DirectReads | undefined;
  /** Limits the rate of a local archive. */
  readonly pace?: Pace | undefined;
}

export class OciArchive implements ImageStore {
  readonly #reference: ArchiveReference;
  readonly #files: LayoutFiles;
  readonly #pace: Pace | undefined;

  private constructor(reference: ArchiveReference, files: LayoutFiles, pace: Pace | undefined) {
    this.#pace = pace;
    this.#reference = reference;
    this.#files = files;
  }

  /** @throws SourceError; FormatError FORMAT_UNRECOGNISED if it is not a tar with an image layout */
  static open(reference: ArchiveReference, { locks, directReads, pace }: ArchiveOptions = {}): OciArchive {
    const open = (path: string): Source => {
      const source = openFile(path, undefined, directReads);
      if (source.file?.spec.fd !== undefined) locks?.addUnlocked(source.file.spec.fd, path);
      return source;
    };
    return new OciArchive(
      reference,
      (reference.isDirectory === true ? directoryFiles : tarFiles)(reference.path, open),
      pace,
    );
  }

  async root(): Promise<ImageIndex | ImageManifest> {
    const index = parseManifest(this.#read(INDEX, MAX_MANIFEST_LENGTH));
    if (index.kind !== "index") throw new FormatError("FORMAT_INVALID", `the archive's ${INDEX} is not an image index`);
    const named = index.manifests.filter((manifest) => this.#isNamed(manifest));
    const [only, ...others] = named;
    if (only === undefined) throw this.#notFound(index);
    if (others.length === 0) return await this.manifest(only.digest);
    if (named.every(({ platform }) => platform !== undefined)) return { kind: "index", manifests: named };
    throw severalImages(named);
  }

  async manifest(digest: ContentDigest): Promise<ImageIndex | ImageManifest> {
    return await Promise.resolve(parseManifest(this.#readBlob(digest, MAX_MANIFEST_LENGTH)));
  }

  async document({ digest }: Descriptor, maxLength: number): Promise<Uint8Array> {
    return await Promise.resolve(this.#readBlob(digest, maxLength));
  }

  async blob({ digest }: Descriptor): Promise<StoredBlob> {
    const stream = new FileStream(throttledFile(this.#open(blobName(digest)), this.#pace));
    return await Promise.resolve({ stream, resumes: () => 0 });
  }

  close(): void {
    this.#files.close();
  }

  #isNamed({ annotations }: Descriptor): boolean {
    const { tag } = this.#reference;
    if (tag === undefined) return true;
    return REF_NAMES.some((name) => annotations[name] === tag || annotations[name]?.endsWith(`:${tag}`) === true);
  }

  #notFound({ manifests }: ImageIndex): FormatError {
    const { tag } = this.#reference;
    if (tag === undefined) return new FormatError("FORMAT_INVALID", "the archive contains no image");
    const message = `the archive contains no image ${quoted(tag)}`;
    const names = manifests.flatMap(refNames);
    return new FormatError("FORMAT_UNRECOGNISED", message, {
      remedy: names.length === 0 ? "Its images have no names." : `Available images: ${listed(names)}.`,
    });
  }

  #readBlob(digest: ContentDigest, maxLength: number): Uint8Array {
    const bytes = this.#read(blobName(digest), maxLength);
    checkContent(bytes, digest, `blob ${digest.text}`);
    return bytes;
  }

  #read(name: string, maxLength: number): Uint8Array {
    const file = this.#open(name);
    if (file.size > maxLength) {
      throw new FormatError(
        "FORMAT_OUT_OF_BOUNDS",
        `the archive's ${name} has ${file.size} bytes, more than the limit of ${maxLength}`,
      );
    }
    const bytes = new Uint8Array(file.size);
    file.readAt(bytes, 0);
    return bytes;
  }

  #open(name: string): LocalAccess {
    const file = this.#files.open(name);
    if (file !== undefined) return file;
    const { path, isDirectory } = this.#reference;
    throw new SourceError(
      "SOURCE_NOT_FOUND",
      `${name} is not in the ${isDirectory === true ? "directory" : "archive"} ${path}`,
    );
  }
}

function tarFiles(path: string, openLocal: (path: string) => Source): LayoutFiles {
  const source = openLocal(path);
  try {
    const file = localFile(source);
    const members = readMembers(file);
    return {
      open(name) {
        const member = members.get(name);
        if (member === undefined) return undefined;
        return openLocalAccess({ ...file.spec, size: member.size, segments: packExtents(member.extents) });
      },
      close: () => source.close(),
    };
  } catch (error) {
    source.close();
    throw error;
  }
}

/**
 * Opens the files of an OCI image layout in a directory. A name cannot escape the directory, since it is either
 * `index.json` or built from a digest. A blob's content is verified by its digest.
 */
function directoryFiles(path: string, openLocal: (path: string) => Source): LayoutFiles {
  const opened = new Map<string, Source>();
  return {
    open(name) {
      const file = `${path}/${name}`;
      if (!fs.existsSync(file) || !fs.statSync(file).isFile()) return undefined;
      const source = opened.get(name) ?? openLocal(file);
      opened.set(name, source);
      return localFile(source);
    },
    close() {
      for (const source of opened.values()) source.close();
    },
  };
}

/** The files of a layout in a directory. */
export function layoutPaths({ path, isDirectory }: ArchiveReference): string[] {
  if (isDirectory !== true) return [];
  return fs.globSync([INDEX, "blobs/*/*"], { cwd: path }).map((name) => `${path}/${name}`);
}

function blobName({ algorithm, hex }: ContentDigest): string {
  return `blobs/${algorithm}/${hex}`;
}

function refNames({ annotations }: Descriptor): string[] {
  return REF_NAMES.flatMap((name) => annotations[name] ?? []);
}

function severalImages(manifests: readonly Descriptor[]): FormatError {
  const names = manifests.flatMap(refNames);
  return new FormatError("FORMAT_UNSUPPORTED", `the archive contains ${manifests.length} images: ${listed(names)}`, {
    remedy: "Select one with oci-archive:PATH:TAG.",
  });
}

function localFile({ path, file }: Source): LocalAccess {
  if (path !== undefined && file?.spec.fd !== undefined) return openLocalAccess(file.spec);
  throw new SourceError("SOURCE_UNAVAILABLE", "an OCI archive must be a seekable file, not a stream");
}

/** Locates the index and the blobs, and ignores all other members. */
function readMembers(file: LocalAccess): ReadonlyMap<string, Member> {
  const head = new Uint8Array(Math.min(HEAD_LENGTH, file.size));
  file.readAt(head, 0);
  if (!startsAsTar(head)) throw notAnArchive(head);
  const members = new Map<string, Member>();
  const walk = tar.members();
  let buffer = new Uint8Array(0);
  let isDockerArchive = false;
  for (let step = walk.next(); step.done !== true;) {
    const { value } = step;
    if ("extents" in value) {
      checkMemberEnd(value, file.size);
      isDockerArchive ||= value.name === "manifest.json";
      if (value.name === INDEX || BLOB.test(value.name)) members.set(value.name, value);
      if (members.size > MAX_BLOBS) {
        throw new FormatError("FORMAT_OUT_OF_BOUNDS", `the archive contains more than ${MAX_BLOBS} blobs`);
      }
      step = walk.next();
      continue;
    }
    checkNeed(value);
    if (buffer.length < value.length) buffer = new Uint8Array(value.length);
    const into = buffer.subarray(0, value.length);
    step = walk.next(into.subarray(0, checkFulfilled(value, file.readAt(into, value.offset))));
  }
  if (members.has(INDEX)) return members;
  throw new FormatError("FORMAT_UNRECOGNISED", `the archive contains no OCI image: ${INDEX} is missing`, {
    remedy: isDockerArchive
      ? "This is a docker save archive. Convert it with skopeo copy docker-archive:… oci-archive:…."
      : "Create one with skopeo copy … oci-archive:PATH.",
  });
}

function notAnArchive(head: Uint8Array): FormatError {
  const codec = detectCodec(head)?.name;
  const is = codec === undefined ? "is not a tar file" : `is compressed (${codec})`;
  return new FormatError("FORMAT_UNRECOGNISED", `the OCI archive ${is}`, {
    remedy: codec === undefined ? "Create one with skopeo copy … oci-archive:PATH." : "Decompress it first.",
  });
}
