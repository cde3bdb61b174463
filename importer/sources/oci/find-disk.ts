/**
 * Finds the disk in a container image: the single file in `/disk` of the merged filesystem.
 *
 * Layers are streamed from the top down, and nothing is stored. The disk comes from the topmost layer that has one in
 * that directory. Files such as notes are chosen only if there is nothing else. The disk's layer is read to its end, to
 * detect a second disk and to verify its digest. Only the start of each lower layer is checked for other disks, to
 * avoid downloading a base image.
 *
 * A link restarts the search at its target, which may be in a lower layer but never outside the image. A hard link
 * refers to its own layer or a lower one, even if an upper layer replaces that path.
 */
import { isBesideDisk } from "../../../formats/archives/classify-member.ts";
import { severalFiles } from "../../../formats/archives/several-files.ts";
import { quoted } from "../../../formats/archives/shown-names.ts";
import type { TarEntry } from "../../../formats/archives/tar/tar.ts";
import { readSparse, withRead, type ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { DEFAULT_DECODING, type DecodeOptions } from "../../../formats/codecs/codec.ts";
import { HEAD_LENGTH } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { advise, orUnderCdi } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { PeekedStream } from "../../io/peeked-stream.ts";
import { concerns, CoveredPaths } from "./covered-paths.ts";
import { imagePath, isBelow, linkTarget } from "./image-path.ts";
import type { Layer } from "./layer.ts";

/** Opens a layer from its start. Following links may call it more than once. */
export type OpenLayer = () => Promise<Layer>;

export interface FoundDisk {
  /** The path in the image, without a leading slash. */
  readonly path: string;
  /** The file's size in bytes. */
  readonly size: number;
  /** How many bytes of the disk's layer, as stored (compressed), remain to be downloaded. */
  readonly rest: number;
  /** Ends only after the whole layer is read, and fails if the layer is corrupt or has a second disk. */
  readonly stream: ByteStream;
  /**
   * Searches the first bytes of each lower layer for other disks, and returns their paths. Call it after `stream` has
   * ended.
   */
  disksBelow(): Promise<string[]>;
}

/**
 * How far a lower layer is read in search of another disk. This is enough because a layer that adds a disk usually has
 * it near the start.
 */
const MAX_LOWER_LAYER_LENGTH = 4 * MIB;

/** The state that is shared by all layers during one search. */
interface Search {
  readonly layers: readonly OpenLayer[];
  readonly wanted: Wanted;
  readonly covered: CoveredPaths;
  /** Decides whether a file is a companion, such as a note, to pass over. Undefined if every file counts as a disk. */
  readonly skips: ((path: string, head: Uint8Array) => Promise<boolean>) | undefined;
}

interface FoundFile {
  readonly path: string;
  readonly size: number;
  readonly content: ByteStream;
}

const FOLDER = "disk";

/** The longest chain of links. Following each link means reading the layers again. */
const MAX_LINKS = 16;

/** The limit on the total length of the recorded file names. */
const MAX_NAMES_LENGTH = 1024 * 1024;

const NAME_IT = orUnderCdi(
  advise`Select one with ${OPTION.member}, or build an image with a single disk.`,
  "Build an image with a single disk.",
);

const IN_FOLDER = `The disk must be in the image's /${FOLDER} directory.`;
const AS_PATH = { command: " /PATH", library: ", as /PATH", pod: ", as /PATH" };
const NAME_PATH = advise`To use a file elsewhere, name it with ${OPTION.member}${AS_PATH}.`;

/** The search target: any file in a directory, or one file, in the layer `from` or below. */
interface Wanted {
  readonly kind: "folder" | "file";
  readonly path: string;
  /** Index of the topmost layer to search. */
  readonly from: number;
}

type Outcome = { readonly found: FoundDisk } | { readonly next: Wanted } | undefined;

/**
 * @param layers the topmost first
 * @param member a file name in /disk, or a path in the image; undefined selects the only file in /disk
 * @throws FormatError FORMAT_UNRECOGNISED (no disk), FORMAT_UNSUPPORTED (several disks, or a link loop); any error of
 *   a layer
 */
export async function findDisk(
  layers: readonly OpenLayer[],
  member: string | undefined,
  decoding: DecodeOptions = DEFAULT_DECODING,
): Promise<FoundDisk> {
  let wanted: Wanted =
    member === undefined
      ? { kind: "folder", path: FOLDER, from: 0 }
      : { kind: "file", path: memberPath(member), from: 0 };
  let named = member;
  const before = new Set<string>();
  for (let links = 0; links <= MAX_LINKS; links++) {
    const place = `${wanted.from} ${wanted.kind} ${wanted.path}`;
    if (before.has(place)) break;
    before.add(place);
    const outcome: Outcome = await searchPastCompanions(layers, wanted, decoding);
    if (outcome === undefined) throw missing(wanted, named);
    if ("found" in outcome) return outcome.found;
    named = `/${outcome.next.path}`;
    wanted = outcome.next;
  }
  throw tooManyLinks();
}

/** A name without a slash is relative to /disk. */
function memberPath(member: string): string {
  const path = imagePath(member);
  return member.includes("/") ? path : `${FOLDER}/${path}`;
}

async function searchPastCompanions(
  layers: readonly OpenLayer[],
  wanted: Wanted,
  decoding: DecodeOptions,
): Promise<Outcome> {
  let hasSkipped = false;
  const skips = async (path: string, head: Uint8Array): Promise<boolean> => {
    const isBeside = await isBesideDisk(path, head, decoding);
    hasSkipped ||= isBeside;
    return isBeside;
  };
  const run = (rule: Search["skips"]): Promise<Outcome> =>
    searchLayers({ layers, wanted, covered: new CoveredPaths(), skips: rule });
  const outcome = await run(wanted.kind === "folder" ? skips : undefined);
  return outcome ?? (hasSkipped ? await run(undefined) : undefined);
}

async function disksBelow(search: Search, above: number): Promise<string[]> {
  const paths: string[] = [];
  if (search.wanted.kind === "file") return paths;
  for (const [index, open] of search.layers.entries()) {
    if (index <= above) continue;
    search.covered.endLayer();
    const layer = await open();
    try {
      const file = await new LayerSearch(layer, index, search).untilFile(MAX_LOWER_LAYER_LENGTH);
      if (file !== undefined) paths.push(file.path);
    } finally {
      await layer.close();
    }
  }
  return paths;
}

async function searchLayers(search: Search): Promise<Outcome> {
  const { layers, wanted, covered } = search;
  for (const [index, open] of layers.entries()) {
    if (index < wanted.from) continue;
    const layer = await open();
    let outcome: Outcome;
    try {
      outcome = await new LayerSearch(layer, index, search).run();
    } catch (error) {
      await layer.close();
      throw error;
    }
    if (outcome !== undefined) return outcome;
    covered.endLayer();
  }
  return undefined;
}

/** The search in one layer. */
class LayerSearch {
  readonly #layer: Layer;
  readonly #index: number;
  readonly #search: Search;
  readonly #covered: CoveredPaths;
  /** Maps the path of each link in this layer that may lead to the disk to what must be searched for to follow it. */
  readonly #links = new Map<string, Wanted>();
  #detour: Wanted | undefined;
  #namesLength = 0;

  constructor(layer: Layer, index: number, search: Search) {
    this.#layer = layer;
    this.#index = index;
    this.#search = search;
    this.#covered = search.covered;
  }

  /** The layer is closed unless the disk was found in it. */
  async run(): Promise<Outcome> {
    const file = await this.untilFile();
    if (file !== undefined) return { found: this.#found(file) };
    await this.#layer.finish();
    await this.#layer.close();
    const next = this.#onlyLink() ?? this.#detour;
    return next === undefined ? undefined : { next };
  }

  /**
   * Advances to the next matching file, and records whiteouts and links on the way.
   * @param limit the search gives up if it would have to skip file content beyond this offset in the tar
   */
  async untilFile(limit = Infinity): Promise<FoundFile | undefined> {
    const { path: wanted, kind: wantedKind } = this.#search.wanted;
    const isOfInterest = (path: string): boolean => concerns(path, wanted, wantedKind === "folder");
    for (let entry = await this.#layer.next(); entry !== undefined; entry = await this.#after(entry, limit)) {
      const path = imagePath(entry.name);
      if (this.#covered.takeWhiteout(path, isOfInterest) || !isOfInterest(path)) continue;
      if (this.#covered.hides(path, entry.kind === "folder")) continue;
      const isMatch = wantedKind === "file" ? path === wanted : isBelow(path, wanted);
      const file = isMatch && entry.kind === "file" ? await this.#unlessSkipped(path, entry) : undefined;
      if (file !== undefined) return file;
      if (entry.kind === "folder") {
        this.#covered.addFolder(path);
        continue;
      }
      this.#covered.replace(path);
      const next = this.#leadsTo(path, entry);
      if (next === undefined) continue;
      if (isMatch) this.#addLink(path, next);
      else this.#detour = { ...next, kind: wantedKind, path: joined(next.path, wanted.slice(path.length)) };
    }
    return undefined;
  }

  async #after({ extents }: TarEntry, limit: number): Promise<TarEntry | undefined> {
    const { hostOffset = 0, length = 0 } = extents.at(-1) ?? {};
    return hostOffset + length > limit ? undefined : await this.#layer.next();
  }

  async #unlessSkipped(path: string, entry: TarEntry): Promise<FoundFile | undefined> {
    const { skips } = this.#search;
    const file = { path, size: entry.size, content: this.#layer.content(entry) };
    if (skips === undefined) return file;
    const { head, stream } = await PeekedStream.peek(file.content, HEAD_LENGTH);
    return (await skips(path, head)) ? undefined : { ...file, content: stream };
  }

  #leadsTo(path: string, { kind, link }: TarEntry): Wanted | undefined {
    if (kind === "symbolic-link") return { kind: "file", path: linkTarget(path, link), from: 0 };
    return kind === "hard-link" ? { kind: "file", path: imagePath(link), from: this.#index } : undefined;
  }

  #addLink(path: string, next: Wanted): void {
    this.#countName(path);
    this.#countName(next.path);
    this.#links.set(path, next);
  }

  #countName(name: string): void {
    this.#namesLength += name.length + 1;
    if (this.#namesLength <= MAX_NAMES_LENGTH) return;
    const message = `the file names in the image's /${FOLDER} directory exceed the limit of ${MAX_NAMES_LENGTH} characters`;
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", message);
  }

  /**
   * Returns the common target of this layer's links that may lead to the disk, after following chains of links. Throws
   * if the links have different targets.
   */
  #onlyLink(): Wanted | undefined {
    if (this.#links.size === 0) return undefined;
    const ends = new Map([...this.#links.values()].map((next) => [next.path, next]));
    for (const path of this.#links.keys()) ends.delete(path);
    const [end, ...others] = ends.values();
    if (end === undefined) throw tooManyLinks();
    if (others.length > 0) throw ambiguous([...this.#links.keys()]);
    return end;
  }

  #found({ path, size, content }: FoundFile): FoundDisk {
    let isChecked = false;
    const read = async (into: Uint8Array): Promise<number> => {
      const count = await readSparse(content, into);
      if (count !== 0 || into.length === 0 || isChecked) return count;
      isChecked = true;
      await this.#checkRest(path);
      return 0;
    };
    return {
      path,
      size,
      rest: this.#layer.rest,
      stream: withRead({ readSparse: read, close: () => this.#layer.close() }),
      disksBelow: () => {
        this.#covered.replace(path);
        return disksBelow(this.#search, this.#index);
      },
    };
  }

  /** Reads the rest of the layer, which may contain links to the disk but no other disk. */
  async #checkRest(path: string): Promise<void> {
    const names = [path];
    for (let file = await this.untilFile(); file !== undefined; file = await this.untilFile()) {
      this.#countName(file.path);
      names.push(file.path);
    }
    await this.#layer.finish();
    for (const link of this.#links.keys()) if (!this.#endsAt(link, path)) names.push(link);
    if (names.length > 1) throw ambiguous(names);
  }

  #endsAt(link: string, path: string): boolean {
    let at: string | undefined = link;
    for (let links = 0; links <= MAX_LINKS && at !== undefined && at !== path; links++) at = this.#links.get(at)?.path;
    return at === path;
  }
}

function joined(path: string, rest: string): string {
  return imagePath(`${path}/${rest}`);
}

function missing(wanted: Wanted, named: string | undefined): FormatError {
  if (wanted.kind === "folder" || named === undefined) {
    return new FormatError("FORMAT_UNRECOGNISED", "Failed to find VM disk image file in the container image", {
      remedy: orUnderCdi(advise`${IN_FOLDER} ${NAME_PATH}`, IN_FOLDER),
    });
  }
  const message = `the container image has no file ${quoted(named)}`;
  if (named.includes("/")) return new FormatError("FORMAT_UNRECOGNISED", message);
  return new FormatError("FORMAT_UNRECOGNISED", `${message} in its /${FOLDER} directory`, { remedy: NAME_PATH });
}

function ambiguous(names: readonly string[]): FormatError {
  return severalFiles(`the container image has ${names.length} files in its /${FOLDER} directory`, names, NAME_IT);
}

function tooManyLinks(): FormatError {
  return new FormatError(
    "FORMAT_UNSUPPORTED",
    `too many levels of links (more than ${MAX_LINKS}) to the disk in the container image`,
    {
      remedy: "Check the image for a link loop.",
    },
  );
}
