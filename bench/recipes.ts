/**
 * How each file of the corpus is made, and which disk it holds. A recipe is a line for `sh`: $FROM is the file that it is made
 * of, $OUT the new one.
 */

export interface Recipe {
  /** The input: a disk, or the output of another recipe. Undefined if the recipe needs none. */
  readonly from: string | undefined;
  readonly line: string;
  /** The disk that it decodes to, EMPTY for one without content; undefined: a disk that is not kept. */
  readonly disk: string | undefined;
}

/** Stands for the disk of an image that holds no data. */
export const EMPTY = "";

/** A filesystem, smaller ones for slow decoders, and an almost empty one: their shares of the corpus's size and content. */
export const DISKS: Readonly<Record<string, readonly [size: number, content: number]>> = {
  "disk.raw": [1, 1],
  "small.raw": [1 / 4, 1 / 4],
  "tiny.raw": [1 / 16, 1 / 16],
  "sparse.raw": [2, 1 / 6],
};

/** The filesystem's data is spread over this many places of a 1 TiB disk. */
const SPREAD_PARTS = 100;

const convert = (format: string, options = ""): string =>
  `qemu-img convert -f raw -O ${format}${options} "$FROM" "$OUT"`;
const empty = (size: string): Recipe => ({
  from: undefined,
  line: `qemu-img create -q -f qcow2 "$OUT" ${size}`,
  disk: EMPTY,
});

/** Blocks as large as qcow2's clusters, so that the disk has no more of them than it had. */
const SPREAD = `
blocks=$(($(stat -c %s "$FROM") / 65536)); part=$((blocks / ${SPREAD_PARTS} + 1)); step=$(((1 << 24) / ${SPREAD_PARTS}))
trap 'rm -f "$OUT.spread"' EXIT
truncate -s 1T "$OUT.spread"
for at in $(seq 0 ${SPREAD_PARTS - 1}); do
  dd if="$FROM" of="$OUT.spread" bs=64K count=$part skip=$((at * part)) seek=$((at * step)) conv=sparse,notrunc status=none
done
qemu-img convert -f raw -O qcow2 "$OUT.spread" "$OUT"`.trim();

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

/**
 * The clusters of a compact qcow2, written again as by a guest: copy-on-read allocates them in shuffled runs, so that
 * `qemu-img check` finds 27 % of them fragmented.
 */
const AGED = `
qemu-img create -q -f qcow2 -b "$FROM" -F qcow2 "$OUT"
qemu-img map --output=json "$FROM" | awk -F'[:,]' '
  BEGIN { srand(1) }
  /"data": true/ { for (at = $2; at < $2 + $4; at += 65536) { if (rand() < 0.27) key = rand(); printf "%.9f %d read -q %.0f 64k\\n", key, n++, at } }
' | sort -k1,1n -k2,2n | cut -d' ' -f3- | qemu-io -C -t unsafe -f qcow2 "$OUT" > /dev/null
qemu-img rebase -u -b "" "$OUT"`.trim();

/** A disk without free space, of 3/16 of the size: this machine's programs, after zeros that hide the tar's header. */
const FULL_DISK = `(head -c 1M /dev/zero; tar -c /usr/bin /usr/lib) 2> /dev/null | head -c $(($(stat -c %s "$FROM") * 3 / 16)) > "$OUT"`;

/**
 * Debian and FreeBSD publish `xz -6` (8 MiB), and Fedora CoreOS `xz -9` (64 MiB). A block is three dictionaries long.
 * The fastest match finder keeps both sizes, and saves many minutes.
 */
const xz = (dictionary: string): string => `xz -T2 --lzma2=preset=0,dict=${dictionary} -c "$FROM" > "$OUT"`;

const of = (disk: string, line: string, from = disk): Recipe => ({ from, line, disk });

export const RECIPES: Readonly<Record<string, Recipe>> = {
  "plain.qcow2": of("disk.raw", convert("qcow2")),
  "zlib.qcow2": of("disk.raw", convert("qcow2", " -c")),
  "zstd.qcow2": of("disk.raw", convert("qcow2", " -c -o compression_type=zstd")),
  "4k.qcow2": of("disk.raw", convert("qcow2", " -o cluster_size=4096")),
  "aged.qcow2": of("disk.raw", AGED, "plain.qcow2"),
  "optimized.vmdk": of("disk.raw", convert("vmdk", " -o subformat=streamOptimized")),
  "raw.gz": of("disk.raw", `gzip -6 -c "$FROM" > "$OUT"`),
  "raw.zst": of("disk.raw", `zstd -q -3 -c "$FROM" > "$OUT"`),
  "sparse.raw.gz": of("sparse.raw", `gzip -6 -c "$FROM" > "$OUT"`),
  "sparse-pigz.raw.gz": of("sparse.raw", `pigz -6 -c "$FROM" > "$OUT"`),
  "sparse.raw.zst": of("sparse.raw", `zstd -q -3 -c "$FROM" > "$OUT"`),
  "small-6.raw.xz": of("small.raw", xz("8MiB")),
  "full.raw": of("full.raw", FULL_DISK, "disk.raw"),
  "full.raw.gz": of("full.raw", `gzip -6 -c "$FROM" > "$OUT"`),
  "full-6.raw.xz": of("full.raw", xz("8MiB")),
  "full-9.raw.xz": of("full.raw", xz("64MiB")),
  // The dictionary and parts of `-mx=5` on many cores, with the fastest match finder.
  "full.raw.7z": of("full.raw", `7zz a -t7z -mx=1 -md=16m -mmt2 "$OUT" "$FROM"`),
  "qcow2.lz4": of("disk.raw", `lz4 -c "$FROM" > "$OUT"`, "plain.qcow2"),
  "small.qcow2": of("small.raw", convert("qcow2")),
  "small.qcow2.lzma": of("small.raw", `xz -2 -F lzma -c "$FROM" > "$OUT"`, "small.qcow2"),
  "small.qcow2.zip": of("small.raw", `zip -qj - "$FROM" > "$OUT"`, "small.qcow2"),
  "tiny.qcow2": of("tiny.raw", convert("qcow2")),
  "tiny.qcow2.bz2": of("tiny.raw", `bzip2 -c "$FROM" > "$OUT"`, "tiny.qcow2"),
  "twofold.qcow2": { from: "disk.raw", line: repeated(2), disk: undefined },
  "tenfold.qcow2": { from: "disk.raw", line: repeated(10), disk: undefined },
  "empty-15t.qcow2": empty("15T"),
  "spread-1t.qcow2": { from: "disk.raw", line: SPREAD, disk: undefined },
};
