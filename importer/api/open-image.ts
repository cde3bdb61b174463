/**
 * Opens an image for the functions that only read it.
 */
import os from "node:os";
import { wantedWithin } from "../../formats/archives/member-names.ts";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import type { DecodeOptions } from "../../formats/codecs/codec.ts";
import { driveParser } from "../io/drive-parser.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { copyToTemporary, TemporaryFile } from "../targets/temporary-file.ts";
import type { ImageFile } from "../processor/state.ts";
import type { RunOptions } from "../processor/run-options.ts";
import { rawUnwrapping } from "../sources/raw-unwrapping.ts";
import { unwrapSource } from "../sources/unwrap-source.ts";
import type { Source } from "../sources/source.ts";
import { detectInFile } from "../unwrap/detect-image.ts";
import type { UnwrapOptions, Unwrapped } from "../unwrap/unwrap.ts";
import type { PendingSource, Call, Overrides } from "./call.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { isNote } from "../../formats/warning-codes.ts";
import { warnOfNeighbours } from "./neighbours.ts";
import { LayoutCheck } from "../processor/layout.ts";
import { unlessUnreadable } from "../unwrap/find-parent.ts";
import { uncertainEndWarnings } from "../processor/warnings.ts";

export interface OpenedImage extends ImageFile {
  readonly name: string;
  readonly virtualSize: number;
  /** The warnings that `convert` would give about the image. The call has those about its source. */
  readonly warnings: readonly Warning[];
}

/** What differs from the call's options. */
type Reading = Pick<UnwrapOptions, "unwrap"> & Pick<Overrides, "format"> & Pick<RunOptions, "unwrapsByName">;

/** @throws FormatError, SourceError */
export async function unwrapImage(
  { options, resources, follows, followDirs }: Call,
  source: Source,
  { unwrapsByName = true, ...decoding }: DecodeOptions & Reading,
  onDescriptor?: (xml: Uint8Array) => void,
): Promise<Unwrapped> {
  const reading = { format: options.format, member: options.member, unwrap: options.unwrap, ...decoding };
  const unwrapped = await unwrapSource(source, {
    ...reading,
    ...(unwrapsByName && rawUnwrapping(source, reading)),
    ...wantedWithin(source.selectedBy, options.member),
    configuration: options.configuration,
    archives: true,
    onDescriptor,
    follow: follows ? { resources, folders: followDirs } : undefined,
    resources,
    inOrder: false,
    asOneStream: false,
    wrapStream: (stream) => resources.use(stream),
  });
  resources.use(unwrapped.stream);
  return unwrapped;
}

/**
 * Opens an image with random access. A stream is first unwrapped into a temporary file.
 * @throws FormatError, SourceError
 */
export async function openImage(
  call: Call,
  pending: PendingSource,
  { unwrap = call.options.unwrap, ...overrides }: Overrides & Pick<UnwrapOptions, "unwrap"> = {},
): Promise<OpenedImage> {
  const source = await call.open(pending, overrides);
  const { format: given, join } = { ...call.options, ...overrides };
  await warnOfNeighbours(source, { join }, call);
  const unwrapped = await unwrapImage(call, source, { ...call.decoding, format: given, unwrap });
  const file = unwrapped.file === undefined ? await temporaryCopy(call, unwrapped.stream) : unwrapped.file;
  // Detect the format again on the complete file, because a fixed VHD is recognised only by its footer.
  const format =
    unwrapped.file === undefined && source.guestDisk === undefined && ["raw", "vpc"].includes(unwrapped.format.name)
      ? await detectInFile(file, unwrapped.head, { format: given, unwrap })
      : unwrapped.format;
  const image = await driveParser(format.open(file.size), file);
  const { virtualSize = file.size } = image;
  // Only a source that was read to its end can confirm that.
  const atEnd = unwrapped.file === undefined ? ((await source.confirm?.()) ?? []) : [];
  await unlessUnreadable(new LayoutCheck(source, unwrapped, call.decoding.decoders).run());
  const found = [
    ...unwrapped.warnings.all,
    ...image.warnings,
    ...atEnd,
    ...uncertainEndWarnings(source, unwrapped, image, virtualSize),
  ];
  return { name: source.name, image, file, virtualSize, warnings: found.filter((one) => !isNote(one)) };
}

async function temporaryCopy({ resources }: Call, stream: ByteStream): Promise<RandomAccess> {
  return await copyToTemporary(stream, resources.use(new TemporaryFile(os.tmpdir(), undefined, "TMPDIR")));
}
