/**
 * Checks that a disk is as long as its own layout says, as early as its source allows.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import { TAIL_LENGTH } from "../../formats/disk-format.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { VOLUME_PROBE_LENGTH } from "../../formats/identify/known-volume.ts";
import { hasShortFooter, layoutWarnings, type Evidence } from "../../formats/identify/whole-disk.ts";
import { readContents } from "../../formats/partitions/volumes.ts";
import { DiskReader } from "../io/disk-reader.ts";
import { driveParser } from "../io/drive-parser.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { LineFeeds, StreamSurvey } from "../io/stream-survey.ts";
import { isLiveDisk } from "../sources/source-facts.ts";
import type { Source } from "../sources/source.ts";
import type { Unwrapped } from "../unwrap/unwrap.ts";

type Reader = Pick<RandomAccess, "readAt">;

/** Judges one disk once, and adds the verdict to the warnings of its image. */
export class LayoutCheck {
  readonly #unwrapped: Unwrapped;
  readonly #decoders: DecoderChoice;
  readonly #file: RandomAccess | undefined;
  #isDue: boolean;

  /** @param isOverlay the image has only a part of its disk */
  constructor(source: Source, unwrapped: Unwrapped, decoders: DecoderChoice, isOverlay = false) {
    // A checksum makes a stream of a local file too.
    const file = unwrapped.file ?? (unwrapped.wrappers.length === 0 ? source.file : undefined);
    // Decoding a download would need further requests.
    const isCheap = file?.spec.remote === undefined || (unwrapped.format.name === "raw" && file === unwrapped.file);
    this.#file = isCheap && !isOverlay ? file : undefined;
    this.#unwrapped = unwrapped;
    this.#decoders = decoders;
    this.#isDue = !isLiveDisk(source);
  }

  /**
   * Does nothing while there is no evidence.
   * @param written gives that of the finished disk
   * @throws FormatError, SourceError
   */
  async run(written?: () => Promise<Evidence>): Promise<void> {
    if (!this.#isDue) return;
    const evidence = (await this.#ofFile()) ?? this.#unwrapped.survey?.evidence ?? (await written?.());
    if (evidence === undefined) return;
    this.#isDue = false;
    this.#unwrapped.warnings.add(...(await layoutWarnings(evidence)));
  }

  async #ofFile(): Promise<Evidence | undefined> {
    const [file, { format, start }] = [this.#file, this.#unwrapped];
    if (file === undefined) return undefined;
    if (format.name === "raw") return await rawEvidence(file, start);
    const image = await driveParser(format.open(file.size), file);
    const readAt = async (into: Uint8Array, from: number): Promise<number> => {
      // A reader takes each range once, and partitions may overlap.
      using reader = new DiskReader(image, file, this.#decoders);
      into.fill(0);
      for await (const { offset, length, bytes } of reader.pieces(from, from + into.length))
        into.set(bytes?.subarray(0, length) ?? [], offset - from);
      return into.length;
    };
    return await evidenceIn({ readAt }, image.virtualSize ?? 0);
  }
}

/** @param head the disk's start, if the target cannot be read back */
export async function writtenEvidence(target: Reader, size: number, head: Uint8Array | undefined): Promise<Evidence> {
  if (head === undefined) return await evidenceIn(target, size);
  return new StreamSurvey(head, size).evidence ?? { head, size, contents: () => undefined };
}

async function evidenceIn(whole: Reader, size: number, known?: Uint8Array): Promise<Evidence> {
  const disk: Reader = {
    readAt: (into, offset) => (offset < size ? whole.readAt(into.subarray(0, size - offset), offset) : 0),
  };
  const head = known ?? new Uint8Array(Math.min(size, VOLUME_PROBE_LENGTH));
  if (known === undefined) await disk.readAt(head, 0);
  return { head, size, contents: () => driveParser(readContents(head), disk) };
}

async function rawEvidence(file: RandomAccess, head: Uint8Array | undefined): Promise<Evidence> {
  // A fixed VHD counts as raw while it is read as a stream.
  const tail = new Uint8Array(file.size % TAIL_LENGTH === 0 ? 0 : Math.min(TAIL_LENGTH, file.size));
  if (tail.length > 0) await file.readAt(tail, file.size - tail.length);
  const evidence = await evidenceIn(file, file.size + Number(hasShortFooter(tail)), head);
  return { ...evidence, hasOnlyCrLf: () => hasOnlyCrLf(file) };
}

async function hasOnlyCrLf(file: RandomAccess): Promise<boolean> {
  const [lineFeeds, buffer] = [new LineFeeds(), new Uint8Array(MIB)];
  for (let offset = 0; offset < file.size && lineFeeds.seen !== "alone"; offset += MIB) {
    lineFeeds.add(buffer.subarray(0, await file.readAt(buffer, offset)));
    // A local read does not yield, and a signal must still end a long search.
    await nextTurn();
  }
  return lineFeeds.seen === "after CR";
}
