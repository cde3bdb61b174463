/**
 * What a worker does about data that is already on its volume.
 */

export interface VolumePolicy {
  /** A controller has checked that the volume is new. A disk on it is a leftover, and is deleted at the start. */
  readonly isNew: boolean;
  /** The import may take the place of a disk. */
  readonly overwrites: boolean;
  /** A finished disk or archive ends the run with success. */
  readonly acceptsExisting: boolean;
}

export const VOLUME_POLICIES = {
  new: { isNew: true, overwrites: true, acceptsExisting: false },
  refuse: { isNew: false, overwrites: false, acceptsExisting: false },
  replace: { isNew: false, overwrites: true, acceptsExisting: false },
  keep: { isNew: false, overwrites: false, acceptsExisting: true },
} as const satisfies Record<string, VolumePolicy>;
