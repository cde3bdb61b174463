/**
 * OCI artifacts: manifests whose blobs are plain files instead of filesystem layers, so that a blob is the disk.
 *
 * A manifest is an artifact if it has an artifactType, if its config is not an image config, or if none of its layers
 * is declared as a tar. The selected blob is used, else the only one.
 * @see OCI image specification, "Guidelines for artifact usage"
 */
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import { FormatError } from "../../../formats/errors.ts";
import type { Descriptor, ImageManifest } from "./manifest.ts";
import { isSelected, nameOf } from "./select-descriptor.ts";

const IMAGE_CONFIGS = ["application/vnd.oci.image.config.v1+json", "application/vnd.docker.container.image.v1+json"];

/** The placeholder for a required descriptor that has no content. */
const EMPTY = "application/vnd.oci.empty.v1+json";

/** Media types of layers: `…image.layer.v1.tar+gzip`, `…image.rootfs.diff.tar.gzip`. */
const LAYER = /\btar\b/;

/** The most names in an error's context. */
const MAX_NAMES = 20;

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
  const names = blobs.map(nameOf);
  const context = { members: names.slice(0, MAX_NAMES) };
  const fitting = selector === undefined ? blobs : blobs.filter((blob) => isSelected(blob, selector));
  const [first, ...others] = fitting;
  if (first !== undefined && others.length === 0) return first;
  if (blobs.length === 0) throw new FormatError("FORMAT_INVALID", "the artifact contains no files");
  // With a single blob, the selector may name a member of the archive that the blob contains.
  const [only] = blobs;
  if (only !== undefined && blobs.length === 1) return only;
  if (first === undefined) {
    const message = `the artifact has no file ${quoted(selector ?? "")}; it contains ${listed(names)}`;
    throw new FormatError("FORMAT_UNRECOGNISED", message, { context });
  }
  throw new FormatError("FORMAT_UNSUPPORTED", `the artifact contains ${fitting.length} files: ${listed(names)}`, {
    remedy: "Select one with --member NAME, which also accepts a digest or an annotation value.",
    context,
  });
}
