/**
 * The rows of `npm run bench`: the jobs that users ask about, and those where decant is slower than a peer.
 */
import { conversion, EXPORT, NBDCOPY } from "./conversion.ts";
import type { Row, Workload } from "./row.ts";
import { clone } from "./transfer/clone.ts";
import { cloneBlock } from "./transfer/clone-block.ts";
import { compressQcow2, ovaToQcow2 } from "./transfer/qcow2-output.ts";
import { upload } from "./transfer/upload.ts";
import { toFilesystem } from "./volume/to-filesystem.ts";
import { toVolume } from "./volume/to-volume.ts";

const QEMU = "qemu-img -W -m 16";
const CURL = `curl; ${QEMU}`;
const DD = "dd conv=sparse";

/** The default CPU limit of a worker. */
const POD = { cpuLimit: 0.75 };

// oxfmt-ignore
export const ROWS: readonly Row[] = [
  row("https-plain", "Uncompressed qcow2 over HTTPS", 1.2,
    conversion("plain.qcow2", "https", [CURL])),
  row("https-zlib", "Compressed qcow2 over HTTPS", 2.3,
    conversion("zlib.qcow2", "https", [CURL])),
  row("pod-plain", "Uncompressed qcow2 over HTTPS, 0.75 cores", 1,
    conversion("plain.qcow2", "https", [CURL], POD)),
  row("pod-zlib", "Compressed qcow2 over HTTPS, 0.75 cores", 2,
    conversion("zlib.qcow2", "https", [CURL], POD)),
  row("pod-zstd", "Small raw disk in zstd over HTTPS, 0.75 cores", 1,
    conversion("small.raw.zst", "https", ["curl | zstd --sparse"], POD)),
  row("pod-gzip", "Small raw disk in gzip over HTTPS, 0.75 cores", 1,
    conversion("small.raw.gz", "https", [`curl | igzip | ${DD}`], POD)),
  row("pod-xz", "Small raw disk in xz over HTTPS, 0.75 cores", 1,
    conversion("small-6.raw.xz", "https", ["curl | xz"], POD)),
  row("pod-empty", "Empty qcow2 over HTTPS, 0.75 cores", 0.2,
    conversion("empty.qcow2", "https", [CURL], POD)),
  row("http-zstd", "Raw disk in zstd over HTTP, 100 ms delay", 1.2,
    conversion("raw.zst", "http 100 ms", ["curl | zstd --sparse"])),
  row("http-gzip", "Raw disk in gzip over HTTP", 2,
    conversion("raw.gz", "http", [`curl | igzip | ${DD}`, `curl | rapidgzip | ${DD}`])),
  row("http-xz", "Small raw disk in xz over HTTP", 1.3,
    conversion("small-6.raw.xz", "http", ["curl | xz"])),
  row("registry", "Container image from a registry", 2.5,
    conversion("zlib.qcow2", "registry", [`skopeo + tar + ${QEMU}`])),
  row("vsphere", "Export from vSphere", 2,
    conversion("optimized.vmdk", "vsphere", [EXPORT])),
  row("nbd", "Disk from an NBD server", 0.8,
    conversion("plain.qcow2", "nbd", [NBDCOPY])),

  row("local-zlib", "Compressed qcow2 file", 1.3,
    conversion("zlib.qcow2", "local", [QEMU])),
  row("local-plain", "Uncompressed qcow2 file", 1,
    conversion("plain.qcow2", "local", [QEMU])),
  row("local-bzip2", "Tiny qcow2 file in bzip2", 1,
    conversion("tiny.qcow2.bz2", "local", [`lbzip2; ${QEMU}`])),
  row("local-7z", "Tiny, full raw disk in 7z", 1,
    conversion("dense.raw.7z", "local", [`7zz | ${DD}`])),

  row("used-file", "Used qcow2 file", 1,
    conversion("used.qcow2", "local", [QEMU])),
  row("used-xfs", "Used qcow2 file to XFS on a volume", 1.2, toFilesystem("xfs")),
  row("used-direct", "Used qcow2 file to ext4 on a volume, direct I/O", 1, toFilesystem("ext4", "-t none -T none")),
  row("used-zstd", "Used qcow2 in zstd over HTTPS", 1,
    conversion("used.qcow2.zst", "https", [`curl | zstd; ${QEMU}`])),

  row("volume-100-pod", "qcow2 over HTTPS to a 100 GiB volume, 0.75 cores", 1.2,
    toVolume("fresh.qcow2", 100, POD)),
  row("volume-fragmented", "Fragmented qcow2 file to a 32 GiB volume", 4,
    toVolume("trimmed.qcow2", 32)),

  row("ova", "OVA file to qcow2", 1, ovaToQcow2),
  row("compress", "qcow2 file to compressed qcow2", 1, compressQcow2),
  row("clone", "Clone between two workers", 1, clone),
  row("clone-block", "Clone of a mostly empty 16 GiB block volume", 1, cloneBlock),
  row("upload", "Upload through the proxy", 0.85, upload),
];

function row(id: string, title: string, goal: number, workload: Workload): Row {
  return { id, title, goal, ...workload };
}

/** Each name is a row's id, or else a part of several ids. @throws Error for a name that selects nothing */
export function chooseRows(names: readonly string[]): Row[] {
  const chosen = names.flatMap((name) => {
    const exact = ROWS.filter(({ id }) => id === name);
    const found = exact.length > 0 ? exact : ROWS.filter(({ id }) => id.includes(name));
    if (found.length === 0)
      throw new Error(`no row matches ${name}: choose from ${ROWS.map(({ id }) => id).join(", ")}`);
    return found;
  });
  return [...new Set(chosen)];
}
