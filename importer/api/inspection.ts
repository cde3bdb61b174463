/**
 * Reads an image's headers into an `Inspection`, for `inspect` and for the check before an upload.
 */
import { withoutSecrets } from "../contract/without-secrets.ts";
import { SERIAL } from "../../formats/codecs/budget.ts";
import { leftOutWarnings, listedMachines } from "../../formats/archives/ovf-machine.ts";
import { wordWarnings } from "../../formats/remedy.ts";
import type { DiskImage } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import type { Firmware } from "../../formats/partitions/firmware.ts";
import { errorText } from "../contract/outcome.ts";
import { readImageFirmware } from "../engine/disk-head.ts";
import { StreamCopier } from "../engine/stream/copy-stream.ts";
import { Slab } from "../engine/jobs/slab.ts";
import { spillInto } from "../engine/stream/spill-file.ts";
import { Interrupted, SourceError } from "../errors.ts";
import { driveParser } from "../io/drive-parser.ts";
import { LayoutCheck } from "../processor/layout.ts";
import type { RunOptions } from "../processor/run-options.ts";
import { unlessUnreadable } from "../unwrap/find-parent.ts";
import { sourceVersionOf } from "../sources/source-version.ts";
import type { DiskList, Source } from "../sources/source.ts";
import { orInterrupted } from "../system/or-interrupted.ts";
import { Resources } from "../system/resources.ts";
import { unrecognisedNotes } from "../unwrap/detect-image.ts";
import type { Unwrapped } from "../unwrap/unwrap.ts";
import { adoptSource, Call } from "./call.ts";
import { IMAGE_RULES } from "./check-options.ts";
import { bareDescriptor, listsOf } from "./disk-list.ts";
import { checkNeighbours } from "./neighbours.ts";
import { headOf } from "./qemu-info.ts";
import { unwrapImage } from "./open-image.ts";
import type { ImageOptions, ImageSource, Inspection } from "./types.ts";
import type { Warnings } from "../warnings.ts";
import { isNote } from "../../formats/warning-codes.ts";

/** Length of the first request: the headers and first tables of most formats. */
const START_LENGTH = 256 * 1024;

/** How long to try reading the firmware type. It is only a hint, and not worth waiting out a server's rate limit. */
const FIRMWARE_WAIT_MS = 5000;

// Enough 1 MiB slots to buffer a stream's headers, even for a VHDX with a megabyte of log before its metadata.
const SLOTS = 12;

/** Gives further keys of an inspection. `image` is undefined if it was refused. */
export type Details = (source: Source, unwrapped: Unwrapped, image: DiskImage | undefined) => Promise<object>;

interface Hooks extends Pick<RunOptions, "unwrapsByName"> {
  /** Called with the error that the result's `refused` will describe; it may throw instead. */
  readonly onRefusal?: (error: FormatError) => void;
  readonly details?: Details;
}

export function refusalOf(error: FormatError, { audience }: Warnings): Inspection["refused"] {
  return { code: error.code, message: withoutSecrets(errorText(error, audience)) };
}

export async function inspectWith(
  source: ImageSource,
  options: ImageOptions,
  warnings: Warnings,
  hooks: Hooks,
): Promise<Inspection> {
  await using resources = new Resources();
  const pending = adoptSource(source, resources);
  const call = new Call(options, IMAGE_RULES, resources, warnings);
  const machine = await call.listDisks(pending);
  if (machine !== undefined) return describeMachine(machine, warnings);
  // Take no lock ("share"), because headers can be read even while a VM is running on the image.
  const opened = await call.open(
    pending,
    { firstLength: START_LENGTH, allDisks: call.follows && options.member === undefined },
    "share",
  );
  let descriptor = await bareDescriptor(opened);
  let count = 0;
  // If an archive has several descriptors, none is used, because no single one describes the whole archive.
  const onDescriptor = (xml: Uint8Array): void => {
    count++;
    descriptor = count === 1 ? xml : undefined;
  };
  const inspection = await orInterrupted(inspectSource(call, opened, onDescriptor, hooks), call.signal);
  const machines = listedMachines(descriptor, options.configuration);
  warnings.scope().add(...leftOutWarnings(machines, [...machines.disks, ...machines.cdroms]));
  return { ...inspection, warnings: warnings.shown().warnings, ...listsOf(descriptor, options.configuration) };
}

async function inspectSource(
  call: Call,
  source: Source,
  onDescriptor: (xml: Uint8Array) => void,
  { onRefusal, details, ...reading }: Hooks,
): Promise<Inspection> {
  let unwrapped: Unwrapped | undefined;
  try {
    await checkNeighbours(source, call.options, call);
    unwrapped = await unwrapImage(call, source, { ...call.decoding, ...SERIAL, ...reading }, onDescriptor);
    const headers = await readHeaders(unwrapped, call, source);
    // Only the headers decide whether an image is readable, and a running VM may be changing the rest.
    await unlessUnreadable(new LayoutCheck(source, unwrapped, call.decoding.decoders).run());
    const more = await details?.(source, unwrapped, headers.image);
    return { ...describe(source, unwrapped, headers, null, call.warnings), ...more };
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
    onRefusal?.(error);
    const refused = refusalOf(error, call.warnings);
    const virtualSize = unwrapped === undefined ? null : await linkedSize(unwrapped);
    const more = unwrapped && (await details?.(source, unwrapped, undefined));
    return { ...describe(source, unwrapped, {}, refused, call.warnings), virtualSize, ...more };
  }
}

/** Reads the virtual size of an image that was refused because it needs other files, such as an overlay. */
async function linkedSize(unwrapped: Unwrapped): Promise<number | null> {
  const { format, file } = unwrapped;
  try {
    const links = format.links && (await driveParser(format.links(file?.size ?? Infinity), file ?? headOf(unwrapped)));
    if (links?.kind === "extents") return links.extents.reduce((sum, { size }) => sum + size, 0);
    return links?.image.virtualSize ?? null;
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
}

interface Headers {
  readonly image: DiskImage;
  readonly firmware: Firmware;
}

async function readHeaders({ file, stream, format }: Unwrapped, { decoding }: Call, source: Source): Promise<Headers> {
  const from = file === undefined ? new StreamCopier(stream, new Slab(SLOTS), async () => spillInto(undefined)) : file;
  const opening = format.open(file?.size);
  const image = await (from instanceof StreamCopier ? from.drive(opening) : driveParser(opening, from));
  try {
    let hint = readImageFirmware(image, from, decoding.decoders);
    if (source.download !== undefined) hint = orInterrupted(hint, AbortSignal.timeout(FIRMWARE_WAIT_MS));
    return { image, firmware: await hint };
  } catch (error) {
    // Failing to read the firmware is not an error: only the headers decide whether an image is refused.
    if (error instanceof FormatError || error instanceof SourceError || error instanceof Interrupted)
      return { image, firmware: "unknown" };
    throw error;
  }
}

function describeMachine({ name, format, disks, warnings }: DiskList, ofCall: Warnings): Inspection {
  return {
    source: name,
    wrappers: [],
    format,
    virtualSize: disks.length === 1 ? (disks[0]?.virtualSize ?? null) : null,
    storedSize: null,
    firmware: "unknown",
    features: [],
    disks,
    warnings: [...ofCall.shown().warnings, ...wordWarnings(warnings, ofCall.audience)],
    notes: [],
    refused: null,
  };
}

function describe(
  source: Source,
  unwrapped: Unwrapped | undefined,
  { image, firmware = "unknown" }: Partial<Headers>,
  refused: Inspection["refused"],
  warnings: Warnings,
): Inspection {
  const ofImage = [...(unwrapped?.warnings.all ?? []), ...(image?.warnings ?? [])].filter((one) => !isNote(one));
  warnings.scope().add(...ofImage, ...(unwrapped && image ? unrecognisedNotes(unwrapped, image) : []));
  return {
    source: source.name,
    ...sourceVersionOf(source),
    wrappers: unwrapped?.wrappers ?? [],
    format: unwrapped?.format.name ?? null,
    virtualSize: image?.virtualSize ?? (source.guestDisk === "plain" ? source.size : undefined) ?? null,
    storedSize: source.size ?? null,
    firmware,
    features: image?.features ?? [],
    ...(unwrapped?.chain && { chain: unwrapped.chain }),
    ...warnings.shown(),
    refused,
  };
}
