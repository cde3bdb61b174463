/**
 * The most space that an import may take on its target's filesystem, if the disk had no holes.
 */
import type { Context, StateOf } from "./state.ts";

/**
 * The length of a compressed stream is unknown, and all of it may be spilled. Few images are longer than this many
 * disks, unless they have snapshots.
 */
const SPILLED_DISKS = 2;

/** Infinity if there is no bound. */
export function mostSpace(
  { source, options, role }: Context,
  { outcome, input: { image, unwrapped } }: StateOf<"stream" | "random-access">,
  finalSize: number | undefined,
): number {
  const imageSize = unwrapped.wrappers.length === 0 ? source.size : undefined;
  const disk = image.virtualSize ?? imageSize ?? source.capacity ?? Infinity;
  const hasSnapshots = image.warnings.some(({ code }) => code === "QCOW2_SNAPSHOTS_DROPPED");
  const maySpill = outcome === "stream" && image.virtualSize !== undefined;
  const spill = maySpill ? (imageSize ?? (hasSnapshots ? Infinity : SPILLED_DISKS * disk)) : 0;
  const copy = options.saved?.copy?.use === undefined ? 0 : (source.size ?? Infinity);
  const withOverlays = role.followedBy === "overlay" ? (1 + SPILLED_DISKS) * (finalSize ?? Infinity) : 0;
  // The temporary files are gone by the time that a VM fills the grown disk.
  const grown = finalSize ?? options.finalSize(0);
  return Math.max(Math.max(disk + spill, withOverlays) + copy, grown);
}
