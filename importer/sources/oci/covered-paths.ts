/**
 * Tracks which paths upper layers hide from lower ones, through whiteouts, opaque directories and replaced entries.
 *
 * A whiteout never affects its own layer, so each layer's effects apply from the next lower layer on.
 * @see OCI image specification, "Image layer filesystem changeset": Whiteouts
 */
import { FormatError } from "../../../formats/errors.ts";
import { baseOf, folderOf, isBelow } from "./image-path.ts";

const WHITEOUT = ".wh.";
const OPAQUE = ".wh..wh..opq";

/** The limit on the total length of the recorded paths. It is enough for tens of thousands of paths. */
const MAX_LENGTH = 4 * 1024 * 1024;

type Effect = "removed" | "opaque" | "folder";

/** If several layers affect one path, the effect that hides more wins. */
const RANKS: Readonly<Record<Effect, number>> = { folder: 1, opaque: 2, removed: 3 };

export class CoveredPaths {
  readonly #above = new Map<string, Effect>();
  readonly #present = new Map<string, Effect>();
  #length = 0;

  /**
   * Returns whether the entry at `path` is a whiteout.
   * @param isOfInterest is given the path that the whiteout hides; the whiteout is recorded only if this returns true
   */
  takeWhiteout(path: string, isOfInterest: (path: string) => boolean): boolean {
    const base = baseOf(path);
    if (!base.startsWith(WHITEOUT)) return false;
    const folder = folderOf(path);
    if (base === OPAQUE) {
      if (isOfInterest(folder)) this.#remember(folder, "opaque");
    } else if (!base.startsWith(`${WHITEOUT}${WHITEOUT}`)) {
      // An ordinary whiteout. Names that begin with `.wh..wh.` are excluded, because they are AUFS metadata.
      const hidden = folder === "" ? base.slice(WHITEOUT.length) : `${folder}/${base.slice(WHITEOUT.length)}`;
      if (isOfInterest(hidden)) this.#remember(hidden, "removed");
    }
    return true;
  }

  /** Records a non-directory, which hides everything at this path in lower layers. */
  replace(path: string): void {
    this.#remember(path, "removed");
  }

  /** Records a directory, which hides a lower entry unless that is a directory too. */
  addFolder(path: string): void {
    this.#remember(path, "folder");
  }

  /** Whether an upper layer hides this layer's entry at `path`. */
  hides(path: string, isFolder: boolean): boolean {
    const here = this.#above.get(path);
    if (here === "removed" || (here !== undefined && !isFolder)) return true;
    for (let folder = path; folder !== "";) {
      folder = folderOf(folder);
      const effect = this.#above.get(folder);
      if (effect === "removed" || effect === "opaque") return true;
    }
    return false;
  }

  /** Applies the current layer's effects to the layers below. */
  endLayer(): void {
    for (const [path, effect] of this.#present) {
      const before = this.#above.get(path);
      if (before === undefined || RANKS[effect] > RANKS[before]) this.#above.set(path, effect);
    }
    this.#present.clear();
  }

  /** Records an effect of the current layer. A directory that the layer both removes and recreates acts as opaque. */
  #remember(path: string, effect: Effect): void {
    const before = this.#present.get(path);
    if (before === undefined) this.#length += path.length + 1;
    if (this.#length > MAX_LENGTH) {
      throw new FormatError(
        "FORMAT_OUT_OF_BOUNDS",
        `the paths hidden by the image's layers exceed the limit of ${MAX_LENGTH} characters`,
      );
    }
    this.#present.set(path, before === undefined ? effect : combined(before, effect));
  }
}

function combined(one: Effect, other: Effect): Effect {
  if (one === other) return one;
  return one === "folder" || other === "folder" ? "opaque" : "removed";
}

/** Whether `path` is `wanted`, one of its ancestors or, with `below`, a descendant. */
export function concerns(path: string, wanted: string, below: boolean): boolean {
  return path === wanted || isBelow(wanted, path) || (below && isBelow(path, wanted));
}
