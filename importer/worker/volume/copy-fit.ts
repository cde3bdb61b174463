/**
 * Whether the copy of a volume fits its target. A sparse disk may be larger than the free space, so only writing it shows
 * whether its data fits. If it does not, a retry would transfer everything again and fail at the same place.
 */
import { isShared, requireCapacity, requireRoom } from "../../contract/target-size.ts";
import { isFull } from "../../errors.ts";

/** A file's extent tree also takes space, so a filesystem is full before the file has reached the free size. */
const WITH_METADATA = 1.01;

export class CopyFit {
  #checked: Parameters<typeof requireRoom> | undefined;

  /** `requireCapacity`, which also remembers the size for `explain`. */
  readonly require: typeof requireRoom = (...checked) => {
    this.#checked = checked;
    requireCapacity(...checked);
  };

  /**
   * Throws the copy's error, or the terminal TARGET_TOO_SMALL if the disk has filled a filesystem of its own. Any other
   * lack of space, as in a full pool, may pass.
   */
  readonly explain = (error: unknown): never => {
    const [size = 0, volume, known] = this.#checked ?? [];
    if (isFull(error) && volume?.kind === "filesystem" && !isShared(volume) && size * WITH_METADATA > volume.free)
      requireRoom(Math.max(size, volume.free + 1), volume, known);
    throw error;
  };
}
