/**
 * The sources of a benchmark that names none: a generated image, as a file and over loopback HTTP.
 */
import path from "node:path";
import { Readable } from "node:stream";
import { MIB } from "../../formats/helpers/bytes.ts";
import { convert, TargetError } from "../../importer/index.ts";
import type { CommandIo } from "../output/command-io.ts";
import { showBytes } from "../output/units.ts";
import type { BenchSource } from "./bench-case.ts";
import { sampleDisk } from "./sample-disk.ts";
import { serveSample } from "./sample-server.ts";
import { temporaryDirectory, temporaryFailure } from "./temporary-directory.ts";

const DATA_BYTES = 512 * MIB;

/** Only the fastest peer for the file, so that the whole benchmark takes under a minute. */
const USUAL_PEERS = ["qemu-img -W -m 16"];

/**
 * @param hasNamedPeers the user has chosen the peers
 * @param cleanup stops the server and removes the image
 */
export async function sampleSources(
  parent: string,
  hasNamedPeers: boolean,
  cleanup: DisposableStack,
  { signal, env, stderr }: CommandIo,
): Promise<BenchSource[]> {
  const file = path.join(cleanup.use(temporaryDirectory(parent)).path, "sample.qcow2");
  stderr.write(
    `Generating a sample with ${showBytes(DATA_BYTES)} of data that compresses like a system disk.\n` +
      `It is kept in ${parent} and removed at the end.\n`,
  );
  const options = { format: "raw", outputFormat: "qcow2", compression: "zlib", compressionLevel: 1 } as const;
  await convert(Readable.from(sampleDisk(DATA_BYTES)), file, { ...options, signal, env }).catch((error: unknown) => {
    throw error instanceof TargetError ? temporaryFailure(error, parent) : error;
  });
  const { url } = cleanup.use(await serveSample(file));
  const common = { file, peerNames: hasNamedPeers ? undefined : USUAL_PEERS };
  return [
    { ...common, name: file, label: "generated sample, from a file" },
    // Unlike decant, the peers would send requests for loopback to a proxy.
    { ...common, name: url, label: "generated sample, over loopback HTTP", variables: { no_proxy: "*" } },
  ];
}
