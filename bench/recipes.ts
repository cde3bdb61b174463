/**
 * How each file of the corpus is made, and which disk it holds. A recipe is a command for `sh`: $FROM is the file that it is made
 * of, $OUT the new one.
 */

export interface Recipe {
  /** The input: a disk, or the output of another recipe. */
  readonly from: string;
  readonly command: string;
  /** The disk that it decodes to. */
  readonly disk: string;
}

/** A filesystem, and smaller ones for slow decoders: their shares of the corpus's size and content. */
export const DISKS: Readonly<Record<string, readonly [size: number, content: number]>> = {
  "disk.raw": [1, 1],
  "small.raw": [1 / 4, 1 / 4],
  "tiny.raw": [1 / 16, 1 / 16],
};

const convert = (format: string, options = ""): string =>
  `qemu-img convert -f raw -O ${format}${options} "$FROM" "$OUT"`;

/**
 * A qcow2 as a guest leaves it: written in pieces of 256 KiB in a scattered order, with a snapshot that was taken halfway
 * and deleted later. Copy-on-read writes the pieces, and an odd multiplier shuffles them.
 */
const USED = `
count=$(($(stat -c %s "$FROM") / 262144))
fill() { for at in $(seq $1 $2); do echo "read -q $((at * 40503 % count * 256))k 256k"; done | qemu-io -C -t unsafe "$OUT" > /dev/null; }
qemu-img create -f qcow2 -F raw -b "$FROM" "$OUT"
fill 1 $((count / 2))
qemu-img snapshot -c halfway "$OUT"
fill $((count / 2)) $count
qemu-img snapshot -d halfway "$OUT"
qemu-img rebase -u -b "" "$OUT"`;

const GZIP = `gzip -6 -c "$FROM" > "$OUT"`;
const ZSTD = `zstd -q -3 -c "$FROM" > "$OUT"`;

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
  "used.qcow2": of("disk.raw", USED),
  "used.qcow2.zst": of("disk.raw", ZSTD, "used.qcow2"),
  "raw.gz": of("disk.raw", GZIP),
  "raw.zst": of("disk.raw", ZSTD),
  "small.raw.gz": of("small.raw", GZIP),
  "small.raw.zst": of("small.raw", ZSTD),
  "small-6.raw.xz": of("small.raw", XZ),
  "dense.raw": of("dense.raw", FULL_DISK, "disk.raw"),
  // The dictionary and parts of `-mx=5` on many cores, with the fastest match finder.
  "dense.raw.7z": of("dense.raw", `7zz a -t7z -mx=1 -md=16m -mmt2 "$OUT" "$FROM"`),
  "tiny.qcow2": of("tiny.raw", convert("qcow2")),
  "tiny.qcow2.bz2": of("tiny.raw", `bzip2 -c "$FROM" > "$OUT"`, "tiny.qcow2"),
  "empty.raw": of("empty.raw", `truncate -r "$FROM" "$OUT"`, "tiny.raw"),
  "empty.qcow2": of("empty.raw", convert("qcow2")),
};
