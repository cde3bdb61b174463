/**
 * The text of `-h`, for the commands whose `--help` does not fit a screen of 24 lines.
 */
import type { Command } from "commander";

interface ShortHelp {
  /** A description of one line, by flag. */
  readonly options: Readonly<Record<string, string>>;
  /** The arguments of each example. */
  readonly examples: readonly string[];
}

const FOLLOW = { "--follow": "read parent images and VMDK extents" };
const SOURCE = {
  "--format": "the source format; default: detected",
  "--member": "the archive member that holds the disk",
  ...FOLLOW,
};
const CHECKS = {
  "--checksum": "expected checksum of the source as stored",
  "--verify": "read the target back and compare it",
};

const SHORT_HELP: Readonly<Record<string, ShortHelp>> = {
  "decant convert": {
    options: {
      ...SOURCE,
      "--all-disks": "convert every disk of a VM into a directory",
      "-O": "raw or qcow2; default: raw",
      "-c": "compress the qcow2",
      "--size": "grow the disk to this size, such as 10Gi",
      "--force": "replace an existing file, which is then lost",
      ...CHECKS,
    },
    examples: [
      "disk.qcow2 disk.raw",
      "-O qcow2 appliance.ova disk.qcow2",
      "--verify https://example.org/disk.qcow2.xz /dev/vg0/disk",
    ],
  },
  "decant inspect": {
    options: { ...SOURCE, "--json": "print one JSON object" },
    examples: ["appliance.ova", "--json https://example.org/disk.qcow2", "vi://vcenter.corp/dc1/vm/web"],
  },
  "decant map": {
    options: { ...SOURCE, "--json": "print JSON as qemu-img map does", "--svg": "write the map as an SVG image" },
    examples: ["disk.qcow2", "--json disk.qcow2", "--svg disk.svg disk.qcow2"],
  },
  "decant compare": {
    options: {
      ...FOLLOW,
      "--strict": "treat different sizes as a difference",
      "--ignore-excess": "ignore what <b> holds after the end of <a>",
      "--quiet": "print only warnings and errors",
    },
    examples: ["disk.qcow2 disk.raw", "--ignore-excess disk.qcow2 /dev/sdb"],
  },
  "decant bench": {
    options: {
      "--to": "the target: a new file, or a device to overwrite",
      "--runs": "measured runs",
      "--threads": "thread counts to measure, such as 1,2,4",
      "--peers": "other tools to measure: auto, none, or their names",
      "--json": "write all results as JSON",
      "--html": "write an HTML report with charts",
    },
    examples: ["", "disk.qcow2", "--to /mnt/test/disk.raw --html result.html disk.qcow2"],
  },
  "decant upload": {
    options: {
      "--namespace": "namespace; default: the context's",
      "--size": "size of a new DataVolume",
      "--storage-class": "storage class of a new DataVolume",
      "--volume-mode": "Filesystem or Block",
      "--archive": "unpack a tar into the volume as files",
      "--checksum": "expected checksum of the file",
      "--proxy-url": "the upload proxy",
      "--link": "print a link to the browser upload page",
    },
    examples: ["disk.qcow2 my-disk", "-n vms --size 40Gi appliance.ova my-disk", "--link --size 20Gi my-disk"],
  },
  "decant controller": {
    options: {
      "--kubeconfig": "kubeconfig file, for running outside the cluster",
      "--namespace": "namespace of the Lease",
      "--worker-image": "image of worker pods; default: the pod's own",
      "--max-imports": "maximum number of importer pods",
      "--verbosity": "log verbosity",
    },
    examples: ["", "--max-imports 4"],
  },
  "decant import": {
    options: {
      "--standalone": "run without a controller; the others need this",
      "--keep-existing": "succeed without an import if the volume holds a disk",
      "--force": "overwrite an existing disk, which is then lost",
      ...SOURCE,
      ...CHECKS,
    },
    examples: [
      "--standalone https://example.org/disk.qcow2",
      "--standalone --keep-existing https://example.org/disk.qcow2",
    ],
  },
  "decant worker": {
    options: { "--source": "the volume to clone", "--sender": "the pod that serves the volume" },
    examples: ["upload", "measure"],
  },
  "decant doctor": {
    options: { "--cluster": "check a cluster instead of this machine", "--context": "kubeconfig context" },
    examples: ["", "/mnt/disks", "--cluster"],
  },
};

/** Undefined if the command has only its full help. */
export function shortHelp(command: Command): string | undefined {
  const name = command.name();
  const help = SHORT_HELP[name];
  if (help === undefined) return undefined;
  const rows = Object.entries(help.options).map(([flag, text]) => {
    const option = command.options.find(({ short, long }) => flag === short || flag === long);
    if (option === undefined) throw new Error(`${name} has no option ${flag}`);
    return { flags: option.flags, text };
  });
  const width = Math.max(...rows.map(({ flags }) => flags.length));
  return `Usage: ${name} ${command.usage()}

${command.description()}

Common options:
${rows.map(({ flags, text }) => `  ${flags.padEnd(width)}  ${text}`).join("\n")}

Examples:
${help.examples.map((args) => `  ${name} ${args}`.trimEnd()).join("\n")}

See ${name} --help for the full help.
`;
}
