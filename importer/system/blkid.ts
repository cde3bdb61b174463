/**
 * Asks util-linux's libblkid what a device holds.
 * @see blkid/blkid.h
 */
import { bindOr, openLibrary } from "../../formats/codecs/system/koffi.ts";
import { osPath } from "./os-path.ts";

const AMBIVALENT = -2;

interface Functions {
  readonly open: (path: Uint8Array) => number | bigint;
  readonly enablePartitions: (probe: number | bigint, enable: number) => number;
  readonly probe: (probe: number | bigint) => number;
  readonly lookUp: (probe: number | bigint, name: string, value: (string | null)[], length: null) => number;
  readonly free: (probe: number | bigint) => void;
}

/** The type that `blkid -p` shows. Undefined also if the device cannot be read, or the library or koffi is missing. */
export function blkidType(device: string): string | undefined {
  const blkid = openBlkid();
  const probe = blkid?.open(Buffer.concat([Buffer.from(osPath(device)), Buffer.of(0)]));
  if (blkid === undefined || !probe) return undefined;
  try {
    blkid.enablePartitions(probe, 1);
    if (blkid.probe(probe) === AMBIVALENT) return "several signatures";
    const value: (string | null)[] = [null];
    if (blkid.lookUp(probe, "TYPE", value, null) === 0) return value[0] ?? undefined;
    return blkid.lookUp(probe, "PTTYPE", value, null) === 0 ? `${value[0]} partition table` : undefined;
  } finally {
    blkid.free(probe);
  }
}

function openBlkid(): Functions | undefined {
  const handle = openLibrary(["libblkid.so.1"])?.handle;
  if (handle === undefined) return undefined;
  return bindOr<Functions>(() => ({
    open: handle.func("uintptr_t blkid_new_probe_from_filename(const void *path)"),
    enablePartitions: handle.func("int blkid_probe_enable_partitions(uintptr_t probe, int enable)"),
    probe: handle.func("int blkid_do_safeprobe(uintptr_t probe)"),
    lookUp: handle.func("int blkid_probe_lookup_value(uintptr_t probe, str name, _Out_ str *value, void *length)"),
    free: handle.func("void blkid_free_probe(uintptr_t probe)"),
  }));
}
