/**
 * The tools that decant is compared with, and their commands for each kind of source. Every command syncs its target,
 * as decant does.
 *
 * Commands are for `sh`, and get names only through variables: $SOURCE is the image, $TARGET the output, $SCRATCH an
 * empty directory and $SIZE the disk size in bytes. nbdkit sets $uri for the command that it runs.
 */
import { chooseOutput } from "../../importer/targets/output/output.ts";
import type { Entry, LeftOut } from "./bench-report.ts";
import type { SinkKind } from "./sink.ts";
import { flagBeyondPeers, type SourceFlags } from "./source-flags.ts";
import { storageWords, unmatchedFlag, type StorageFlags } from "./storage-flags.ts";

/** The source that a command has to read. */
export interface Subject {
  readonly place: "file" | "http" | "registry" | "oci-archive" | "elsewhere";
  /** Whether the registry is on this machine. */
  readonly isLoopback: boolean;
  readonly wrappers: readonly string[];
  readonly format: string;
  /** In bytes; null if unknown until the stream ends. */
  readonly virtualSize: number | null;
  /** The source's URL must not appear on a command line. */
  readonly isSecret?: boolean;
  /** The user's source and network options. */
  readonly flags?: SourceFlags;
  readonly storage?: StorageFlags;
}

export interface Contender extends Pick<Entry, "name" | "peer"> {
  readonly command: string;
  /** The same command with a file as its target, to check the output when the real target discards it. */
  readonly fileCommand: string;
  /** False if it only decodes. */
  readonly writesDisk: boolean;
}

type PeerCommand = Omit<Contender, "fileCommand">;

interface Peer {
  /** Maps each required program to its Debian package. */
  readonly tools: Readonly<Record<string, string>>;
  /** Returns the commands, or the reason why the peer is skipped. */
  readonly commands: (subject: Subject, sink: SinkKind) => readonly PeerCommand[] | string;
}

const QEMU_IMG = { "qemu-img": "qemu-utils" } as const;
const NOT_IN_DEBIAN = "";
const NBDKIT = { nbdkit: "nbdkit" } as const;

/** Disables URL globbing, and restricts protocols so that a redirect cannot reach a local file. */
const CURL = `curl -sSfgL --proto =http,https --url "$SOURCE"`;

/** Takes the URL and options from a pipe, because every user of the machine can see a command line. */
const CONFIGURED_CURL = `printf %s "$CURL_CONFIG" | curl -sSfgL --proto =http,https -K -`;

/** Without `-U -`, which makes a private socket, nbdkit serves the image to anyone on port 10809 of every address. */
const NBDKIT_CURL = `nbdkit -r -U - curl url="$SOURCE"`;

const PEERS: Readonly<Record<string, Peer>> = {
  "qemu-img": { tools: QEMU_IMG, commands: qemuImgCommands },
  curl: { tools: { curl: "curl", ...QEMU_IMG }, commands: curlCommands },
  nbdkit: { tools: { ...NBDKIT, ...QEMU_IMG }, commands: nbdkitCommands },
  nbdcopy: { tools: { nbdcopy: "libnbd-bin", ...NBDKIT }, commands: nbdcopyCommands },
  igzip: { tools: { igzip: "isal" }, commands: decoderCommands("igzip", "gzip") },
  rapidgzip: { tools: { rapidgzip: NOT_IN_DEBIAN }, commands: decoderCommands("rapidgzip", "gzip", "-P 0 -dc") },
  gzip: { tools: { gzip: "gzip" }, commands: decoderCommands("gzip", "gzip") },
  zstd: { tools: { zstd: "zstd" }, commands: decoderCommands("zstd", "zstd") },
  xz: { tools: { xz: "xz-utils" }, commands: decoderCommands("xz", "xz", "-T0 -dc") },
  lbzip2: { tools: { lbzip2: "lbzip2" }, commands: decoderCommands("lbzip2", "bzip2") },
  bzip2: { tools: { bzip2: "bzip2" }, commands: decoderCommands("bzip2", "bzip2") },
  lzma: { tools: { lzma: "xz-utils" }, commands: decoderCommands("lzma", "lzma") },
  lz4: { tools: { lz4: "lz4" }, commands: decoderCommands("lz4", "lz4") },
  unzip: { tools: { unzip: "unzip" }, commands: archiveCommands("unzip", "zip", "-p") },
  "7zz": { tools: { "7zz": "7zip" }, commands: archiveCommands("7zz", "7z", "x -so") },
  skopeo: { tools: { skopeo: "skopeo", tar: "tar", ...QEMU_IMG }, commands: skopeoCommands },
};

/** The names that `--peers` accepts. */
export const PEER_NAMES: readonly string[] = Object.keys(PEERS);

/** Every program that a command runs, for the version report. */
export const PEER_TOOLS: readonly string[] = [
  ...new Set(Object.values(PEERS).flatMap(({ tools }) => Object.keys(tools))),
];

/** @param asked the requested peers; undefined selects all */
export function choosePeers(
  subject: Subject,
  sink: SinkKind,
  asked: readonly string[] | undefined,
  hasTool: (name: string) => boolean,
): { readonly contenders: readonly Contender[]; readonly leftOut: readonly LeftOut[] } {
  const contenders: Contender[] = [];
  const leftOut: LeftOut[] = [];
  for (const [peer, { tools, commands }] of Object.entries(PEERS)) {
    if (asked !== undefined && !asked.includes(peer)) continue;
    const found = commands(subject, sink);
    if (typeof found === "string") {
      leftOut.push({ peer, reason: found, ...(asked === undefined && { isIrrelevant: true }) });
      continue;
    }
    const missing = Object.entries(tools).filter(([tool]) => !hasTool(tool));
    const reason = obstacleTo(found, subject, sink) ?? (missing.length > 0 ? notInstalled(missing) : undefined);
    if (reason === undefined) contenders.push(...withFileCommands(found, commands(subject, "file")));
    else leftOut.push({ peer, reason });
  }
  return { contenders, leftOut };
}

function curl({ isSecret = false, flags = {} }: Subject): string {
  return isSecret || flagBeyondPeers(flags, false) !== undefined ? CONFIGURED_CURL : CURL;
}

/** Why commands that suit this kind of source cannot read this one as decant does. */
function obstacleTo(
  commands: readonly PeerCommand[],
  { place, isSecret = false, flags = {}, storage = {} }: Subject,
  sink: SinkKind,
): string | undefined {
  const isCurl = commands.every(({ command }) => command.includes(CONFIGURED_CURL));
  const reads = place !== "file" || commands.every(({ peer }) => peer === "qemu-img");
  const writes = sink === "null" || commands.some(({ command }) => command.includes("qemu-img convert"));
  const flag = flagBeyondPeers(flags, isCurl) ?? unmatchedFlag(storage, { reads, writes });
  if (flag !== undefined) return `cannot be given ${flag}`;
  return isSecret && !isCurl ? "its command line would show the URL's credentials or query" : undefined;
}

/** @param files the same contenders, in the same order */
function withFileCommands(found: readonly PeerCommand[], files: readonly PeerCommand[] | string): Contender[] {
  return found.map((one, at) => {
    const file = typeof files === "string" ? undefined : files[at];
    if (file === undefined) throw new Error(`${one.name} cannot write a file`);
    return { ...one, fileCommand: file.command };
  });
}

function notInstalled(missing: readonly (readonly [tool: string, packageName: string])[]): string {
  const [tools, packages] = [missing.map(([tool]) => tool), missing.map(([, name]) => name)];
  if (packages.includes(NOT_IN_DEBIAN)) return `not installed: pipx install ${tools.join(" ")}`;
  return `not installed: apt-get install ${packages.join(" ")}${tools.join() === packages.join() ? "" : ` (provides ${tools.join(", ")})`}`;
}

function contender(peer: string, name: string, command: string): PeerCommand {
  return { peer, name, command, writesDisk: true };
}

/** Two qemu-img variants: with its defaults, and with its fastest options. */
function qemuImgTwice(peer: string, name: string, wrap: (convert: string) => string, convert: Convert): PeerCommand[] {
  return ["", convert.fastest].map((options) => contender(peer, `${name}${options}`, wrap(convert.command(options))));
}

interface Convert {
  /** Its fastest options that give a valid output. */
  readonly fastest: string;
  command(options: string): string;
}

/** The qemu-img command for an image of this format. */
function qemuConvert({ format, place, storage }: Subject, sink: SinkKind, image: string): Convert {
  // -T does not apply to a download.
  const given = storageWords("qemu-img", sink, place === "file" ? storage : { ...storage, T: undefined });
  const flags = [...given, `-f ${format}`].join(" ");
  const output = storage?.output;
  // -W would put a VMDK's grains out of order.
  const fastest = chooseOutput(output?.request).format.layout.kind === "sequential" ? " -m 16" : " -W -m 16";
  const command = (options: string): string =>
    sink === "null"
      ? `qemu-img convert -n${options} ${flags} --target-image-opts ${image} "driver=null-co,size=$SIZE"`
      : `qemu-img convert${options} ${flags}${output ? "" : " -O raw"} ${image} "$TARGET" && sync "$TARGET"`;
  return { fastest, command };
}

/** Why qemu-img cannot use the null target, if it cannot. */
function sizeUnknown({ virtualSize }: Subject, sink: SinkKind): string | undefined {
  return sink === "null" && virtualSize === null ? "needs the disk size in advance" : undefined;
}

function qemuImgCommands(subject: Subject, sink: SinkKind): readonly PeerCommand[] | string {
  if (subject.place !== "file") return "local files only";
  if (subject.wrappers.length > 0) return "cannot decompress or unpack";
  const convert = qemuConvert(subject, sink, `"$SOURCE"`);
  return qemuImgTwice("qemu-img", "qemu-img", (command) => command, convert);
}

function curlCommands(subject: Subject, sink: SinkKind): readonly PeerCommand[] | string {
  if (subject.place !== "http") return "HTTP sources only";
  if (subject.wrappers.length > 0) return "cannot decompress or unpack";
  const image = `"$SCRATCH/image"`;
  const download = (command: string): string => `${curl(subject)} -o ${image} && ${command}`;
  return qemuImgTwice("curl", "curl; qemu-img", download, qemuConvert(subject, sink, image)).slice(1);
}

function nbdkitCommands(subject: Subject, sink: SinkKind): readonly PeerCommand[] | string {
  if (subject.place !== "http") return "HTTP sources only";
  if (subject.wrappers.length > 0) return "cannot decompress or unpack";
  const convert = qemuConvert(subject, sink, `"$uri"`);
  return qemuImgTwice("nbdkit", "nbdkit + qemu-img", (command) => `${NBDKIT_CURL} --run '${command}'`, convert);
}

function nbdcopyCommands({ place, wrappers, format }: Subject, sink: SinkKind): readonly PeerCommand[] | string {
  if (place !== "http" && place !== "file") return "local files and HTTP sources only";
  if (format !== "raw" || wrappers.length > 0) return "raw disks only";
  const target = sink === "null" ? "null:" : `--flush "$TARGET"`;
  if (place === "file") return [contender("nbdcopy", "nbdcopy", `nbdcopy "$SOURCE" ${target}${synced(sink)}`)];
  const command = `${NBDKIT_CURL} --run 'nbdcopy "$uri" ${target}${synced(sink)}'`;
  return [contender("nbdcopy", "nbdkit + nbdcopy", command)];
}

/** The tools cannot read from a pipe. They print every member, so the archive must hold only the image. */
function archiveCommands(tool: string, wrapper: string, flags: string): Peer["commands"] {
  const commands = decoderCommands(tool, wrapper, flags);
  return (subject, sink) => (subject.place === "file" ? commands(subject, sink) : "local files only");
}

/** Commands that run a decompressor and then write the disk. */
function decoderCommands(tool: string, wrapper: string, flags = "-dc"): Peer["commands"] {
  return (subject, sink) => {
    const { place, wrappers, format } = subject;
    if (place !== "http" && place !== "file") return "local files and HTTP sources only";
    if (wrappers.length !== 1 || wrappers[0] !== wrapper) return `${wrapper} files only`;
    const decode = `${tool} ${flags}`;
    const from = place === "file" ? `${decode} "$SOURCE"` : `${curl(subject)} | ${decode}`;
    const name = place === "file" ? tool : `curl | ${tool}`;
    if (format === "raw") return [writeRaw(tool, name, from, sink)];
    const unknown = sizeUnknown(subject, sink);
    if (unknown !== undefined) return unknown;
    const image = `"$SCRATCH/image"`;
    const convert = qemuConvert(subject, sink, image);
    return [
      ...qemuImgTwice(tool, `${name}; qemu-img`, (command) => `${from} > ${image} && ${command}`, convert).slice(1),
      { ...contender(tool, `${name} to /dev/null`, `${from} > /dev/null`), writesDisk: false },
    ];
  };
}

/**
 * zstd and xz write sparse output themselves; other tools need dd. A device keeps old data, so it gets the zeros too.
 */
function writeRaw(tool: string, name: string, from: string, sink: SinkKind): PeerCommand {
  if (sink === "null") return contender(tool, name, `${from} > /dev/null`);
  if (tool === "zstd") {
    const sparse = sink === "file" ? "--sparse" : "--no-sparse";
    const command = from.replace("zstd -dc", `zstd -q -d ${sparse} -c`);
    return contender(tool, `${name} ${sparse}`, `${command} > "$TARGET" && sync "$TARGET"`);
  }
  if (tool === "xz" && sink === "file") return contender(tool, name, `${from} > "$TARGET" && sync "$TARGET"`);
  const sparse = sink === "file" ? " conv=sparse" : "";
  const write = `dd of="$TARGET" bs=64K iflag=fullblock${sparse} status=none`;
  return contender(tool, `${name} | dd${sparse}`, `${from} | ${write} && sync "$TARGET"`);
}

function skopeoCommands(subject: Subject, sink: SinkKind): readonly PeerCommand[] | string {
  const { place, wrappers, isLoopback } = subject;
  if (place !== "registry" && place !== "oci-archive") return "container images only";
  if (wrappers.length > 0) return "cannot decompress the disk inside a layer";
  const unknown = sizeUnknown(subject, sink);
  if (unknown !== undefined) return unknown;
  // A local registry may use plain HTTP, which decant allows too.
  const plain = isLoopback ? " --src-tls-verify=false" : "";
  const unpack = `for blob in "$SCRATCH"/image/*; do tar -xf "$blob" -C "$SCRATCH" --no-same-owner disk ./disk 2> /dev/null; done`;
  const command = (convert: string): string =>
    `skopeo copy -q${plain} "$SOURCE" "dir:$SCRATCH/image" && { ${unpack}; set -- "$SCRATCH"/disk/*; ${convert}; }`;
  return qemuImgTwice("skopeo", "skopeo + tar + qemu-img", command, qemuConvert(subject, sink, `"$1"`)).slice(1);
}

function synced(sink: SinkKind): string {
  return sink === "null" ? "" : ` && sync "$TARGET"`;
}
