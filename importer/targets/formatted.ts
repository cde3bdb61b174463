/**
 * Joins a storage and the layout of an output format into one target. A layout therefore knows nothing of names, ownership or
 * the commit.
 */
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import type { OutputFormat } from "../../formats/output/output-format.ts";
import type { Layout, Owned, Target } from "./target.ts";

export interface LayoutOptions {
  /** The directory for temporary files. */
  readonly scratch: string;
  readonly libraries: DecoderChoice;
  /** Whether overlays follow, which may rewrite any part of the disk. */
  readonly hasOverlays: boolean;
  readonly threads: number;
}

export interface OwnedLayout extends Layout {
  /** Releases its temporary files and its objects on the writer thread. It never throws, and may be called again. */
  close(): void;
}

/** The target has each member of the layout, and the storage's where the layout has none of that name. */
export function formatted(storage: Owned<Target>, format: OutputFormat, layout: Partial<OwnedLayout>): Owned<Target> {
  const closeAnd = (end: "commit" | "abort") => (): void => {
    layout.close?.();
    storage[end]();
  };
  const own = { format, commit: closeAnd("commit"), abort: closeAnd("abort") };
  return new Proxy(storage, {
    get(_, key) {
      const owner = [own, layout].find((one) => key in one) ?? storage;
      const member: unknown = Reflect.get(owner, key);
      return typeof member === "function" ? member.bind(owner) : member;
    },
  });
}
