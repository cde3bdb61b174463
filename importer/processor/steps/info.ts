/**
 * Info: reads the source's first bytes, removes the wrappers, opens the image, and decides how to read it.
 */
import { driveParser } from "../../io/drive-parser.ts";
import { SourceChecksum } from "../../io/checksum.ts";
import { spillInto } from "../../engine/stream/spill-file.ts";
import { StreamCopier } from "../../engine/stream/copy-stream.ts";
import { Slab } from "../../engine/jobs/slab.ts";
import { SourceError } from "../../errors.ts";
import { holdsDisk } from "../../extract/directory-target.ts";
import { wantedWithin } from "../../../formats/archives/member-names.ts";
import type { DiskImage } from "../../../formats/disk-format.ts";
import { LayoutCheck } from "../layout.ts";
import { canReadBack } from "../same-disk.ts";
import { openSecondReading } from "../second-reading.ts";
import { isBlank } from "../../sources/blank.ts";
import { rawUnwrapping } from "../../sources/raw-unwrapping.ts";
import type { Source } from "../../sources/source.ts";
import { spillOrRestart } from "../../sources/restart-causes.ts";
import { reopenOverlay } from "../overlays/overlay.ts";
import type { LateManifest } from "../../unwrap/manifest-check.ts";
import type { UnwrapOptions } from "../../unwrap/unwrap.ts";
import type { After, Context, ImageInput, Input } from "../state.ts";
import { unwrapSource } from "../../sources/unwrap-source.ts";
import { trace } from "../../system/trace.ts";
import { isBare, type BaseTarget } from "../../targets/target.ts";
import { FrozenCopy } from "../../resume/frozen-copy.ts";

/** A stream is buffered in slots of 1 MiB. More slots cost memory and were no faster. */
const SLOTS = 14;

export async function info(context: Context): Promise<After<"Info">> {
  const { options, role, meter, activities } = context;
  const unwrapping = unwrapOptions(context);
  const lateManifests: LateManifest[] = [];
  const onLateManifest = canReadBack(context) ? (late: LateManifest) => void lateManifests.push(late) : undefined;
  const frozenCopy = await openFrozenCopy(context);
  const opened = await openInput(context, { ...unwrapping, onLateManifest });
  const { unwrapped } = opened;
  const secondReading = await openSecondReading(context, unwrapped, unwrapping);
  const inputOf = async (image: DiskImage): Promise<ImageInput> => {
    checkCapacity(context.source, image);
    unwrapped.warnings.watch(() => image.warnings);
    const layout = new LayoutCheck(context.source, unwrapped, options.decoders, role.overlay !== undefined);
    await layout.run();
    options.warnings.check(options);
    return { ...opened, image, layout, secondReading, lateManifests, frozenCopy };
  };
  const { file, stream, format } = unwrapped;
  trace(
    `reading ${[...unwrapped.wrappers, format.name].join(" > ")} ${file === undefined ? "as a stream" : "with random access"}`,
  );
  const { overlay, reused } = role;
  const opening = overlay
    ? reopenOverlay(format, file?.size, overlay, context.source.name)
    : (context.source.openDelta?.(format, file?.size) ?? format.open(file?.size));
  if (file !== undefined) {
    const input = await inputOf(await driveParser(opening, file));
    return { outcome: isBlank(file) ? "blank" : "random-access", input, file };
  }
  const slab = new Slab(SLOTS, reused?.slab);
  if (reused !== undefined) reused.slab = slab.memory;
  const copier = activities.use(
    new StreamCopier(meter.timeImage(stream), slab, () =>
      spillOrRestart(context.source, () => spillInto(options.spillFolder, context.target.thread)),
    ),
  );
  return { outcome: "stream", input: await inputOf(await copier.drive(opening)), copier };
}

/** Undefined if the copy cannot be resumed. A checksum and verification need all of the source's bytes. */
async function openFrozenCopy({ source, target, options, role }: Context): Promise<FrozenCopy | undefined> {
  const needsAll = options.verify || options.checksum !== undefined || role.sums !== undefined;
  if (source.frozen === undefined || target.checkpoints === undefined || !isBare(target) || needsAll) return undefined;
  return await FrozenCopy.open(source.frozen, target, target.checkpoints);
}

/**
 * Checks the image's virtual size against the disk capacity that the source announced. A raw stream's size is not known
 * yet, so for it the source itself checks the number of bytes that arrive.
 */
function checkCapacity({ name, capacity }: Source, { virtualSize }: DiskImage): void {
  if (capacity === undefined || virtualSize === undefined || virtualSize === capacity) return;
  throw new SourceError(
    "SOURCE_CHANGED",
    `${name} has a capacity of ${capacity} bytes, but a disk of ${virtualSize} arrived`,
  );
}

export function unwrapOptions({ options, source, target, activities }: Context<BaseTarget>): UnwrapOptions {
  const isTree = !holdsDisk(target);
  return {
    decoders: options.decoders,
    memoryLimit: options.memoryLimit,
    dictionaryRoom: options.dictionaryRoom,
    parallelMemory: options.parallelMemory,
    fairShare: options.fairShare,
    threads: options.threads,
    format: isTree ? undefined : options.format,
    ...wantedWithin(source.selectedBy, options.member),
    configuration: options.configuration,
    archives: options.archives && !isTree,
    unwrap: options.unwrap,
    isTree,
    resources: activities,
    ...(options.unwrapsByName === true && rawUnwrapping(source, options)),
  };
}

export async function openInput(context: Context<BaseTarget>, unwrapping = unwrapOptions(context)): Promise<Input> {
  const { options, role, source, target, meter, activities, inputs } = context;
  let descriptor: Uint8Array | undefined;
  const checksum = options.checksum && new SourceChecksum(options.checksum);
  const unwrapped = await unwrapSource(source, {
    ...unwrapping,
    // A checksum covers the stored bytes, so they must be read in order.
    inOrder: options.checksum !== undefined || unwrapping.isTree === true,
    readsData: true,
    asOneStream: role.ranges === "unusable",
    needsRanges: role.ranges === "needed",
    checkpoints: target.checkpoints,
    copy: options.saved?.copy,
    checksum: options.checksum,
    openSpill:
      options.spillFolder === undefined ? undefined : () => spillInto(options.spillFolder, context.target.thread),
    follow:
      options.follow === true ? { resources: inputs, target: target.name, folders: options.followDirs } : undefined,
    onDescriptor: (xml) => (descriptor = xml),
    wrapStream(stream, length) {
      const counted = meter.countSource(activities.use(stream), length);
      return checksum?.wrapStored(counted) ?? counted;
    },
    wrapContent: checksum?.wrapContent,
  });
  inputs.use(unwrapped.stream);
  context.warnings.scope().watch(() => unwrapped.warnings.all);
  if (unwrapped.head.length === 0 && !isBlank(source.file) && source.openDelta === undefined) {
    throw new SourceError("SOURCE_TRUNCATED", `${source.name} is empty`, {
      remedy: "Check the download or command that produced it.",
    });
  }
  return { unwrapped, checksummed: checksum?.stream, descriptor: () => descriptor };
}
