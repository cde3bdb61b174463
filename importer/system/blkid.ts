/**
 * Asks util-linux's libblkid what a device holds.
 * @see blkid/blkid.h
 */
import { bindOr, openLibrary } from "../../formats/codecs/system/koffi.ts";
import { osPath } from "./os-path.ts";

const AMBIVALENT = -2;
const SUBLKS_MAGIC = 1 << 9;

/** ZFS has the most, with 128 uberblocks in each of four labels. */
const MAX_MAGICS = 1024;

type Probe = number | bigint;

interface Functions {
  readonly open: (path: Uint8Array) => Probe;
  readonly enablePartitions: (probe: Probe, enable: number) => number;
  readonly setFlags: (probe: Probe, flags: number) => number;
  readonly probe: (probe: Probe) => number;
  readonly probeNext: (probe: Probe) => number;
  readonly wipe: (probe: Probe, isDryRun: number) => number;
  readonly lookUp: (probe: Probe, name: string, value: (string | null)[] | null, length: number[] | null) => number;
  readonly free: (probe: Probe) => void;
}

/** The type that `blkid -p` shows. */
export function blkidType(device: string): string | undefined {
  return probing(device, (blkid, probe) => {
    blkid.enablePartitions(probe, 1);
    if (blkid.probe(probe) === AMBIVALENT) return "several signatures";
    const value: (string | null)[] = [null];
    if (blkid.lookUp(probe, "TYPE", value, null) === 0) return value[0] ?? undefined;
    return blkid.lookUp(probe, "PTTYPE", value, null) === 0 ? `${value[0]} partition table` : undefined;
  });
}

/** The magic bytes of the volumes that `wipefs` lists for a device. Those of its partitions are not among them. */
export function blkidMagics(device: string): (readonly [offset: number, length: number])[] {
  const found: [number, number][] = [];
  probing(device, (blkid, probe) => {
    blkid.setFlags(probe, SUBLKS_MAGIC);
    for (let count = 0; count < MAX_MAGICS && blkid.probeNext(probe) === 0; count++) {
      const [offset, length]: [(string | null)[], number[]] = [[null], [0]];
      if (
        blkid.lookUp(probe, "SBMAGIC_OFFSET", offset, null) === 0 &&
        blkid.lookUp(probe, "SBMAGIC", null, length) === 0
      )
        found.push([Number(offset[0]), Number(length[0])]);
      // A dry run hides the magic from the probe, which then finds the volume's next copy.
      blkid.wipe(probe, 1);
    }
  });
  return found;
}

/** Undefined if the device cannot be read, or the library or koffi is missing. */
function probing<T>(device: string, ask: (blkid: Functions, probe: Probe) => T): T | undefined {
  const blkid = openBlkid();
  const probe = blkid?.open(Buffer.concat([Buffer.from(osPath(device)), Buffer.of(0)]));
  if (blkid === undefined || !probe) return undefined;
  try {
    return ask(blkid, probe);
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
    setFlags: handle.func("int blkid_probe_set_superblocks_flags(uintptr_t probe, int flags)"),
    probeNext: handle.func("int blkid_do_probe(uintptr_t probe)"),
    wipe: handle.func("int blkid_do_wipe(uintptr_t probe, int isDryRun)"),
    probe: handle.func("int blkid_do_safeprobe(uintptr_t probe)"),
    lookUp: handle.func(
      "int blkid_probe_lookup_value(uintptr_t probe, str name, _Out_ str *value, _Out_ size_t *length)",
    ),
    free: handle.func("void blkid_free_probe(uintptr_t probe)"),
  }));
}
