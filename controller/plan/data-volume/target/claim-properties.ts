/**
 * Chooses the access modes and volume mode that a `storage` spec leaves unset. They come from the class's
 * StorageProfile, in its order of preference.
 */
import type { ClaimPropertySet, ContentType } from "../../../api/cdi.ts";
import type { AccessMode, VolumeMode } from "../../../api/kube.ts";

export interface ClaimProperties {
  readonly accessModes: readonly AccessMode[];
  /** Undefined leaves the mode unset, which Kubernetes treats as Filesystem. */
  readonly volumeMode: VolumeMode | undefined;
}

export interface Refusal {
  /** A message for the user. */
  readonly refused: string;
  /** Set if it passes once the controller has made the class's StorageProfile. */
  readonly awaitsProfile?: true;
}

export type ChosenProperties = ClaimProperties | Refusal;

export interface RequestedProperties {
  readonly accessModes: readonly AccessMode[] | undefined;
  readonly volumeMode: VolumeMode | undefined;
  readonly contentType: ContentType;
}

/** @param sets the claimPropertySets in the StorageProfile's status; undefined if the class has no profile yet */
export function chooseProperties(
  requested: RequestedProperties,
  className: string,
  sets: readonly ClaimPropertySet[] | undefined,
): ChosenProperties {
  const wanted = forContent(requested);
  if ("refused" in wanted) return wanted;
  const { accessModes, volumeMode } = wanted;
  if (accessModes.length > 0 && volumeMode !== undefined) return wanted;
  if (sets === undefined)
    return { refused: `there is no StorageProfile for storage class ${className} yet`, awaitsProfile: true };
  if (accessModes.length > 0) {
    const matching = sets.find((set) => set.accessModes?.some((mode) => accessModes.includes(mode)));
    return { accessModes, volumeMode: matching?.volumeMode };
  }
  const [first] = sets;
  const set = volumeMode === undefined ? first : sets.find((one) => one.volumeMode === volumeMode);
  if (set?.accessModes === undefined || set.accessModes.length === 0) {
    const mode = volumeMode === undefined ? "" : ` with volumeMode ${volumeMode}`;
    return {
      refused: `no accessMode specified in StorageProfile ${className}${mode}: set the profile's claimPropertySets, or use a new DataVolume with accessModes in spec.storage`,
    };
  }
  return { accessModes: set.accessModes, volumeMode: volumeMode ?? set.volumeMode };
}

/** Requires the volume mode Filesystem for an archive, since it is unpacked into files. */
export function forContent({ accessModes = [], volumeMode, contentType }: RequestedProperties): ChosenProperties {
  if (contentType !== "archive") return { accessModes, volumeMode };
  if (volumeMode === "Block") return { refused: "an archive needs volumeMode Filesystem, not Block" };
  return { accessModes, volumeMode: "Filesystem" };
}
