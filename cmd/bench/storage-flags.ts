/**
 * Passes convert's options for caching and preallocation on to the measured commands.
 */
import type { ConvertOptions } from "../../importer/api/types.ts";
import { isDirectMode } from "../options/qemu-img-options.ts";
import type { SinkKind } from "./sink.ts";

/** Every value is one of an option's choices, so it is safe in a shell command. */
export interface StorageFlags extends Pick<ConvertOptions, "direct" | "preallocate"> {
  readonly t?: string | undefined;
  readonly T?: string | undefined;
}

/** The flags that apply to this target, as the tool spells them. */
export function storageWords(tool: "decant" | "qemu-img", sink: SinkKind, flags: StorageFlags = {}): string[] {
  const { direct = false, t, T, preallocate = "off" } = sink === "null" ? { T: flags.T } : flags;
  const cache = direct && !isDirectMode(t) ? "none" : t;
  // qemu-img has no creation options for a device.
  const ofQemu = sink === "file" ? `-o preallocation=${preallocate}` : "-S 0";
  return [
    ...(T === undefined ? [] : [`-T ${T}`]),
    ...(cache === undefined ? [] : [`-t ${cache}`]),
    ...(preallocate === "off" ? [] : [tool === "decant" ? `--preallocate ${preallocate}` : ofQemu]),
  ];
}

/** The first flag that changes decant's work, and that a peer lacks because qemu-img does not do that part for it. */
export function unmatchedFlag(
  { direct, t, T, preallocate = "off" }: StorageFlags,
  matches: { readonly reads: boolean; readonly writes: boolean },
): string | undefined {
  if (!matches.reads && isDirectMode(T)) return `-T ${T}`;
  if (matches.writes) return undefined;
  if (direct === true || isDirectMode(t)) return "--direct";
  return preallocate === "off" ? undefined : "--preallocate";
}
