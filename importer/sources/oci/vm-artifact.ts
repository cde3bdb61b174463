/**
 * KubeVirt's export of a VM as an OCI artifact, which has one layer for each volume.
 * @see KubeVirt's enhancement proposals 256 (export) and 395 (import)
 */
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import type { Warning } from "../../../formats/disk-format.ts";
import { advise } from "../../../formats/remedy.ts";
import { MEMBER_SELECTS, OPTION } from "../../options.ts";
import { FormatError } from "../../../formats/errors.ts";
import type { Descriptor, ImageManifest } from "./manifest.ts";
import { descriptorName } from "./select-descriptor.ts";

const VOLUME_TYPE = "application/vnd.kubevirt.disk.raw+zstd";
const VOLUME_NAME = "io.kubevirt.disk.name";
const RAW_TYPE = /^application\/vnd\.kubevirt\.disk\.raw(\+.+)?$/;
const ARTIFACT_TYPES = [
  "application/vnd.kubevirt.virtualmachine.v1",
  "application/vnd.kubevirt.virtualmachinetemplate.v1",
];

/** Set for a raw volume, whose guest could make it look like any format. */
export function guestDiskIn({ mediaType }: Descriptor): "plain" | "compressed" | undefined {
  const match = RAW_TYPE.exec(mediaType);
  if (match === null) return undefined;
  return match[1] === undefined ? "plain" : "compressed";
}

function isVolume({ mediaType }: Descriptor): boolean {
  return mediaType === VOLUME_TYPE;
}

/** The one layer that has all these annotations. @throws FormatError */
export function matchLayer(
  { layers, artifactType = "" }: ImageManifest,
  selector: Readonly<Record<string, string>>,
): Descriptor {
  const pairs = Object.entries(selector);
  const matches = layers.filter(({ annotations }) => pairs.every(([key, value]) => annotations[key] === value));
  const wanted = listed(pairs.map(([key, value]) => `${key}=${value}`));
  const [layer] = matches;
  if (layer === undefined)
    throw new FormatError(
      "FORMAT_UNRECOGNISED",
      `no layer has the annotations ${wanted}; the layers are ${listed(layers.map(volumeName))}`,
    );
  if (matches.length > 1)
    throw new FormatError(
      "FORMAT_UNSUPPORTED",
      `${matches.length} layers have the annotations ${wanted}: ${listed(matches.map(volumeName))}`,
    );
  // Like CDI, take a layer of any media type from a VM's artifact.
  if (isVolume(layer) || ARTIFACT_TYPES.includes(artifactType)) return layer;
  throw new FormatError(
    "FORMAT_UNSUPPORTED",
    `the selected layer has the media type ${quoted(layer.mediaType)}, not ${VOLUME_TYPE}`,
    {
      remedy: advise`Select a file of any other image or artifact with ${OPTION.member}.`,
    },
  );
}

/** Warns about the artifact's other volumes, for use when the user did not select `chosen`. */
export function ignoredVolumes({ layers }: ImageManifest, chosen: Descriptor): Warning[] {
  const others = layers.filter((layer) => layer !== chosen && isVolume(layer)).map(volumeName);
  if (others.length === 0) return [];
  const message = `chose the volume ${quoted(volumeName(chosen))}, and ignored ${listed(others)}`;
  return [{ code: "IMAGE_DISK_IGNORED", message, advice: MEMBER_SELECTS }];
}

function volumeName(layer: Descriptor): string {
  return layer.annotations[VOLUME_NAME] ?? descriptorName(layer);
}
