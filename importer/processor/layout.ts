/**
 * Checks that a disk is as long as its own layout says. A raw disk is judged as it is unwrapped (unwrap/raw-warnings.ts),
 * but that of an image has to be decoded first.
 */
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { VOLUME_PROBE_LENGTH } from "../../formats/identify/known-volume.ts";
import { cutWarnings } from "../../formats/identify/whole-disk.ts";
import { readPartitionTable } from "../../formats/partitions/partition-table.ts";
import { readVolumes } from "../../formats/partitions/volumes.ts";
import { acceptedCodes } from "../../formats/warning-codes.ts";
import { DiskReader } from "../engine/disk-reader.ts";
import { SourceError } from "../errors.ts";
import { driveParser } from "../io/drive-parser.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { howToAccept } from "../options.ts";
import { isLiveDisk, mayEndEarly } from "../sources/source-facts.ts";
import type { Source } from "../sources/source.ts";
import type { Unwrapped } from "../unwrap/unwrap.ts";
import type { Context, ImageFile, Written } from "./state.ts";

const CUT = "RAW_SHORTER_THAN_LAYOUT";

type Reader = Pick<RandomAccess, "readAt">;

/** Before the first write, for a local image. A download would need further requests. @throws FormatError */
export async function localLayoutWarnings(
  source: Source,
  unwrapped: Unwrapped,
  decoders: DecoderChoice,
): Promise<Warning[]> {
  const file = localFile(source, unwrapped);
  // A checksum makes a stream of a raw file too.
  const isJudged = unwrapped.format.name === "raw" && unwrapped.file !== undefined;
  if (file === undefined || isJudged || isLiveDisk(source)) return [];
  return await imageWarnings({ image: await driveParser(unwrapped.format.open(file.size), file), file }, decoders);
}

/** Once the disk is written, for any other image. */
export async function writtenLayoutWarnings(
  { source, target, role }: Context,
  { input: { unwrapped }, output: { head }, virtualSize: size }: Written,
): Promise<Warning[]> {
  const isOverlay = role.overlay !== undefined;
  const isJudged = unwrapped.format.name === "raw" || (localFile(source, unwrapped) !== undefined && !isOverlay);
  if (isJudged || isLiveDisk(source)) return [];
  if (head === undefined) return await warningsOf({ readAt: (into, offset) => target.readAt(into, offset) }, size);
  // The head does not show whether the volume in a partition is whole.
  const isCertain = readPartitionTable(head) === undefined;
  const found = await cutWarnings({ head, size, volumes: () => [] });
  return isCertain ? found : found.map((one) => ({ severity: "disk-warning", ...one }));
}

/** A raw download without a length may just have broken off, so another attempt can help. @throws SourceError */
export function refuseCutDownload({ source, options }: Context, { wrappers, warnings }: Unwrapped): void {
  const cut = warnings.all.find(({ code, severity }) => code === CUT && severity === undefined);
  const mayRetry = mayEndEarly(source) && wrappers.length === 0 && options.checksum === undefined;
  if (cut === undefined || !mayRetry || acceptedCodes(options.accept).includes(CUT)) return;
  throw new SourceError("SOURCE_TRUNCATED", `the download has no length, and ${cut.message}`, {
    remedy: ["Try again. ", howToAccept(CUT)],
  });
}

function localFile(source: Source, { file, wrappers }: Unwrapped): RandomAccess | undefined {
  const whole = file ?? (wrappers.length === 0 ? source.file : undefined);
  return whole?.spec.remote === undefined ? whole : undefined;
}

async function imageWarnings({ image, file }: ImageFile, decoders: DecoderChoice): Promise<Warning[]> {
  const readAt = async (into: Uint8Array, start: number): Promise<number> => {
    // A reader takes each range once, and partitions may overlap.
    using reader = new DiskReader(image, file, decoders);
    into.fill(0);
    for await (const { offset, length, bytes } of reader.pieces(start, start + into.length))
      into.set(bytes?.subarray(0, length) ?? [], offset - start);
    return into.length;
  };
  return await warningsOf({ readAt }, image.virtualSize ?? 0);
}

async function warningsOf(whole: Reader, size: number): Promise<Warning[]> {
  const disk: Reader = {
    readAt: (into, offset) => (offset < size ? whole.readAt(into.subarray(0, size - offset), offset) : 0),
  };
  const head = new Uint8Array(Math.min(size, VOLUME_PROBE_LENGTH));
  await disk.readAt(head, 0);
  return await cutWarnings({ head, size, volumes: () => driveParser(readVolumes(head), disk) });
}
