/**
 * Unpacks a streamed tar into a directory, like `tar --preserve-permissions --no-same-owner -x` run by an unprivileged
 * user. Modes (including set-user-ID and similar bits) and times are kept, but owners are not. Existing files are
 * replaced, and existing directories reused. Zeros become holes, even in members that are not marked sparse.
 *
 * Nothing is created outside the directory (held-folder.ts), and links are never followed. Like tar, it rejects device
 * nodes and names that contain `..`, but it stops at the first such entry. It also fails where tar would follow a link
 * from the archive. Entries of unknown type are skipped with a warning, whereas tar extracts them as files. File sizes
 * are limited only by the filesystem.
 */
import fs from "node:fs";
import { isZero } from "../../formats/helpers/bytes.ts";
import { otherKind, readAttributes } from "../../formats/archives/tar/attributes.ts";
import { tar, tarEntries, type TarEntry } from "../../formats/archives/tar/tar.ts";
import { quoted } from "../../formats/archives/shown-names.ts";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import type { Need, Warning } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import { checkFulfilled, checkNeed } from "../io/drive-parser.ts";
import { errnoName, Interrupted, toTargetError } from "../errors.ts";
import type { Kernel } from "../system/kernel.ts";
import { StreamWindow } from "../io/stream-window.ts";
import { refusalOf } from "../targets/file/refused-attributes.ts";
import { Thread } from "../system/threads/thread.ts";
import { WRITE_BEHIND_WINDOW } from "../targets/writer/write-behind.ts";
import { bytesOf, namesOf } from "./entry-path.ts";
import { FileWriter } from "./file-writer.ts";
import { openFilesystemSync, type FilesystemSync } from "./filesystem-sync.ts";
import { FolderWalk, visitFolder } from "./folder-walk.ts";
import type { HeldFolder } from "./held-folder.ts";
import { Hosted } from "../system/threads/hosted.ts";
import { MemberCalls } from "./member-calls.ts";
import { isOwnName } from "./own-names.ts";
import { BufferedStream } from "./buffered-stream.ts";

export interface UnpackOptions {
  /** Path of the target directory, which must exist. */
  readonly folder: string;
  /** Without native calls, each file and directory is synced separately, and named pipes are rejected. */
  readonly kernel: Kernel | undefined;
  readonly signal: AbortSignal;
  readonly thread?: Thread;
  readonly beforeEntry?: ((entry: TarEntry) => void) | undefined;
}

/** Statistics of an unpacked archive. Sizes are in bytes. */
export interface Unpacked {
  readonly entries: number;
  /** The total size of all files. */
  readonly contentLength: number;
  readonly bytesWritten: number;
  readonly warnings: readonly Warning[];
}

/** The limit on tar headers of any kind. It can be high, because entries that have been unpacked take no memory. */
export const MAX_ENTRIES = 64 * 1024 * 1024;

/** Further warnings are dropped. */
export const MAX_WARNINGS = 20;

const HEAD_LENGTH = 512;

/**
 * Reads the stream to its end and syncs everything unpacked. After a failure the unpacked files remain, as with tar.
 * @throws FormatError; TargetError; Interrupted; what the stream throws
 */
export async function unpackArchive(stream: ByteStream, options: UnpackOptions): Promise<Unpacked> {
  using filesystem = openFilesystemSync(options.folder, options.kernel);
  const unpacker = new Unpacker(new StreamWindow(new BufferedStream(stream)), options, filesystem);
  try {
    return await unpacker.run();
  } finally {
    unpacker.close();
  }
}

class Unpacker {
  readonly #window: StreamWindow;
  readonly #options: UnpackOptions;
  readonly #filesystem: FilesystemSync | undefined;
  readonly #walk: FolderWalk;
  readonly #storage: Hosted<MemberCalls>;
  readonly #writer: FileWriter;
  readonly #warnings: Warning[] = [];
  #entries = 0;
  #contentLength = 0;
  /**
   * Bytes written to small files since the last sync. Large files are not counted, since they are flushed as they are
   * written.
   */
  #dirty = 0;

  constructor(window: StreamWindow, options: UnpackOptions, filesystem: FilesystemSync | undefined) {
    this.#filesystem = filesystem;
    this.#window = window;
    this.#options = options;
    this.#walk = new FolderWalk({ root: options.folder, syncs: filesystem === undefined });
    this.#storage = new Hosted(options.thread ?? new Thread(), "members", undefined, () => new MemberCalls());
    this.#writer = new FileWriter(window, this.#storage, options.kernel !== undefined);
  }

  async run(): Promise<Unpacked> {
    await this.#checkHead();
    const entries = tarEntries(MAX_ENTRIES);
    let step = entries.next();
    let hasEndMarker = false;
    while (step.done !== true) {
      if (this.#options.signal.aborted) throw new Interrupted();
      const { value } = step;
      if ("kind" in value) {
        hasEndMarker = false;
        await this.#unpack(value);
        step = entries.next();
      } else {
        const bytes = await this.#fulfil(value);
        hasEndMarker ||= bytes.length > 0 && isZero(bytes);
        step = entries.next(bytes);
      }
    }
    const message = "the archive has no end marker, so it may be truncated and lack files";
    if (!hasEndMarker) this.#warnings.push({ code: "ARCHIVE_UNTERMINATED", message });
    await this.#window.drain();
    await this.#finish();
    return {
      entries: this.#entries,
      contentLength: this.#contentLength,
      bytesWritten: this.#writer.bytesWritten,
      warnings: this.#warnings,
    };
  }

  close(): void {
    this.#walk.close();
  }

  /** Without this check, a file that is not a tar would be reported as a bad header checksum. */
  async #checkHead(): Promise<void> {
    const head = await this.#window.peek(0, HEAD_LENGTH);
    if (tar.probe(head) || isZero(head)) return;
    throw new FormatError("FORMAT_UNRECOGNISED", "this does not look like a tar archive", {
      remedy:
        "Provide a tar, plain or compressed with gzip, xz or zstd. For a disk image, use the content type kubevirt.",
    });
  }

  async #fulfil(need: Need): Promise<Uint8Array> {
    checkNeed(need);
    const bytes = await this.#window.peek(need.offset, need.length);
    checkFulfilled(need, bytes.length);
    return bytes;
  }

  async #unpack(entry: TarEntry): Promise<void> {
    this.#entries += 1;
    // The next run would take such an entry for the record of an unfinished import.
    if (isOwnName(namesOf(entry.name)[0] ?? ""))
      return this.#warn(`skipped ${quoted(entry.name)}: decant reserves that name`);
    try {
      this.#options.beforeEntry?.(entry);
      await this.#unpackKind(entry);
    } catch (error) {
      // An error with an errno comes from the filesystem, and is wrapped. Any other comes from this module or the
      // stream, and passes unchanged.
      if (errnoName(error) === undefined) throw error;
      throw toTargetError(error, "unpack", quoted(entry.name));
    }
  }

  async #unpackKind(entry: TarEntry): Promise<void> {
    if (entry.kind === "file") await this.#makeFile(entry);
    else if (entry.kind === "folder") this.#walk.makeFolder(namesOf(entry.name), readAttributes(entry));
    else if (entry.kind === "symbolic-link") this.#makeSymbolicLink(entry);
    else if (entry.kind === "hard-link") this.#makeHardLink(entry);
    else this.#makeOther(entry);
  }

  async #makeFile(entry: TarEntry): Promise<void> {
    const attributes = readAttributes(entry);
    const { parent, name } = this.#place(entry);
    const fd = createFile(parent, name);
    try {
      const written = await this.#writer.write(fd, entry, this.#options.signal);
      this.#setAttributes(() => {
        fs.fchmodSync(fd, attributes.mode);
        if (attributes.modifiedAt !== undefined) fs.futimesSync(fd, attributes.modifiedAt, attributes.modifiedAt);
      });
      this.#contentLength += entry.size;
      await this.#settle(fd, written);
    } finally {
      fs.closeSync(fd);
    }
  }

  /** Syncs periodically, or thousands of small files would fill the page cache. */
  async #settle(fd: number, written: number): Promise<void> {
    if (this.#filesystem === undefined) {
      await this.#storage.call("syncFile", fd);
      return;
    }
    if (written < WRITE_BEHIND_WINDOW) this.#dirty += written;
    if (this.#dirty < WRITE_BEHIND_WINDOW) return;
    this.#dirty = 0;
    await this.#storage.call("syncFilesystem", this.#filesystem.fd);
  }

  #makeSymbolicLink(entry: TarEntry): void {
    const target = bytesOf(entry.link);
    if (target.length === 0 || target.includes(0)) {
      throw new FormatError("FORMAT_CORRUPT", `the symbolic link ${quoted(entry.name)} has an invalid target`);
    }
    const { parent, name } = this.#place(entry);
    parent.remove(name);
    parent.createSymbolicLink(name, target);
    this.#setAttributes(() => parent.setAttributesOf(name, readAttributes(entry)));
  }

  /** The link's target may be an earlier entry or a file that was already there, but must be inside the directory. */
  #makeHardLink(entry: TarEntry): void {
    const [fromName, fromFolder] = lastOf(namesOf(entry.link), entry);
    const { parent, name } = this.#place(entry);
    visitFolder(this.#walk.root, fromFolder, (from) => {
      const found = from.stat(fromName);
      if (found === undefined || found.isDirectory()) {
        const what = `the hard link ${quoted(entry.name)} points to ${quoted(entry.link)}, which is missing or a directory`;
        throw new FormatError("FORMAT_CORRUPT", what);
      }
      const old = parent.stat(name);
      // Nothing to do if `name` already is the file to link to. If the entry links to itself, removing `name` would
      // even lose the file.
      if (old !== undefined && old.ino === found.ino && old.dev === found.dev) return;
      parent.remove(name);
      parent.createHardLink(name, from, fromName);
    });
  }

  #makeOther(entry: TarEntry): void {
    const kind = otherKind(entry);
    if (kind === "folder") this.#walk.makeFolder(namesOf(entry.name), readAttributes(entry));
    else if (kind === "pipe") this.#makePipe(entry);
    else if (kind === "character-device" || kind === "block-device") throw isDevice(entry);
    else if (kind === undefined) this.#warn(`skipped the entry ${quoted(entry.name)}: unknown type`);
  }

  #makePipe(entry: TarEntry): void {
    const { kernel } = this.#options;
    if (kernel === undefined) {
      throw new FormatError("FORMAT_UNSUPPORTED", `the archive contains the named pipe ${quoted(entry.name)}`, {
        remedy: "Creating a named pipe requires the koffi package.",
      });
    }
    const { parent, name } = this.#place(entry);
    parent.remove(name);
    parent.createPipe(name, kernel);
    this.#setAttributes(() => parent.setAttributesOf(name, readAttributes(entry)));
  }

  #place(entry: TarEntry): { readonly parent: HeldFolder; readonly name: Uint8Array } {
    const [name, folder] = lastOf(namesOf(entry.name), entry);
    return { parent: this.#walk.goTo(folder), name };
  }

  async #finish(): Promise<void> {
    const { folder } = this.#options;
    try {
      this.#walk.leaveAll();
      for (const name of this.#walk.keptFolders) this.#warn(keptFolderWarning(name).message);
      if (this.#filesystem !== undefined) await this.#storage.call("syncFilesystem", this.#filesystem.fd);
    } catch (error) {
      throw toTargetError(error, "finish", folder);
    }
  }

  #setAttributes(set: () => void): void {
    const errno = refusalOf(set);
    if (errno === undefined || this.#warnings.some(({ code }) => code === "MODE_NOT_SET")) return;
    this.#warnings.push({ code: "MODE_NOT_SET", message: `cannot set the mode and time of unpacked files (${errno})` });
  }

  #warn(message: string): void {
    if (this.#warnings.length < MAX_WARNINGS) this.#warnings.push({ code: "ARCHIVE_NOTE", message });
  }
}

export function keptFolderWarning(name: string): Warning {
  const message = `cannot set the mode and time of the directory ${quoted(name)}: it is owned by another user`;
  return { code: "ARCHIVE_NOTE", message };
}

/** Tries to create first, because most files are new. */
function createFile(parent: HeldFolder, name: Uint8Array): number {
  try {
    return parent.createFile(name);
  } catch (error) {
    if (errnoName(error) !== "EEXIST") throw error;
    parent.remove(name);
    return parent.createFile(name);
  }
}

function lastOf(names: readonly string[], entry: TarEntry): [name: Uint8Array, folder: readonly string[]] {
  const last = names.at(-1);
  if (last === undefined) throw new FormatError("FORMAT_CORRUPT", `the entry ${quoted(entry.name)} has no name`);
  return [bytesOf(last), names.slice(0, -1)];
}

function isDevice(entry: TarEntry): FormatError {
  return new FormatError("FORMAT_UNSUPPORTED", `the archive contains the device ${quoted(entry.name)}`, {
    remedy: "Only root can create device nodes. Create the archive without it.",
  });
}
