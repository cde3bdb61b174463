/**
 * Removes a source's compression and archive layers, in any nesting, until a disk remains. Layers are detected by
 * content. A name never adds one, but a disk that is called raw must have a name that shows them.
 *
 * Random access is preserved through tars, whose members are ranges of the file. From the first compression layer on,
 * the data is a stream.
 *
 * With random access, the member is chosen from the archive's index first (select-member.ts). A zip or 7z is then still
 * read from start to end, which verifies that index.
 */
import type { ChosenMember } from "../../formats/archives/choose-member.ts";
import type { CompressedArchive } from "../../formats/archives/compressed-archive.ts";
import { wantedWithin } from "../../formats/archives/member-names.ts";
import { quoted } from "../../formats/archives/shown-names.ts";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import type { DecodeOptions } from "../../formats/codecs/codec.ts";
import { HEAD_LENGTH, type DiskFormat, type Warning } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import { VOLUME_PROBE_LENGTH } from "../../formats/identify/known-volume.ts";
import { advise } from "../../formats/remedy.ts";
import { CODEC_SUFFIX, detectWrapper, isNamedAsWrapped, type Wrapper } from "../../formats/wrappers.ts";
import { SourceError } from "../errors.ts";
import { FileStream } from "../io/file-stream.ts";
import { PeekedStream } from "../io/peeked-stream.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { Spill } from "../io/spill.ts";
import type { StreamSurvey } from "../io/stream-survey.ts";
import { OPTION } from "../options.ts";
import type { Resources } from "../system/resources.ts";
import { openMember } from "./archive-file.ts";
import { openMemberStream, streamWalker } from "./archive-stream.ts";
import { detectInFile, detectInStream, isUnrecognised, readHead, type DetectOptions } from "./detect-image.ts";
import type { OnLateManifest } from "./manifest-check.ts";
import type { WalkOptions } from "./member-walker.ts";
import { selectMember, type SelectOptions, type Selection } from "./select-member.ts";
import { selectedStream } from "./selected-stream.ts";
import { spilledFile } from "./spilled-file.ts";
import { Warnings } from "../warnings.ts";

/** Wrappers around a disk nest at most this deep. */
export const MAX_WRAPPERS = 8;

export interface UnwrapOptions extends DecodeOptions, DetectOptions, WalkOptions {
  /** If false, a tar is treated as a raw disk, as in CDI's importer. */
  readonly archives: boolean;
  /** The bytes are the guest's raw disk, so nothing is unwrapped or detected. */
  readonly verbatim?: boolean;
  /**
   * Once one layer of compression is removed, the bytes are the guest's raw disk: nothing more is unwrapped or
   * detected.
   */
  readonly verbatimOnceDecoded?: boolean;
  /** The name of a file that is called raw. A wrapper that it does not show may be the guest's data, and is refused. */
  readonly rawName?: string | undefined;
  /** Lets the caller hash the content of a stream's outermost wrapper, or the stream itself if it has none. */
  readonly wrapContent?: ((stream: ByteStream) => ByteStream) | undefined;
  /** Set when unpacking a tree of files: only compression is removed, and the tar reader validates the rest. */
  readonly isTree?: boolean;
  readonly onLateManifest?: OnLateManifest | undefined;
  /** Closing these resources cancels the search for an archive's disk. */
  readonly resources?: Resources;
  /** Opens a spill file for an archive that cannot be read without its index. `resources` closes the file. */
  readonly openSpill?: (() => Spill) | undefined;
}

/**
 * Gives random access to a streamed source, to read an archive's index. Returns undefined if that is not possible.
 * `need` says what it may cost:
 * - `free`: no request, so only a local file has it
 * - `optional`: range requests beside the download, if the file has a validator
 * - `preferred`: the same without a validator; after a transient failure it becomes `required`
 * - `required`: the running download may be closed to make way for range requests
 */
export type OpenIndex = (need: "required" | "preferred" | "optional" | "free") => Promise<RandomAccess | undefined>;

/** One image of a backing or snapshot chain. */
export interface ChainLayer {
  readonly file: string;
  readonly format: string;
  readonly virtualSize: number;
}

/** An unwrapped disk image: either a file or a stream. */
export type Unwrapped = Detected & { readonly chain?: readonly ChainLayer[] } & (
    | { readonly file: RandomAccess; readonly stream: undefined }
    | { readonly file: undefined; readonly stream: ByteStream }
  );

/**
 * What unwrapping has found out about the source. More may be added until a stream ends, since an archive's manifest
 * may come last.
 */
interface Facts {
  /** The names of the wrappers, outermost first, such as `gzip`, `tar`. */
  readonly wrappers: string[];
  /** The least size of the content, if the innermost wrapper states one. */
  statedSize?: number | undefined;
  /** The size of the archives that were copied to a spill file. */
  spilledBytes?: number;
  readonly warnings: Warnings;
  /** Disk sizes that OVF descriptors state. */
  readonly capacities: number[];
}

interface Detected extends Facts {
  readonly format: DiskFormat;
  /** The first bytes of the image itself. */
  readonly head: Uint8Array;
  /** More of them, which show every known volume. */
  readonly start?: Uint8Array;
  /** What a raw stream shows of its layout as it passes. */
  readonly survey?: StreamSurvey | undefined;
  /** Whether the image is raw only because nothing else matched. */
  readonly isUnrecognised?: boolean;
}

/**
 * @param counted wraps the file's bytes if they have to be read as a stream
 * @throws FormatError, SourceError
 */
export async function unwrapFile(
  outer: RandomAccess,
  given: UnwrapOptions,
  counted: (stream: ByteStream, length: number) => ByteStream = (stream) => stream,
): Promise<Unwrapped> {
  const found = noFacts();
  let file = outer;
  let options = given;
  for (;;) {
    const start = await readHead(file, VOLUME_PROBE_LENGTH);
    const head = start.subarray(0, HEAD_LENGTH);
    const wrapper = wrapperOf(head, options);
    if (wrapper === undefined) {
      const format = await detectInFile(file, start, innermost(options, found), found.warnings);
      return { ...found, format, head, start, isUnrecognised: isUnrecognised(format, start), file, stream: undefined };
    }
    requireNamed(wrapper, options, found);
    const member =
      wrapper.name === "tar" ? await openMember(wrapper, file, options.member, selecting(options)) : undefined;
    if (member === undefined)
      return await unwrapStream(counted(new FileStream(file), file.size), options, () => Promise.resolve(file), found);
    addWrapper(found, wrapper);
    addMember(found, member);
    found.statedSize = member.file.size;
    options = within(member.name, options);
    if (member.split !== undefined) return { ...found, ...member.split, file: member.file, stream: undefined };
    if (member.checkedStream !== undefined)
      return await unwrapStream(counted(member.checkedStream, member.file.size), options, undefined, found);
    file = member.file;
  }
}

/**
 * @param randomAccess the same bytes as `outer`, for an archive whose index is at the end
 * @throws FormatError, SourceError
 */
export async function unwrapStream(
  outer: ByteStream,
  given: UnwrapOptions,
  randomAccess?: OpenIndex,
  found: Facts = noFacts(),
): Promise<Unwrapped> {
  let options = given;
  const decoding = { ...options, onNote: (note: Warning) => found.warnings.add(note) };
  const { wrapContent = (stream: ByteStream) => stream } = options;
  let bytes = outer;
  try {
    for (;;) {
      if (found.wrappers.length === 1) bytes = wrapContent(bytes);
      const { head: start, stream } = await PeekedStream.peek(bytes, VOLUME_PROBE_LENGTH);
      const head = start.subarray(0, HEAD_LENGTH);
      const wrapper = wrapperOf(head, options);
      if (wrapper === undefined) {
        const content = found.wrappers.length === 0 ? wrapContent(stream) : stream;
        const detected = await detectInStream(content, start, innermost(options, found), found.warnings);
        return {
          ...found,
          ...detected,
          head,
          start,
          isUnrecognised: isUnrecognised(detected.format, start),
          file: undefined,
        };
      }
      requireNamed(wrapper, options, found);
      const openIndex = bytes === outer ? randomAccess : undefined;
      const { openSpill, resources } = options;
      const maySpill = openSpill !== undefined && "needsIndex" in wrapper && wrapper.needsIndex(head);
      if (maySpill && (await openIndex?.("preferred")) === undefined) {
        const file = await spilledFile(stream, openSpill(), "the spill file");
        resources?.use(file);
        await stream.close();
        found.spilledBytes = (found.spilledBytes ?? 0) + file.size;
        return await unwrapStream(new FileStream(file), options, () => Promise.resolve(file), found);
      }
      addWrapper(found, wrapper);
      found.statedSize =
        "statedSize" in wrapper ? await wrapper.statedSize?.(head, await openIndex?.("free")) : undefined;
      if ("decode" in wrapper) {
        bytes = wrapper.decode(stream, decoding);
        options = { ...options, rawName: options.rawName?.replace(CODEC_SUFFIX, "") };
        if (options.verbatimOnceDecoded === true) options = { ...options, verbatim: true };
        continue;
      }
      const reading = { ...(openIndex && { randomAccess: () => openIndex("required") }), decoding };
      const selection = wrapper.name === "tar" ? undefined : await selectFromIndex(wrapper, openIndex, options);
      if (selection === undefined) {
        bytes = await openMemberStream(wrapper, stream, options.member, {
          ...reading,
          isRaw: options.format === "raw",
          usedMember: options.usedMember,
          configuration: options.configuration,
          onDescriptor: options.onDescriptor,
          onLateManifest: options.onLateManifest,
          onTaken({ name, size }) {
            options = within(name, options);
            found.statedSize = size ?? found.statedSize;
          },
          onChosen: (chosen) => addMember(found, chosen),
        });
        continue;
      }
      addMember(found, selection.chosen);
      found.statedSize = selection.chosen.size;
      bytes = selectedStream(wrapper.name, stream, streamWalker(wrapper, stream, options.member, reading), selection);
      options = within(selection.chosen.name, options);
      if (selection.split !== undefined) return { ...found, ...selection.split, file: undefined, stream: bytes };
    }
  } catch (error) {
    // Close the stream on failure, because decoders hold native memory and threads.
    await bytes.close();
    throw error;
  }
}

/**
 * Chooses the member from the archive's index, which is read by random access. If that is unavailable or a range
 * request fails, this returns undefined, and the member is chosen while streaming.
 */
async function selectFromIndex(
  archive: CompressedArchive,
  openIndex: OpenIndex | undefined,
  options: UnwrapOptions,
): Promise<Selection | undefined> {
  try {
    const file = await openIndex?.("optional");
    if (file === undefined) return undefined;
    return await selectMember((context) => archive.index(file, context), {
      ...selecting(options),
      member: options.member,
    });
  } catch (error) {
    if (error instanceof SourceError) return undefined;
    throw error;
  }
}

function within(member: string, options: UnwrapOptions): UnwrapOptions {
  const rawName = options.rawName === undefined ? undefined : member;
  return { ...options, rawName, ...wantedWithin(member, options.member) };
}

/** @throws FormatError FORMAT_UNSUPPORTED */
function requireNamed(wrapper: Wrapper, { rawName, name = "the source" }: UnwrapOptions, { wrappers }: Facts): void {
  if (rawName === undefined || isNamedAsWrapped(rawName)) return;
  const [subject, first] = wrappers.length === 0 ? [name, ""] : [`the content of ${name}`, "unpack that yourself and "];
  throw new FormatError(
    "FORMAT_UNSUPPORTED",
    `${subject} begins like a ${wrapper.name} file, but is not named like one`,
    {
      remedy: advise`If it is the raw disk itself, ${first}use ${OPTION.noUnwrap}. If it holds the disk, omit ${OPTION.format}.`,
    },
  );
}

function selecting(options: UnwrapOptions): Omit<SelectOptions, "member"> {
  const { format, resources, usedMember, configuration, onDescriptor } = options;
  return {
    decoding: options,
    joinsExtents: (format ?? "vmdk") === "vmdk",
    resources,
    usedMember,
    configuration,
    onDescriptor,
  };
}

/** The outermost wrapper that is to be removed. */
export function wrapperOf(head: Uint8Array, options: UnwrapOptions): Wrapper | undefined {
  const wrapper = options.verbatim === true || options.unwrap === false ? undefined : detectWrapper(head);
  if (options.isTree === true && wrapper !== undefined && !("decode" in wrapper)) return undefined;
  return wrapper?.name === "tar" && !options.archives ? undefined : wrapper;
}

function noFacts(): Facts {
  return { wrappers: [], warnings: new Warnings(), capacities: [] };
}

/**
 * Returns the options for detecting the disk format once all wrappers are removed.
 * @throws FormatError FORMAT_UNRECOGNISED if the archive lacks the requested `member`, and `outerMember`, which was
 *   opened to look for it there, is not a nested archive
 */
function innermost(
  { member, outerMember, format, verbatim, isTree, unwrap, size, isUnjudged, name = "the source" }: UnwrapOptions,
  { wrappers }: Facts,
): DetectOptions {
  if (member !== undefined && outerMember !== undefined)
    throw new FormatError(
      "FORMAT_UNRECOGNISED",
      `the archive has no file ${quoted(member)}, and ${quoted(outerMember)} is not an archive`,
    );
  return {
    format: verbatim === true || isTree === true ? "raw" : format,
    name: wrappers.length === 0 ? name : `the content of ${name}`,
    unwrap,
    isCalledRaw: format === "raw" && verbatim !== true,
    size: wrappers.length === 0 ? size : undefined,
    isUnjudged: isUnjudged === true || isTree === true,
  };
}

function addWrapper(found: Facts, wrapper: Wrapper): void {
  const { wrappers } = found;
  if (wrappers.length === MAX_WRAPPERS) {
    throw new FormatError(
      "FORMAT_OUT_OF_BOUNDS",
      `the image has more than ${MAX_WRAPPERS} nested layers of compression or archives`,
      {
        context: { wrappers: [...wrappers] },
      },
    );
  }
  wrappers.push(wrapper.name);
}

function addMember(found: Facts, { warnings, capacity }: Pick<ChosenMember, "warnings" | "capacity">): void {
  found.warnings.add(...warnings);
  if (capacity !== undefined) found.capacities.push(capacity);
}
