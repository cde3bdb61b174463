/**
 * `npm run bench`: benchmarks decant against other tools on a generated corpus and local servers, and checks the goals of goals.ts.
 * Results are saved to bench/results after each workload. It needs a quiet machine, and no test depends on its figures.
 */
import { hash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import { benchmark } from "../cmd/bench/benchmark.ts";
import type { BenchSource } from "../cmd/bench/benchmark.ts";
import { processIo } from "../cmd/output/command-io.ts";
import type { CommandIo } from "../cmd/output/command-io.ts";
import { defaultThreads } from "../importer/api/defaults.ts";
import { Interrupted } from "../importer/errors.ts";
import { consequences } from "../importer/contract/outcome.ts";
import { NO_CLOUD_METADATA } from "../test/support/isolation.ts";
import { backgroundLoad } from "./background-load.ts";
import { cacheFolder, Corpus, FULL, QUICK } from "./corpus.ts";
import { defaultThreadsUnder, openCpuQuota } from "./cpu-quota.ts";
import { goalTable, limitTable } from "./goal-table.ts";
import { chooseRows, DATA_ALONE, HTTP_CHECKSUM, nameOf, ROWS, ZLIB_NG } from "./goals.ts";
import type { Row } from "./goals.ts";
import { contendersBeside } from "./limits.ts";
import { pushDisk } from "./registry-image.ts";
import { Results } from "./result-file.ts";
import type { RunSettings } from "./result-file.ts";
import { withServers } from "./servers.ts";
import type { Servers } from "./servers.ts";
import { measureStartUp } from "./start-up.ts";
import { cannotBegin, judge } from "./verdict.ts";
import { benchmarkVolumes, VOLUME_ROWS, volumeRowName } from "./volume/volume-rows.ts";
import type { VolumeRow } from "./volume/volume-rows.ts";
import { VSPHERE_LOGIN } from "./vsphere.ts";
import { zlibNgPreload } from "./zlib-ng/zlib-ng.ts";

const ROOT = path.dirname(import.meta.dirname);
const DECANT = path.join(ROOT, "bin", "decant");
const SAMPLE = "images/qcow2/two-partitions.qcow2";
const STARTS = 20;
const USAGE = `Usage: npm run bench -- [options]

Benchmarks decant against the fastest other tools, and reports which goals hold.

  (no option)           a 4 GiB disk with 600 MB of files
  --quick               a 1 GiB disk and fewer rows; a few minutes
  --only zlib,registry  the rows of these names, or whose names contain one of them
  --only volume         the rows on a model of a network volume; they need root, cc, pkg-config and libfuse3-dev
  --runs 3              rounds; default 5, quick 2; at most 3 for the secondary rows
  --limits              also the portable decoders, and disk, decoder and network alone
  --to /var/tmp         the directory of the target; default /dev/shm, where no disk hides the cost

The zlib-ng row needs cc, and the absolute path of libz-ng.so.2 in $ZLIB_NG.
`;

interface Settings extends RunSettings {
  readonly rows: readonly Row[];
  readonly volumeRows: readonly VolumeRow[];
  /** Also measure the disk, decoder and network alone. */
  readonly withLimits: boolean;
}

// Debian keeps nginx and mkfs.ext4 where a user's PATH does not look.
Object.assign(process.env, NO_CLOUD_METADATA, VSPHERE_LOGIN);
process.env["PATH"] = [process.env["PATH"], "/usr/local/sbin", "/usr/sbin", "/sbin"].join(path.delimiter);
const settings = settingsOrHelp(process.argv.slice(2));
if (settings !== undefined) {
  const io = processIo();
  if (settings.rows.length > 0) await main(settings, io);
  if (settings.volumeRows.length > 0 && !io.signal.aborted) await benchmarkVolumes(settings.volumeRows, io.signal);
}

/** Undefined after printing the help or a usage error. */
function settingsOrHelp(args: readonly string[]): Settings | undefined {
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(USAGE);
    return undefined;
  }
  try {
    return readSettings(args);
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}`);
    process.exitCode = 2;
    return undefined;
  }
}

function readSettings(args: readonly string[]): Settings {
  const { values } = parseArgs({
    args: [...args],
    options: {
      quick: { type: "boolean", default: false },
      only: { type: "string", default: "" },
      runs: { type: "string" },
      to: { type: "string", default: "/dev/shm" },
      limits: { type: "boolean" },
    },
  });
  const isQuick = values.quick;
  const runs = Number(values.runs ?? (isQuick ? 2 : 5));
  if (!Number.isInteger(runs) || runs < 1) throw new Error("--runs must be a positive integer");
  const rows = chooseRows(ROWS, isQuick, values.only.split(","));
  const isFullRun = values.only === "" && !isQuick && process.getuid?.() === 0;
  const volumeNames = values.only.split(",").filter((name) => name.includes("volume"));
  const volumeRows = VOLUME_ROWS.filter(
    (row) => isFullRun || volumeNames.some((name) => volumeRowName(row).includes(name)),
  );
  if (rows.length + volumeRows.length === 0)
    throw new Error(`no workload matches ${values.only}; choose from: ${ROWS.map(nameOf).join(", ")}`);
  const command = ["npm run bench --", ...args].join(" ");
  const to = path.resolve(values.to);
  const withLimits = values.limits === true;
  return { size: isQuick ? QUICK : FULL, rows, volumeRows, runs, to, withLimits, threads: defaultThreads(), command };
}

async function main(settings: Settings, io: CommandIo): Promise<void> {
  const { rows, to } = settings;
  const corpus = new Corpus(settings.size, cacheFolder(process.env), say);
  for (const { image } of rows) corpus.make(image);
  const startUp = measureStartUp(DECANT, path.join(ROOT, SAMPLE), STARTS);
  const results = new Results(path.join(ROOT, "bench", "results"), settings, startUp);
  process.chdir(corpus.folder); // so that files have short names
  using folder = fs.mkdtempDisposableSync(path.join(to, "decant-bench-"));
  using onDisk = fs.mkdtempDisposableSync(path.join(corpus.folder, "target-"));
  const targetOf = ({ toDisk }: Row): string => path.join((toDisk === true ? onDisk : folder).path, "target.raw");
  try {
    const registry = path.join(corpus.folder, "registry");
    await withServers(corpus.folder, registry, new Set(rows.map(({ place }) => place)), async (servers) => {
      const { caFile } = servers;
      if (caFile !== undefined) Object.assign(process.env, { SSL_CERT_FILE: caFile, CURL_CA_BUNDLE: caFile });
      const stage: Stage = { settings, corpus, servers, registry, targetOf, io };
      const sources: string[] = []; // push everything before measuring
      for (const row of rows) sources.push(await sourceOf(row, stage));
      for (const [at, row] of rows.entries()) {
        say(`${nameOf(row)}, ${at + 1} of ${rows.length}`);
        await raceRow(row, sources[at] ?? "", stage, results);
      }
    });
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error;
    process.exitCode = consequences.INTERRUPTED.exit;
  }
  const { verdicts } = results;
  const file = path.relative(ROOT, results.save());
  const { columns } = io.stdout;
  io.stdout.write([goalTable(verdicts, startUp, columns), limitTable(verdicts), `${file}\n`].join("\n"));
}

interface Stage {
  readonly settings: Settings;
  readonly corpus: Corpus;
  readonly servers: Servers;
  /** The registry's folder. */
  readonly registry: string;
  readonly targetOf: (row: Row) => string;
  readonly io: CommandIo;
}

/** The source argument for decant and its peers. */
async function sourceOf({ image, place }: Row, { corpus, servers, registry }: Stage): Promise<string> {
  if (place === "local") return image;
  if (place === "nbd") return servers.nbd();
  if (place === "vsphere") return servers.vm();
  if (place === "registry") return await pushDisk(servers.registry(), registry, corpus.make(image), say);
  return servers.urlOf(image, place);
}

/** @throws Interrupted */
async function raceRow(row: Row, name: string, stage: Stage, results: Results): Promise<void> {
  const { command } = stage.settings;
  const runs = Math.min(stage.settings.runs, row.maxRuns);
  const hasQuota = row.place === "https 750m";
  const conditions = { threads: stage.settings.threads, load: await backgroundLoad() };
  try {
    using quota = hasQuota ? openCpuQuota(0.75) : undefined;
    if (quota !== undefined) conditions.threads = defaultThreadsUnder(quota, DECANT);
    const { threads } = conditions;
    const sources = [await benchSource(row, name, stage, { threads, cpuGroup: quota?.door ?? "" })];
    const options = {
      sources,
      to: stage.targetOf(row),
      runs,
      warmup: 1,
      threads: [threads],
      peers: undefined,
      command,
    };
    const report = await benchmark(options, stage.io, say);
    const [work] = report.works;
    if (work === undefined) throw new Error("a benchmark of one source has one work");
    results.add(judge(row, work, conditions), work, report);
  } catch (error) {
    if (error instanceof Interrupted) throw error;
    results.add(cannotBegin(row, error instanceof Error ? error.message : String(error), conditions));
  }
}

async function benchSource(
  row: Row,
  name: string,
  { corpus, settings, servers }: Stage,
  { threads, cpuGroup }: { readonly threads: number; readonly cpuGroup: string },
): Promise<BenchSource> {
  const [file, disk] = [corpus.make(row.image), corpus.diskOf(row.image)];
  return {
    name,
    file,
    isUncached: row.isUncached === true,
    expected: await corpus.digestOf(row.image),
    lines: [row.line],
    more: contendersBeside(row, { threads, isDiskKept: disk !== undefined, withLimits: settings.withLimits }),
    decantFlags: row.line === HTTP_CHECKSUM ? `--checksum ${hash("sha256", fs.readFileSync(file))} ` : "",
    variables: {
      FILE: file,
      DISK: disk ?? "",
      ALONE: row.line === DATA_ALONE ? corpus.make("plain.qcow2") : "",
      EXPORT: row.place === "vsphere" ? servers.urlOf(row.image, "https") : "",
      PRELOAD: row.line === ZLIB_NG ? zlibNgPreload(process.env["ZLIB_NG"], corpus.folder) : "",
      CPU_GROUP: cpuGroup,
    },
  };
}

function say(text: string): void {
  process.stderr.write(`${text}\n`);
}
