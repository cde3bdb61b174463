/**
 * Passes convert's options for caching, preallocation and the output format on to the measured commands.
 */
import { isBareDisk } from "../../formats/output/registry.ts";
import type { ConvertOptions } from "../../importer/api/types.ts";
import { chooseOutput, type OutputRequest } from "../../importer/targets/output/output.ts";
import { fromQemuImg, isDirectMode, type QemuImgFlags } from "../options/qemu-img-options.ts";
import type { SinkKind } from "./sink.ts";

/** Every value is one of an option's choices, so it is safe in a shell command. */
export interface StorageFlags extends Pick<ConvertOptions, "direct" | "preallocate"> {
  readonly t?: string | undefined;
  readonly T?: string | undefined;
  /** Set for any output but a plain raw disk. */
  readonly output?: OutputFlags | undefined;
}

interface OutputFlags {
  readonly request: OutputRequest;
  /** `-O`, `-o` and `-c`, which decant and qemu-img spell alike. */
  readonly words: readonly string[];
}

/** Checks the flags as convert does, which makes them safe in a shell command. @throws UsageError */
export function outputFlags(
  { O, o = [], c }: Pick<QemuImgFlags, "O" | "o" | "c">,
  target: string,
): OutputFlags | undefined {
  const request = fromQemuImg({ ...(O && { O }), ...(c && { c }), o }, target);
  const { format } = chooseOutput(request);
  if (isBareDisk(format) && o.length === 0) return undefined;
  return { request, words: [`-O ${format.name}`, ...o.map((option) => `-o ${option}`), ...(c ? ["-c"] : [])] };
}

/** The flags that apply to this target, as the tool spells them. */
export function storageWords(tool: "decant" | "qemu-img", sink: SinkKind, flags: StorageFlags = {}): string[] {
  const { direct = false, t, T, preallocate = "off", output } = sink === "null" ? { T: flags.T } : flags;
  const cache = direct && !isDirectMode(t) ? "none" : t;
  // qemu-img has no creation options for a device.
  const ofQemu = sink === "file" ? `-o preallocation=${preallocate}` : "-S 0";
  return [
    ...(T === undefined ? [] : [`-T ${T}`]),
    ...(cache === undefined ? [] : [`-t ${cache}`]),
    ...(preallocate === "off" ? [] : [tool === "decant" ? `--preallocate ${preallocate}` : ofQemu]),
    ...(output?.words ?? []),
  ];
}

/** The first flag that changes decant's work, and that a peer lacks because qemu-img does not do that part for it. */
export function unmatchedFlag(
  { direct, t, T, preallocate = "off", output }: StorageFlags,
  matches: { readonly reads: boolean; readonly writes: boolean },
): string | undefined {
  if (!matches.reads && isDirectMode(T)) return `-T ${T}`;
  if (matches.writes) return undefined;
  if (output !== undefined) return output.words.join(" ");
  if (direct === true || isDirectMode(t)) return "--direct";
  return preallocate === "off" ? undefined : "--preallocate";
}
