/**
 * How each file of the corpus is made, and which disk it holds. A recipe is a command for `sh`: $FROM is the file that it is made
 * of, $OUT the new one.
 */

export interface Recipe {
  /** The input: a disk, or the output of another recipe. */
  readonly from: string;
  readonly command: string;
  /** The disk that it decodes to; undefined if that disk is not kept. */
  readonly disk: string | undefined;
}

/** A filesystem, and smaller ones for slow decoders: their shares of the corpus's size and content. */
export const DISKS: Readonly<Record<string, readonly [size: number, content: number]>> = {
  "disk.raw": [1, 1],
  "small.raw": [1 / 4, 1 / 4],
  "tiny.raw": [1 / 16, 1 / 16],
};

const convert = (format: string, options = ""): string =>
  `qemu-img convert -f raw -O ${format}${options} "$FROM" "$OUT"`;

/** The disk several times over, for rows in which start-up counts less. */
const repeated = (times: number): string =>
  `
size=$(stat -c %s "$FROM")
trap 'rm -f "$OUT.repeated"' EXIT
truncate -s $((${times} * size)) "$OUT.repeated"
for at in $(seq 0 ${times - 1}); do
  qemu-img convert -n --target-is-zero -f raw "$FROM" --target-image-opts \\
    "driver=raw,offset=$((at * size)),size=$size,file.filename=$(echo "$OUT" | sed 's/,/,,/g').repeated"
done
qemu-img convert -f raw -O qcow2 "$OUT.repeated" "$OUT"`.trim();

/** A disk without free space, of 1/16 of the size: this machine's programs, after zeros that hide the tar's header. */
const FULL_DISK = `(head -c 1M /dev/zero; tar -c /usr/bin /usr/lib) 2> /dev/null | head -c $(($(stat -c %s "$FROM") / 16)) > "$OUT"`;

/** The dictionary and blocks of `xz -6`, which Debian and FreeBSD publish. The fastest match finder saves minutes. */
const XZ = `xz -T2 --lzma2=preset=0,dict=8MiB -c "$FROM" > "$OUT"`;

const of = (disk: string, command: string, from = disk): Recipe => ({ from, command, disk });

export const RECIPES: Readonly<Record<string, Recipe>> = {
  "plain.qcow2": of("disk.raw", convert("qcow2")),
  "zlib.qcow2": of("disk.raw", convert("qcow2", " -c")),
  "optimized.vmdk": of("disk.raw", convert("vmdk", " -o subformat=streamOptimized")),
  "vm.ova": of("disk.raw", `tar -cf "$OUT" -C "$(dirname "$FROM")" optimized.vmdk`, "optimized.vmdk"),
  "raw.gz": of("disk.raw", `gzip -6 -c "$FROM" > "$OUT"`),
  "raw.zst": of("disk.raw", `zstd -q -3 -c "$FROM" > "$OUT"`),
  "small-6.raw.xz": of("small.raw", XZ),
  "dense.raw": of("dense.raw", FULL_DISK, "disk.raw"),
  // The dictionary and parts of `-mx=5` on many cores, with the fastest match finder.
  "dense.raw.7z": of("dense.raw", `7zz a -t7z -mx=1 -md=16m -mmt2 "$OUT" "$FROM"`),
  "tiny.qcow2": of("tiny.raw", convert("qcow2")),
  "tiny.qcow2.bz2": of("tiny.raw", `bzip2 -c "$FROM" > "$OUT"`, "tiny.qcow2"),
  "twofold.qcow2": { from: "disk.raw", command: repeated(2), disk: undefined },
};
