/**
 * Lower bounds for a workload: the disk, the decoder and the network, each measured alone. Also decant with its portable decoders.
 *
 * $DISK is the raw disk, $FILE the image as a local file, $ALONE the baseline image, and $EXPORT the URL of a VM's disk.
 */
import { decantWith } from "../cmd/bench/decant-contender.ts";
import type { Contender } from "../cmd/bench/peers.ts";
import { DATA_ALONE, EXPORT, HTTP_CHECKSUM, NBDCOPY, PIPE, ZLIB_NG } from "./goals.ts";
import type { Row } from "./goals.ts";
import { QEMU_IMG_WITH_ZLIB_NG } from "./zlib-ng/zlib-ng.ts";

/** For the `peer` of a workload. */
export const LIMIT = "limit";

/** The decoder's command for each file name suffix. */
const DECODERS: Readonly<Record<string, string>> = {
  "raw.gz": "igzip -dc",
  "raw.zst": "zstd -dc",
  "raw.xz": "xz -T0 -dc",
};

const CHECKSUM_LINE =
  `curl -sSfg --url "$SOURCE" -o "$SCRATCH/image" && openssl sha256 "$SCRATCH/image" && ` +
  `qemu-img convert -W -m 16 -f qcow2 -O raw "$SCRATCH/image" "$TARGET" && sync "$TARGET"`;

/** The peer needs no session and no lease, which favours it. */
const EXPORT_LINE =
  `curl -sSfg --url "$EXPORT" -o "$SCRATCH/image" && ` +
  `qemu-img convert -W -m 16 -f vmdk -O raw "$SCRATCH/image" "$TARGET" && sync "$TARGET"`;

/**
 * Needs qemu-block-extra. It cannot be given a CA. It asks for many short ranges, so it runs only where there is no delay.
 * With several requests in flight, qemu-img 10.0 sometimes hangs.
 */
const QEMU_URL_LINE =
  `timeout 60 qemu-img convert -m 1 --image-opts "driver=qcow2,file.driver=https,file.url=$SOURCE,file.sslverify=off" ` +
  `-O raw "$TARGET" && sync "$TARGET"`;

const ZLIB_NG_LINE = `${QEMU_IMG_WITH_ZLIB_NG} convert -W -m 16 -f qcow2 -O raw "$SOURCE" "$TARGET" && sync "$TARGET"`;

const NBDCOPY_LINE = `nbdcopy "$SOURCE" "$TARGET" && sync "$TARGET"`;

export interface BesideOptions {
  /** The number of decant's threads. */
  readonly threads: number;
  /** False: there is no $DISK. */
  readonly isDiskKept: boolean;
  /** If false, only the commands that a goal needs are run. */
  readonly withLimits: boolean;
}

/** The commands that run in addition to decant and its peers. */
export function contendersBeside(row: Row, options: BesideOptions): Contender[] {
  const { threads, isDiskKept, withLimits } = options;
  const found: Contender[] = [];
  if (withLimits && isCompressed(row.image)) found.push(decantWith(threads, "file", "portable"));
  if (row.line === DATA_ALONE) found.push(limit(DATA_ALONE, convertLine(`"$ALONE" "$TARGET"`, threads)));
  if (row.line === HTTP_CHECKSUM)
    found.push({ ...limit(HTTP_CHECKSUM, CHECKSUM_LINE), peer: "curl", writesDisk: true });
  if (row.line === PIPE) {
    const line = `curl -sSfg --url "$SOURCE" | ${convertLine(`- "$TARGET"`, threads)}`;
    found.push({ ...limit(PIPE, line), writesDisk: true });
  }
  if (row.line === EXPORT) found.push({ ...limit(EXPORT, EXPORT_LINE), peer: "curl", writesDisk: true });
  if (row.line === ZLIB_NG) found.push({ ...limit(ZLIB_NG, ZLIB_NG_LINE), peer: "qemu-img", writesDisk: true });
  if (row.line === NBDCOPY) found.push({ ...limit(NBDCOPY, NBDCOPY_LINE), peer: "nbdcopy", writesDisk: true });
  if (row.place === "https")
    found.push({ ...limit("qemu-img -m 1 from the URL", QEMU_URL_LINE), peer: "qemu-img", writesDisk: true });
  return withLimits ? [...found, ...limits(row, threads, isDiskKept)] : found;
}

function limits({ image, place }: Row, threads: number, isDiskKept: boolean): Contender[] {
  const found: Contender[] = [];
  if (isCompressed(image)) {
    const decoder = Object.entries(DECODERS).find(([end]) => image.endsWith(end))?.[1];
    const decode = decoder === undefined ? convertLine(`"$FILE" null:`, threads) : `${decoder} "$FILE" > /dev/null`;
    found.push(limit(decoder === undefined ? "decoder alone: decant to null:" : `decoder alone: ${decoder}`, decode));
  }
  if (isDiskKept) {
    const copy = limit("disk alone: cp", `cp --reflink=never "$DISK" "$TARGET" && sync "$TARGET"`);
    found.push({ ...copy, writesDisk: true });
  }
  if (place === "registry") {
    const copy = `skopeo copy -q --src-tls-verify=false "$SOURCE" "dir:$SCRATCH/image"`;
    found.push(limit("network alone: skopeo", copy));
  } else if (place === "nbd") {
    found.push(limit("network alone: nbdcopy", `nbdcopy "$SOURCE" null:`));
  } else if (place !== "local") {
    found.push(
      limit("network alone: curl", `curl -sSfg --url "$${place === "vsphere" ? "EXPORT" : "SOURCE"}" > /dev/null`),
    );
  }
  return found;
}

/** Whether the image needs decoding, so that the choice of decoders matters. */
function isCompressed(image: string): boolean {
  return /zlib|zstd|optimized|\.gz$|\.zst$|\.xz$/.test(image);
}

function convertLine(names: string, threads: number): string {
  return `"$DECANT" convert --json --threads ${threads} ${names}`;
}

function limit(name: string, line: string): Contender {
  return { peer: LIMIT, name, line, fileLine: line, writesDisk: false };
}
