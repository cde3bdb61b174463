/**
 * Converts an image of the corpus to a raw file, with the code of `decant bench`.
 */
import fs from "node:fs";
import path from "node:path";
import type { Work } from "../cmd/bench/bench-report.ts";
import { benchmark } from "../cmd/bench/benchmark.ts";
import { noteOf } from "../cmd/bench/result-table.ts";
import { warmMemory } from "../cmd/bench/warm-memory.ts";
import { readMachine } from "../importer/system/machine/machine.ts";
import { defaultThreads, openCpuQuota } from "./cpu-quota.ts";
import { pushDisk } from "./registry-image.ts";
import { runOf, type Timings, type RowResult, type RunContext, type Workload } from "./row.ts";
import type { Place } from "./servers.ts";

export const EXPORT = "curl the export; qemu-img -W -m 16";
export const ARIA2 = "aria2c -x16; qemu-img -W -m 16";
export const NBDCOPY = "nbdcopy";
export const NBDKIT = "nbdkit curl + qemu-img -W -m 16";
/** As people type it, and with its fastest options. */
export const UNFLUSHED = ["qemu-img, no flush", "qemu-img -W -m 16, no flush"];

/** The commands of the peers that cmd/bench/peers.ts does not have. */
const MORE_PEERS = {
  // It needs no session and no lease, which favours it.
  [EXPORT]: `curl -sSfg --url "$EXPORT" -o "$SCRATCH/image" && qemu-img convert -W -m 16 -f vmdk -O raw "$SCRATCH/image" "$TARGET"`,
  // nbdkit does not take the server's CA from the environment.
  [NBDKIT]: `nbdkit -r -U - curl url="$SOURCE" cainfo="$CURL_CA_BUNDLE" --run 'qemu-img convert -W -m 16 -f qcow2 -O raw "$uri" "$TARGET"'`,
  [ARIA2]: `aria2c -q -x16 -s16 -k1M --file-allocation=none -d "$SCRATCH" -o image "$SOURCE" && qemu-img convert -W -m 16 -f qcow2 -O raw "$SCRATCH/image" "$TARGET"`,
  [NBDCOPY]: `nbdcopy "$SOURCE" "$TARGET"`,
  "qemu-img, no flush": `qemu-img convert -f qcow2 -O raw "$SOURCE" "$TARGET"`,
  "qemu-img -W -m 16, no flush": `qemu-img convert -W -m 16 -f qcow2 -O raw "$SOURCE" "$TARGET"`,
};

interface Conditions {
  /** In cores. */
  readonly cpuLimit?: number;
  readonly decantFlags?: string;
}

/** @param peers names from cmd/bench/peers.ts or from this file */
export function conversion(
  image: string,
  place: Place,
  peers: readonly string[],
  conditions: Conditions = {},
): Workload {
  const { cpuLimit, decantFlags = "" } = conditions;
  const more = Object.entries(MORE_PEERS)
    .filter(([name]) => peers.includes(name))
    .map(([name, command]) => {
      const whole = UNFLUSHED.includes(name) ? command : `${command} && sync "$TARGET"`;
      return { peer: name, name, command: whole, fileCommand: whole, writesDisk: true };
    });
  const measure = async (context: RunContext): Promise<RowResult> => {
    const { corpus, servers, folder, rounds, io } = context;
    using target = fs.mkdtempDisposableSync(path.join(folder, "target-"));
    using quota = cpuLimit === undefined ? undefined : openCpuQuota(cpuLimit);
    const source = {
      name: await locate(image, place, context),
      file: corpus.make(image),
      expected: await corpus.digestOf(image),
      peerNames: peers,
      more,
      decantFlags,
      variables: {
        EXPORT: place === "vsphere" ? servers.urlOf(image, "https") : "",
        // A spill file goes where the peers' temporary copies go.
        TMPDIR: folder,
        CPU_GROUP: quota?.procsFile ?? "",
      },
    };
    const options = {
      sources: [source],
      to: path.join(target.path, "disk.raw"),
      runs: rounds,
      warmup: 0,
      threads: [defaultThreads(quota)],
      peers: undefined,
      command: "",
    };
    warmMemory(corpus.runBytes, readMachine()); // `benchmark` does this only from the second run on
    const { works } = await benchmark(options, io, () => undefined);
    return { ...contendersOf(works[0]?.entries ?? [], peers), sourceBytes: fs.statSync(source.file).size };
  };
  return { source: { image, place }, measure };
}

/** @throws Error unless decant and every peer ran, and wrote the right disk */
export function contendersOf(entries: Work["entries"], peers: readonly string[]): RowResult {
  const contender = (name: string): Timings => {
    const entry = entries.find((one) => (name === "decant" ? one.peer : one.name) === name);
    if (entry === undefined) throw new Error(`${name}: not installed`);
    const failure = noteOf(entry);
    if (failure !== undefined) throw new Error(`${name}: ${failure}`);
    return { name, runs: entry.runs.map(runOf) };
  };
  return { decant: contender("decant"), peers: peers.map(contender) };
}

/** The source argument for decant and its peers. */
async function locate(image: string, place: Place, { corpus, servers, io }: RunContext): Promise<string> {
  if (place === "local") return corpus.make(image);
  if (place === "nbd") return servers.nbd();
  if (place === "vsphere") return servers.vm();
  if (place !== "registry") return servers.urlOf(image, place);
  const say = (text: string): void => io.stderr.write(`${text}\n`);
  return await pushDisk(servers.registry(), corpus.registryFolder, corpus.make(image), say);
}
