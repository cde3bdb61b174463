/**
 * Parses a container image's configuration: architecture, environment and labels.
 * @see OCI image specification, "Image configuration"
 */
import { FormatError } from "../../../formats/errors.ts";
import { arrayAt, objectAt, parseObject, textAt, textsOf } from "./json-object.ts";

export interface ImageConfig {
  /** A GOARCH name; empty if the config has none. */
  readonly architecture: string;
  /** `NAME=value` lines. */
  readonly environment: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** The empty config that is used for an OCI artifact, which has no image config of its own. */
export const NO_CONFIG: ImageConfig = { architecture: "", environment: [], labels: {} };

/** The size limit for a config. Even with a history of hundreds of layers, a config has about 100 KiB. */
export const MAX_CONFIG_LENGTH = 4 * 1024 * 1024;

/** Labels that mark an image as a bootable root filesystem. */
const BOOTC_LABELS = ["containers.bootc", "ostree.bootable"];

/**
 * @param bytes at most MAX_CONFIG_LENGTH
 * @throws FormatError FORMAT_INVALID
 */
export function parseImageConfig(bytes: Uint8Array): ImageConfig {
  const document = parseObject(bytes, "the image's config");
  const config = objectAt(document, "config") ?? {};
  return {
    architecture: textAt(document, "architecture") ?? "",
    environment: (arrayAt(config, "Env") ?? []).filter((line) => typeof line === "string"),
    labels: textsOf(objectAt(config, "Labels")),
  };
}

/** @throws FormatError FORMAT_UNSUPPORTED for a bootc image */
export function refuseBootc({ labels }: ImageConfig): void {
  const label = BOOTC_LABELS.find((name) => labels[name] === "1");
  if (label !== undefined) throw bootcRefusal(`label ${label}=1`);
}

export function bootcRefusal(evidence: string): FormatError {
  const message = `bootc image detected: it contains a root filesystem (${evidence}), not a disk`;
  return new FormatError("FORMAT_UNSUPPORTED", message, {
    remedy: "Convert it to a disk image first, e.g. with bootc-image-builder.",
  });
}
