/**
 * The workloads of `npm run bench`, each with its peer and its goals.
 */
export const PLACES = ["local", "http", "http 100 ms", "https", "https 750m", "registry", "vsphere", "nbd"] as const;
/** Where the image lies; `100 ms`: each response starts that late; `750m`: under that CPU limit. */
export type Place = (typeof PLACES)[number];

export interface Row {
  /** A file of the corpus; in a registry what the layer holds. */
  readonly image: string;
  readonly place: Place;
  /** The line that decant is compared with, by its name in cmd/bench/peers.ts or limits.ts. */
  readonly line: string;
  readonly goal: Goal;
  /** decant's CPU time divided by the peer's. */
  readonly cpuAtMost: number;
  /** Bytes that the image itself makes a decoder keep. */
  readonly window: number;
  /** Bytes that each thread holds of an image whose blocks are decoded in parallel. */
  readonly perThread?: number;
  readonly maxRuns: number;
  /** The target is beside the corpus, whatever `--to` says. */
  readonly toDisk?: boolean;
  /** The source is not in the page cache. */
  readonly isUncached?: boolean;
  /** Included in --quick. */
  readonly isQuick: boolean;
}

/** `ratio`: the least peer time divided by decant's; `seconds`: the most that decant may take. */
export type Goal = { readonly ratio: number } | { readonly seconds: number };

/** The baseline for the 1 TiB image: the same data in a small image. */
export const DATA_ALONE = "decant over the data alone";
/** Counts as the same time, since two runs differ by a tenth. */
const SAME_TIME = 1.2;

const LOCAL = "qemu-img -W -m 16";
const HTTP = `curl; ${LOCAL}`;
export const HTTP_CHECKSUM = `curl; openssl; ${LOCAL}`;
export const EXPORT = `curl the export; ${LOCAL}`;
export const PIPE = "curl | decant";
export const NBDCOPY = "nbdcopy from qemu-nbd";
export const ZLIB_NG = `${LOCAL} with zlib-ng`;
const REGISTRY = "skopeo + tar + qemu-img -W -m 16";

const CPU_LOCAL = 1;
const CPU_NETWORK = 1.5;

/** The window of `zstd -3`, and the dictionary of `xz -2`. */
const WINDOW = 2 * 2 ** 20;

/** A thread's dictionary, one packed block and two decoded ones, for dictionaries of 8, 64 and 16 MiB. */
const [XZ_6, XZ_9, SEVEN_ZIP] = [64 * 2 ** 20, 512 * 2 ** 20, 192 * 2 ** 20];

/** Resident bytes with two threads, and what each further one may add. */
const MEMORY = 150e6;
const MEMORY_PER_THREAD = 12e6;

/** The time to convert the sample image, divided by that of `node -e 0`. */
export const START_RATIO = 2.5;

type Extra = Partial<Pick<Row, "line" | "cpuAtMost" | "window" | "perThread" | "toDisk" | "isUncached">>;
type QuickOrNot = "quick" | "full";

function row(when: QuickOrNot, image: string, place: Place, goal: number | Goal, extra: Extra = {}): Row {
  return {
    image,
    place,
    line: place === "local" ? LOCAL : place === "registry" ? REGISTRY : HTTP,
    goal: typeof goal === "number" ? { ratio: goal } : goal,
    cpuAtMost: place === "local" ? CPU_LOCAL : CPU_NETWORK,
    window: 0,
    maxRuns: Infinity,
    isQuick: when === "quick",
    ...extra,
  };
}

const MAIN_ROWS: readonly Row[] = [
  row("quick", "plain.qcow2", "http 100 ms", 1),
  row("quick", "zlib.qcow2", "http 100 ms", 2.3),
  row("full", "zlib.qcow2", "http 100 ms", 2, { line: HTTP_CHECKSUM }),
  row("quick", "raw.zst", "http 100 ms", 1.2, { line: "curl | zstd --sparse", window: WINDOW }),
  row("quick", "plain.qcow2", "https", 1.2),
  row("quick", "zlib.qcow2", "https", 2.3),
  row("full", "plain.qcow2", "https 750m", 1),
  row("full", "zlib.qcow2", "https 750m", 2),
  row("quick", "plain.qcow2", "local", 1),
  row("full", "plain.qcow2", "local", 1, { isUncached: true }),
  row("full", "plain.qcow2", "local", 1.2, { toDisk: true }),
  row("quick", "zlib.qcow2", "local", 2.8),
  row("full", "zlib.qcow2", "local", 1.3, { line: ZLIB_NG }),
  row("quick", "zstd.qcow2", "local", 1.6),
  row("quick", "raw.gz", "http", 2, { line: "curl | igzip | dd conv=sparse" }),
];

/** They get fewer rounds, which shortens a full run. */
const SECONDARY_ROWS: readonly Row[] = [
  row("quick", "small-6.raw.xz", "http", 1.3, { line: "curl | xz", perThread: XZ_6 }),
  row("full", "full-6.raw.xz", "local", 1, { line: "xz", perThread: XZ_6 }),
  row("full", "full-9.raw.xz", "local", 1, { line: "xz", perThread: XZ_9 }),
  row("full", "full.raw.7z", "local", 1, { line: "7zz | dd conv=sparse", perThread: SEVEN_ZIP }),
  row("full", "full.raw.gz", "local", 1, { line: "rapidgzip | dd conv=sparse" }),
  row("full", "sparse.raw.gz", "local", 6, { line: "igzip | dd conv=sparse" }),
  row("full", "sparse-pigz.raw.gz", "local", 6, { line: "igzip | dd conv=sparse" }),
  row("quick", "sparse.raw.zst", "local", 2, { line: "zstd --sparse", window: WINDOW }),
  row("full", "4k.qcow2", "http 100 ms", 0.8, { line: PIPE }),
  row("full", "aged.qcow2", "http 100 ms", 0.8, { line: PIPE }),
  row("full", "twofold.qcow2", "local", 1),
  row("full", "twofold.qcow2", "local", 1, { isUncached: true }),
  row("full", "tenfold.qcow2", "local", 1),
  row("quick", "zlib.qcow2", "registry", 2.5),
  row("quick", "optimized.vmdk", "vsphere", 2, { line: EXPORT }),
  row("quick", "plain.qcow2", "nbd", 0.8, { line: NBDCOPY }),
  row("full", "tiny.qcow2.bz2", "local", 1, { line: `lbzip2; ${LOCAL}` }),
  row("full", "small.qcow2.lzma", "local", 1, { line: `lzma; ${LOCAL}`, window: WINDOW }),
  row("full", "qcow2.lz4", "local", 1, { line: `lz4; ${LOCAL}` }),
  row("full", "small.qcow2.zip", "local", 1, { line: `unzip; ${LOCAL}` }),
  row("quick", "empty-15t.qcow2", "local", { seconds: 1 }),
  row("quick", "spread-1t.qcow2", "local", 1 / SAME_TIME, { line: DATA_ALONE, cpuAtMost: SAME_TIME }),
];

export const ROWS: readonly Row[] = [...MAIN_ROWS, ...SECONDARY_ROWS.map((one) => ({ ...one, maxRuns: 3 }))];

/** A workload's name, for `--only` and the tables. */
export function nameOf({ image, place, line, toDisk, isUncached }: Row): string {
  const words = [
    image,
    place,
    line === HTTP_CHECKSUM && "checksum",
    line === ZLIB_NG && "zlib-ng",
    isUncached && "uncached",
    toDisk && "to disk",
  ];
  return words.filter(Boolean).join(" ");
}

/** @param threads decant's */
export function memoryBound({ window, perThread = 0 }: Pick<Row, "window" | "perThread">, threads: number): number {
  return MEMORY + Math.max(0, threads - 2) * MEMORY_PER_THREAD + window + threads * perThread;
}

/** @param only selects the rows whose names contain one of these texts. A complete name selects only that row. */
export function chooseRows(rows: readonly Row[], isQuick: boolean, only: readonly string[]): Row[] {
  const names = new Set(rows.map(nameOf));
  const means = (part: string, name: string): boolean => (names.has(part) ? name === part : name.includes(part));
  const chosen = rows.filter((one) => only.some((part) => means(part, nameOf(one))));
  // A row that is named explicitly runs even with --quick.
  return only.every((part) => part === "") ? chosen.filter((one) => one.isQuick || !isQuick) : chosen;
}
