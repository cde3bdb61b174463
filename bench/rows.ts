/**
 * The rows of `npm run bench`.
 */
import { GIB, MIB } from "../formats/helpers/bytes.ts";
import { ARIA2, conversion, EXPORT, NBDCOPY, NBDKIT, UNFLUSHED } from "./conversion.ts";
import { LONG } from "./corpus.ts";
import type { Row, Workload } from "./row.ts";
import { clone } from "./transfer/clone.ts";
import { cloneBlock } from "./transfer/clone-block.ts";
import { compressQcow2, ovaToQcow2, streamVmdk } from "./transfer/output-formats.ts";
import { upload } from "./transfer/upload.ts";
import { toFilesystem } from "./volume/to-filesystem.ts";
import { toVolume } from "./volume/to-volume.ts";

const QEMU = "qemu-img -W -m 16";
const CURL = `curl; ${QEMU}`;
const DD = "dd conv=sparse";

/** The default CPU limit of a worker. */
const POD = { cpuLimit: 0.75 };
const NO_FLUSH = { decantFlags: "--no-flush " };

const BLOCK_VOLUME = 16 * GIB;
const DIRECT = "-t none -T none";

/** The published jobs, which users wait for. They move gigabytes to a real filesystem or to a model of a volume. */
// oxfmt-ignore
export const FLUSHED_ROWS: readonly Row[] = [
  row("long-plain", "Uncompressed qcow2 file",
    conversion("plain.qcow2", "local", [QEMU])),
  row("long-zlib", "Compressed qcow2 file",
    conversion("zlib.qcow2", "local", [QEMU])),
  row("long-used", "Used qcow2 file to a modelled volume, direct I/O",
    toFilesystem("ext4", DIRECT)),
  row("long-pod-plain", "Uncompressed qcow2 over HTTPS, 0.75 cores",
    conversion("plain.qcow2", "https", [NBDKIT], POD)),
  row("long-pod-zlib", "Compressed qcow2 over HTTPS, 0.75 cores",
    conversion("zlib.qcow2", "https", [CURL], POD)),
  row("long-pod-zstd", "Raw disk in zstd over HTTPS, 0.75 cores",
    conversion("raw.zst", "https", ["curl | zstd --sparse"], POD)),
  row("long-nbd", "Disk from an NBD server",
    conversion("plain.qcow2", "nbd", [NBDCOPY])),
  row("long-clone", "Clone of a 16 GiB block volume",
    cloneBlock({ virtualSize: BLOCK_VOLUME, dataBytes: LONG.contentBytes })),
];

/** The same local jobs as people type them: neither tool flushes. */
// oxfmt-ignore
export const UNFLUSHED_ROWS: readonly Row[] = [
  row("long-unflushed-plain", "Uncompressed qcow2 file, without a flush",
    conversion("plain.qcow2", "local", UNFLUSHED, NO_FLUSH)),
  row("long-unflushed-zlib", "Compressed qcow2 file, without a flush",
    conversion("zlib.qcow2", "local", UNFLUSHED, NO_FLUSH)),
];

export const LONG_ROWS: readonly Row[] = [...FLUSHED_ROWS, ...UNFLUSHED_ROWS];

/** The quick check of a change: a few seconds for each kind of job, with targets in memory. */
// oxfmt-ignore
export const SHORT_ROWS: readonly Row[] = [
  row("https-plain", "Uncompressed qcow2 over HTTPS",
    conversion("plain.qcow2", "https", [CURL])),
  row("https-zlib", "Compressed qcow2 over HTTPS",
    conversion("zlib.qcow2", "https", [CURL])),
  row("pod-plain", "Uncompressed qcow2 over HTTPS, 0.75 cores",
    conversion("plain.qcow2", "https", [CURL], POD)),
  row("pod-zlib", "Compressed qcow2 over HTTPS, 0.75 cores",
    conversion("zlib.qcow2", "https", [CURL], POD)),
  row("pod-zstd", "Small raw disk in zstd over HTTPS, 0.75 cores",
    conversion("small.raw.zst", "https", ["curl | zstd --sparse"], POD)),
  row("pod-gzip", "Small raw disk in gzip over HTTPS, 0.75 cores",
    conversion("small.raw.gz", "https", [`curl | igzip | ${DD}`], POD)),
  row("pod-xz", "Small raw disk in xz over HTTPS, 0.75 cores",
    conversion("small-6.raw.xz", "https", ["curl | xz"], POD)),
  row("pod-empty", "Empty qcow2 over HTTPS, 0.75 cores",
    conversion("empty.qcow2", "https", [CURL], POD)),
  row("http-zstd", "Raw disk in zstd over HTTP, 100 ms delay",
    conversion("raw.zst", "http 100 ms", ["curl | zstd --sparse"])),
  row("http-gzip", "Raw disk in gzip over HTTP",
    conversion("raw.gz", "http", [`curl | igzip | ${DD}`, `curl | rapidgzip | ${DD}`])),
  row("http-xz", "Small raw disk in xz over HTTP",
    conversion("small-6.raw.xz", "http", ["curl | xz"])),
  row("http-throttled", "Compressed qcow2 over HTTP, 10 MiB/s per connection",
    conversion("zlib.qcow2", "http 10 MiB/s", [ARIA2])),
  row("registry", "Container image from a registry",
    conversion("zlib.qcow2", "registry", [`skopeo + tar + ${QEMU}`])),
  row("vsphere", "Export from vSphere",
    conversion("optimized.vmdk", "vsphere", [EXPORT])),
  row("nbd", "Disk from an NBD server",
    conversion("plain.qcow2", "nbd", [NBDCOPY])),

  row("local-zlib", "Compressed qcow2 file",
    conversion("zlib.qcow2", "local", [QEMU])),
  row("local-plain", "Uncompressed qcow2 file",
    conversion("plain.qcow2", "local", [QEMU])),
  row("local-bzip2", "Tiny qcow2 file in bzip2",
    conversion("tiny.qcow2.bz2", "local", [`lbzip2; ${QEMU}`])),
  row("local-7z", "Tiny, full raw disk in 7z",
    conversion("dense.raw.7z", "local", [`7zz | ${DD}`])),

  row("used-file", "Used qcow2 file",
    conversion("used.qcow2", "local", [QEMU])),
  row("used-xfs", "Used qcow2 file to XFS on a volume", toFilesystem("xfs")),
  row("used-direct", "Used qcow2 file to ext4 on a volume, direct I/O", toFilesystem("ext4", DIRECT)),
  row("used-zstd", "Used qcow2 in zstd over HTTPS",
    conversion("used.qcow2.zst", "https", [`curl | zstd; ${QEMU}`])),

  row("volume-100-pod", "qcow2 over HTTPS to a 100 GiB volume, 0.75 cores",
    toVolume("fresh.qcow2", 100, POD)),
  row("volume-fragmented", "Fragmented qcow2 file to a 32 GiB volume",
    toVolume("trimmed.qcow2", 32)),

  row("ova", "OVA file to qcow2", ovaToQcow2),
  row("compress", "qcow2 file to compressed qcow2", compressQcow2),
  row("vmdk", "qcow2 file to stream-optimized VMDK", streamVmdk),
  row("clone", "Clone between two workers", clone),
  row("clone-block", "Clone of a mostly empty 16 GiB block volume",
    cloneBlock({ virtualSize: BLOCK_VOLUME, dataBytes: 256 * MIB })),
  row("upload", "Upload through the proxy", upload),
];

function row(id: string, title: string, workload: Workload): Row {
  return { id, title, ...workload };
}

/** Each name is a row's id, or else a part of several ids. @throws Error for a name that selects nothing */
export function chooseRows(names: readonly string[], rows: readonly Row[] = SHORT_ROWS): Row[] {
  const chosen = names.flatMap((name) => {
    const exact = rows.filter(({ id }) => id === name);
    const found = exact.length > 0 ? exact : rows.filter(({ id }) => id.includes(name));
    if (found.length === 0)
      throw new Error(`no row matches ${name}: choose from ${rows.map(({ id }) => id).join(", ")}`);
    return found;
  });
  return [...new Set(chosen)];
}
