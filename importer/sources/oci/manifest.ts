/**
 * Parses OCI image manifests and indexes, and Docker's schema 2 manifests and lists.
 *
 * The kind is detected by content, because servers get media types wrong. A document that could be both kinds is
 * rejected, since two readers could see different images in it. The obsolete schema 1 gets its own error.
 * @see OCI image specification, "Image manifest", "Image index"; Docker "Image manifest version 2, schema 2"
 */
import { hash } from "node:crypto";
import { quoted } from "../../../formats/archives/shown-names.ts";
import { FormatError } from "../../../formats/errors.ts";
import { parseContentDigest, type ContentDigest } from "./content-digest.ts";
import { arrayAt, asObject, objectAt, parseObject, textAt, textsOf, type JsonObject } from "./json-object.ts";

export interface Platform {
  readonly architecture: string;
  readonly os: string;
  readonly variant: string;
}

/** A manifest's reference to one piece of content. */
export interface Descriptor {
  /** Untrusted, so no decision rests on the media type alone. */
  readonly mediaType: string;
  readonly digest: ContentDigest;
  /** The size in bytes as stored, before any decompression. */
  readonly size: number;
  readonly annotations: Readonly<Record<string, string>>;
  /** Present only in an index. */
  readonly platform: Platform | undefined;
}

export interface ImageIndex {
  readonly kind: "index";
  /** Absent for a selection from an archive's index. */
  readonly digest?: string;
  readonly manifests: readonly Descriptor[];
}

export interface ImageManifest {
  readonly kind: "image";
  readonly digest: string;
  readonly config: Descriptor;
  /** The base layer comes first. */
  readonly layers: readonly Descriptor[];
  readonly artifactType: string | undefined;
}

/** The size limit for a manifest, which is the same as registries apply. */
export const MAX_MANIFEST_LENGTH = 4 * 1024 * 1024;

/** A generous limit: overlayfs supports only 500 layers. */
const MAX_LAYERS = 1024;

/**
 * The limit on the entries of an index. It is generous, because an index also lists attestations and, in some
 * registries, artifacts.
 */
const MAX_MANIFESTS = 4096;

/** The Accept header of a manifest request. */
export const MANIFEST_TYPES = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.docker.distribution.manifest.v2+json",
];

/**
 * @param bytes at most MAX_MANIFEST_LENGTH
 * @throws FormatError FORMAT_INVALID, FORMAT_UNSUPPORTED (schema 1), FORMAT_OUT_OF_BOUNDS
 */
export function parseManifest(bytes: Uint8Array): Required<ImageIndex> | ImageManifest {
  const document = parseObject(bytes, "the image's manifest");
  if (document["schemaVersion"] === 1 || "fsLayers" in document) throw schemaOne();
  const digest = `sha256:${hash("sha256", bytes)}`;
  const manifests = arrayAt(document, "manifests");
  const layers = arrayAt(document, "layers");
  if (manifests !== undefined && (layers !== undefined || "config" in document)) {
    throw invalid("is both an index and an image");
  }
  if (manifests !== undefined) {
    if (manifests.length > MAX_MANIFESTS) throw tooMany("manifests", manifests.length, MAX_MANIFESTS);
    return { kind: "index", digest, manifests: manifests.map((value) => readDescriptor(value, "a manifest")) };
  }
  if (layers === undefined) throw invalid("has neither layers nor manifests");
  if (layers.length > MAX_LAYERS) throw tooMany("layers", layers.length, MAX_LAYERS);
  return {
    kind: "image",
    digest,
    config: readDescriptor(document["config"], "the config"),
    layers: layers.map((value) => readDescriptor(value, "a layer")),
    artifactType: textAt(document, "artifactType"),
  };
}

function readDescriptor(value: unknown, what: string): Descriptor {
  const object = asObject(value);
  if (object === undefined) throw invalid(`has no descriptor of ${what}`);
  const text = textAt(object, "digest") ?? "";
  const digest = parseContentDigest(text);
  if (digest === undefined) throw invalid(`has ${what} with the invalid digest ${quoted(text)}`);
  const { size } = object;
  if (typeof size !== "number" || !Number.isSafeInteger(size) || size < 0) {
    throw invalid(`has ${what} without a size`);
  }
  return {
    mediaType: textAt(object, "mediaType") ?? "",
    digest,
    size,
    annotations: textsOf(objectAt(object, "annotations")),
    platform: readPlatform(objectAt(object, "platform")),
  };
}

function readPlatform(object: JsonObject | undefined): Platform | undefined {
  if (object === undefined) return undefined;
  return {
    architecture: textAt(object, "architecture") ?? "",
    os: textAt(object, "os") ?? "",
    variant: textAt(object, "variant") ?? "",
  };
}

function schemaOne(): FormatError {
  return new FormatError("FORMAT_UNSUPPORTED", "the image has a Docker schema 1 manifest, which is not supported", {
    remedy: "Push it again with a current tool, e.g. skopeo copy --format oci.",
  });
}

function tooMany(what: string, count: number, limit: number): FormatError {
  return new FormatError("FORMAT_OUT_OF_BOUNDS", `the image's manifest lists ${count} ${what}, more than ${limit}`);
}

function invalid(why: string): FormatError {
  return new FormatError("FORMAT_INVALID", `the image's manifest ${why}`);
}
