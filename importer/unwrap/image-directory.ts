/**
 * Opens the files that an image names. The names are untrusted: after resolving links each must be a regular file in or
 * below the image's own directory, or a directory that the user has allowed.
 */
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../formats/archives/shown-names.ts";
import { FormatError, type ErrorDetails } from "../../formats/errors.ts";
import { isDeviceName } from "../../formats/identify/device-name.ts";
import { errnoName, SourceError, UsageError } from "../errors.ts";
import { openLocalAccess, type FilePart, type RandomAccess } from "../io/random-access.ts";
import { Resources } from "../system/resources.ts";
import { isSameStorage } from "../system/same-storage.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import type { DirectReads } from "../io/direct-reads.ts";
import { closeAfterReading, type Descriptor } from "../io/read-descriptor.ts";

/** Enough for the extent files of a split VMDK of 8 TiB. */
const MAX_FILES = 4096;

/** Searches are bounded, because the image's directory may be as large as a home directory. */
const MAX_SEARCH_DEPTH = 2;
const MAX_SEARCHED_ENTRIES = 65_536;

const MAX_SUGGESTED_LENGTH = 1024;

export interface FollowOptions {
  /** Takes ownership of the file descriptors that are opened, and closes them at the end. */
  readonly resources: Resources;
  /** Further directories that may be read. */
  readonly folders?: readonly string[] | undefined;
  /** The path of the target, which must not share storage with any of the files. */
  readonly target?: string | undefined;
  /** Set if the files are to bypass the page cache. */
  readonly directReads?: DirectReads | undefined;
}

export interface ImageFilePart extends FilePart {
  /**
   * The path by which the file was named, with symlinks unresolved. Relative paths that the file contains are resolved
   * against this path's directory.
   */
  readonly path: string;
}

export class ImageDirectory {
  /** The opened files, laid end to end in one address space; each has its offset in `start`. */
  readonly parts: ImageFilePart[] = [];
  readonly #image: string;
  readonly #root: string;
  readonly #folders: readonly string[];
  /** All directories that may be read, with symlinks resolved. The image's own directory is first. */
  readonly #roots: readonly string[];
  readonly #resources: Resources;
  readonly #target: string | undefined;
  readonly #directReads: DirectReads | undefined;
  readonly #byInode = new Map<string, ImageFilePart>();
  #opened = 0;
  #givenListing: readonly string[] | undefined;
  #listing: readonly string[] | undefined;

  constructor(image: string, { resources, target, directReads, folders = [] }: FollowOptions) {
    this.#image = image;
    this.#root = fs.realpathSync.native(path.dirname(image));
    this.#folders = folders;
    this.#roots = [this.#root, ...folders.map((folder) => fs.realpathSync.native(folder))];
    this.#resources = resources;
    this.#target = target;
    this.#directReads = directReads;
  }

  /**
   * Opens a file and adds it to `parts`. A file that is opened twice is added only once.
   * @param referrer the path of the file that contains `name`
   * @param growsTo the bound on the size of a file that may grow
   * @throws FormatError for a file that is not allowed; SourceError; UsageError if the file is the target
   */
  open(name: string, referrer: string, growsTo?: number): ImageFilePart {
    const named = pathOf(name, referrer);
    const { fd, direct, stat } = this.#openInside(named, quoted(name));
    const inode = `${stat.dev}:${stat.ino}`;
    if (this.#target !== undefined && isSameStorage(`/proc/self/fd/${fd}`, this.#target))
      throw new UsageError(`the target is ${quoted(name)}, one of the image's own files`);
    const known = this.#byInode.get(inode);
    if (known !== undefined) return { ...known, path: named };
    const last = this.parts.at(-1);
    const part = {
      fd,
      direct,
      path: named,
      size: growsTo ?? Number(stat.size),
      grows: growsTo !== undefined,
      start: last === undefined ? 0 : last.start + last.size,
    };
    this.parts.push(part);
    this.#byInode.set(inode, part);
    return part;
  }

  /** Returns the part with its real path, in case it was named through a symbolic link. */
  withoutLinks(part: ImageFilePart): ImageFilePart {
    const real = fs.readlinkSync(`/proc/self/fd/${part.fd}`);
    const isOwn = this.#contains(real, [this.#root]);
    return { ...part, path: isOwn ? `${path.dirname(this.#image)}/${path.relative(this.#root, real)}` : real };
  }

  /** True if the path exists and resolves to a place in the allowed directories. */
  has(file: string): boolean {
    return fs.existsSync(file) && this.#contains(fs.realpathSync.native(file));
  }

  /** True if an existing file is in or below the image's own directory. */
  isOwn(file: string): boolean {
    return this.#contains(fs.realpathSync.native(file), [this.#root]);
  }

  /** True if `folder` is exactly one of the extra directories that the user allowed, and not merely below one. */
  isGiven(folder: string): boolean {
    return this.#roots.includes(fs.realpathSync.native(folder), 1);
  }

  /**
   * Whether a path lies in the allowed directories, judging by its text alone: the file need not exist, and symlinks in
   * the path are not resolved.
   */
  covers(file: string): boolean {
    const given = [path.dirname(this.#image), ...this.#folders].map((folder) => path.resolve(folder));
    return this.#contains(path.resolve(file), [...this.#roots, ...given]);
  }

  /** Reads a file without adding it to `parts`. @throws the same errors as `open` */
  async peek<T>(file: string, read: (access: RandomAccess) => Promise<T>): Promise<T> {
    await using resources = new Resources();
    return await read(
      accessTo(
        new ImageDirectory(this.#image, { resources, folders: this.#folders, directReads: this.#directReads }).open(
          `./${path.basename(file)}`,
          file,
        ),
      ),
    );
  }

  /** The files in and below all allowed directories. */
  list(): readonly string[] {
    return (this.#listing ??= [...filesBelow(path.dirname(this.#image)), ...this.listGiven()]);
  }

  /** The files in and below the extra directories that the user allowed. */
  listGiven(): readonly string[] {
    return (this.#givenListing ??= this.#folders.flatMap(filesBelow));
  }

  #openInside(named: string, shown: string): Descriptor & { stat: fs.BigIntStats } {
    if (++this.#opened > MAX_FILES)
      throw new FormatError("FORMAT_OUT_OF_BOUNDS", `the image names more than ${MAX_FILES} files`);
    const outside = (): Error =>
      isDeviceName(path.normalize(named))
        ? notAllowed(`${shown} is outside the image's directory, in /dev`)
        : new FormatError("FORMAT_UNSUPPORTED", `${shown} is outside the image's directory`, allowing(folderOf(named)));
    try {
      const real = fs.realpathSync.native(named);
      if (!this.#contains(real)) throw outside();
      // Check the type before opening, because merely opening a device can have side effects.
      if (!fs.lstatSync(real).isFile()) throw notAllowed(`${shown} is not a regular file`);
      const flags = fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK;
      const { fd, direct } = this.#directReads?.open(real, flags, shown) ?? { fd: fs.openSync(real, flags) };
      this.#resources.use({ close: () => closeAfterReading(fd) });
      // Check the opened file again, in case a symlink was swapped in since the first check.
      const stat = fs.fstatSync(fd, { bigint: true });
      if (!stat.isFile() || !this.#contains(fs.readlinkSync(`/proc/self/fd/${fd}`))) throw outside();
      return { fd, direct, stat };
    } catch (error) {
      const errno = errnoName(error);
      if (errno === undefined) throw error;
      // For a path outside the allowed directories, give the same error whether or not the file exists, so that a
      // crafted image cannot probe the filesystem.
      if (!this.covers(named)) throw outside();
      throw new SourceError(
        errno === "EACCES" ? "SOURCE_DENIED" : "SOURCE_NOT_FOUND",
        `cannot open ${shown}, which the image needs (${errno})`,
      );
    }
  }

  #contains(file: string, roots = this.#roots): boolean {
    return roots.some((root) => `${file}/`.startsWith(path.join(root, "/")));
  }
}

/** @param referrer the path of the file that contains `name` @throws FormatError */
export function pathOf(name: string, referrer: string): string {
  // The error omits the name, because a URL may hold a password.
  if (/^(?:[a-z][a-z0-9+.-]+:[/{]|nbd:|rbd:)|\0|^$/i.test(name))
    throw notAllowed("the image refers to something that is not a file name");
  // Not path.resolve, which would remove ".." before the links are resolved.
  return path.isAbsolute(name) ? name : `${path.dirname(referrer)}/${name}`;
}

/** The directory that the user must pass to --follow-dir so that `file` may be read. */
export function folderOf(file: string): string {
  return path.dirname(fs.existsSync(file) ? fs.realpathSync.native(file) : path.resolve(file));
}

/** The remedy for a file outside the allowed directories. The CLI builds a suggested command from `followDir`. */
export function allowing(folder: string | undefined): ErrorDetails {
  if (folder === undefined || folder.length > MAX_SUGGESTED_LENGTH || /\p{C}/u.test(folder))
    return { remedy: advise`Name the directory that holds it with ${OPTION.followDir}.` };
  return {
    remedy: advise`If the image may read any file in ${quoted(folder)}, allow that with ${OPTION.followDir}.`,
    context: { followDir: folder },
  };
}

/** All entries except directories. Links to directories are not entered. */
function filesBelow(top: string): string[] {
  const files: string[] = [];
  const folders = [{ folder: top, depth: 0 }];
  for (const { folder, depth } of folders) {
    if (files.length + folders.length > MAX_SEARCHED_ENTRIES) break;
    for (const entry of entriesOf(folder)) {
      const file = `${folder}/${entry.name}`;
      if (!entry.isDirectory()) files.push(file);
      else if (depth < MAX_SEARCH_DEPTH) folders.push({ folder: file, depth: depth + 1 });
    }
  }
  return files;
}

/** Empty for a directory that is missing or cannot be read. */
export function entriesOf(folder: string): fs.Dirent[] {
  try {
    return fs.readdirSync(folder, { withFileTypes: true });
  } catch (error) {
    if (errnoName(error) === undefined) throw error;
    return [];
  }
}

export function accessTo(part: ImageFilePart): RandomAccess {
  return openLocalAccess({ ...part, name: quotedFileName(part) });
}

export function quotedFileName(part: ImageFilePart): string {
  return quoted(path.basename(part.path));
}

function notAllowed(message: string): FormatError {
  return new FormatError("FORMAT_UNSUPPORTED", message, {
    remedy: "decant follows references only to regular files; qemu-img convert also reads devices and network storage.",
  });
}
