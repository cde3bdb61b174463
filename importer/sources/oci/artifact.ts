/**
 * OCI artifacts: manifests whose blobs are plain files instead of filesystem layers, so that a blob is the disk.
 *
 * A manifest is an artifact if it has an artifactType, if its config is not an image config, or if none of its layers
 * is declared as a tar. The disk is the blob that the user selected, or else the only blob that may be a disk.
 * @see OCI image specification, "Guidelines for artifact usage"
 */
import { classifyMember, isBesideDisk } from "../../../formats/archives/classify-member.ts";
import { severalFiles } from "../../../formats/archives/several-files.ts";
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import type { DecodeOptions } from "../../../formats/codecs/codec.ts";
import { HEAD_LENGTH } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { advise, orUnderCdi } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { PeekedStream } from "../../io/peeked-stream.ts";
import type { ImageStore } from "./image-store.ts";
import type { Descriptor, ImageManifest } from "./manifest.ts";
import { isSelected, descriptorName, TITLE } from "./select-descriptor.ts";

const IMAGE_CONFIGS = ["application/vnd.oci.image.config.v1+json", "application/vnd.docker.container.image.v1+json"];

/** The media type of OCI's empty placeholder blob, which stands in where a manifest requires a descriptor. */
const EMPTY = "application/vnd.oci.empty.v1+json";

/** Media types of layers: `…image.layer.v1.tar+gzip`, `…image.rootfs.diff.tar.gzip`. */
const LAYER = /\btar\b/;

const IF_WHOLE = "Export such a disk with the program that pushed it. If each is a whole disk, select one";

/** The limit on names listed in an error's context. */
const MAX_NAMES = 20;

/** The limit on blobs that are opened to tell the disk from companion files such as notes. */
const MAX_EXAMINED_BLOBS = 16;

/**
 * Whether every blob has a title annotation. oras gives each file a title, even when it declares the file as an image
 * layer.
 */
export function hasOnlyTitledBlobs({ layers }: ImageManifest): boolean {
  return layers.every(({ annotations }) => annotations[TITLE] !== undefined);
}

/**
 * Selects the blob that is the disk. If there are several and no selector, their first bytes are inspected to rule out
 * other files, such as notes.
 * @throws the FormatErrors of `chooseBlob`; SourceError
 */
export async function findBlob(
  store: ImageStore,
  manifest: ImageManifest,
  selector: string | undefined,
  decoding: DecodeOptions,
): Promise<Descriptor> {
  const blobs = manifest.layers.filter(({ mediaType }) => mediaType !== EMPTY);
  if (selector === undefined && blobs.length > 1 && blobs.length <= MAX_EXAMINED_BLOBS) {
    const disks: Descriptor[] = [];
    for (const blob of blobs)
      if (!(await isBesideDisk(descriptorName(blob), await headOf(store, blob), decoding))) disks.push(blob);
    if (disks.length === 1) return chooseBlob({ ...manifest, layers: disks }, undefined);
  }
  const blob = chooseBlob(manifest, selector);
  if (selector === undefined || isSelected(blob, selector)) return blob;
  if ((await classifyMember(await headOf(store, blob), decoding)).kind === "wrapped") return blob;
  throw noSuchFile(selector, [descriptorName(blob)]);
}

async function headOf(store: ImageStore, descriptor: Descriptor): Promise<Uint8Array> {
  const { stream } = await store.blob(descriptor);
  try {
    return (await PeekedStream.peek(stream, HEAD_LENGTH)).head;
  } finally {
    await stream.close();
  }
}

function noSuchFile(selector: string, names: readonly string[]): FormatError {
  const message = `the artifact has no file ${quoted(selector)}; it contains ${listed(names)}`;
  return new FormatError("FORMAT_UNRECOGNISED", message, { context: { members: names.slice(0, MAX_NAMES) } });
}

export function isArtifact({ artifactType, config, layers }: ImageManifest): boolean {
  if (artifactType !== undefined && artifactType !== "") return true;
  if (config.mediaType !== "" && !IMAGE_CONFIGS.includes(config.mediaType)) return true;
  return layers.length > 0 && layers.every(({ mediaType }) => mediaType !== "" && !LAYER.test(mediaType));
}

/**
 * @param selector a digest, title or annotation value
 * @throws FormatError FORMAT_INVALID (no blob), FORMAT_UNRECOGNISED (no match), FORMAT_UNSUPPORTED (several matches)
 */
export function chooseBlob(manifest: ImageManifest, selector: string | undefined): Descriptor {
  const blobs = manifest.layers.filter(({ mediaType }) => mediaType !== EMPTY);
  const names = blobs.map(descriptorName);
  const fitting = selector === undefined ? blobs : blobs.filter((blob) => isSelected(blob, selector));
  const [first, ...others] = fitting;
  if (first !== undefined && others.length === 0) return first;
  if (blobs.length === 0) throw new FormatError("FORMAT_INVALID", "the artifact contains no files");
  // With a single blob, the selector may name a member of the archive that the blob contains.
  const [only] = blobs;
  if (only !== undefined && blobs.length === 1) return only;
  if (first === undefined) throw noSuchFile(selector ?? "", names);
  const how =
    selector === undefined
      ? advise`with ${OPTION.member}, which also accepts a digest or an annotation value`
      : "by its name or digest";
  const alike = countUnnamedAlike(fitting);
  const [doubt, select] =
    alike > 1
      ? [`, of which ${alike} are unnamed layers of one media type, and may be pieces of one disk`, IF_WHOLE]
      : ["", "Select one"];
  const remedy = orUnderCdi(advise`${select} ${how}.`, "Push an artifact with a single disk.");
  throw severalFiles(`the artifact contains ${fitting.length} files${doubt}`, fitting.map(descriptorName), remedy);
}

/** The most blobs without a title that share a media type. Tart stores a disk as such layers. */
function countUnnamedAlike(blobs: readonly Descriptor[]): number {
  const unnamed = blobs.filter(({ annotations }) => annotations[TITLE] === undefined);
  const groups = Map.groupBy(unnamed, ({ mediaType }) => mediaType);
  return groups.values().reduce((most, { length }) => Math.max(most, length), 0);
}
