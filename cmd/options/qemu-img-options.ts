/**
 * The options of `qemu-img convert`, translated to what their users mean.
 */
import fs from "node:fs";
import { InvalidArgumentError, Option, type Command } from "commander";
import { quoted } from "../../formats/archives/shown-names.ts";
import {
  DEFAULT_OUTPUT_FORMAT,
  isBareDisk,
  OUTPUT_FORMAT_NAMES,
  outputFormats,
} from "../../formats/output/registry.ts";
import { parseQuantity } from "../../importer/api/size.ts";
import { withBinaryUnit } from "../../importer/contract/quantity.ts";
import { storageRemedy } from "../../importer/api/target-names.ts";
import { UsageError } from "../../importer/errors.ts";
import type { ConvertOptions } from "../../importer/index.ts";
import { osPath } from "../../importer/system/os-path.ts";
import { ATTRIBUTES_HELP, creationOptions, takeAttributes } from "./attribute-options.ts";
import { CommonOption } from "./short-help.ts";

const OUTPUT_FORMATS = [...OUTPUT_FORMAT_NAMES, "host_device"] as const;
const COMPRESSIONS = ["zlib", "zstd"] as const;
const PREALLOCATIONS = ["off", "falloc", "full"] as const;
const DIRECT_MODES = ["none", "off", "directsync"];
const CACHE_MODES = [...DIRECT_MODES, "writeback", "writethrough", "unsafe"];

const FORMAT_OPTIONS = OUTPUT_FORMAT_NAMES.flatMap((name) => {
  const named = outputFormats.filter((one) => one.name === name);
  const keys = new Set(named.flatMap(({ options }) => Object.keys(options)));
  const subformats = named.length > 1 ? [`subformat=${named.map(({ subformat }) => subformat).join(" or ")}`] : [];
  return keys.size === 0 ? [] : [`${name}: ${[...subformats, ...keys].join(", ")}`];
});

export interface QemuImgFlags {
  readonly O?: (typeof OUTPUT_FORMATS)[number];
  readonly c?: true;
  readonly o?: readonly string[];
  readonly S?: number;
  readonly t?: string;
  readonly T?: string;
  readonly r?: number;
  readonly W?: true;
  readonly m?: string;
  readonly n?: true;
}

export function outputFormatOption(): Option {
  return new CommonOption(
    "-O <format>",
    "the output format; default: raw, but a target that is named like another format is refused",
    `${OUTPUT_FORMAT_NAMES.join(", ")}; default: raw`,
  )
    .choices(OUTPUT_FORMATS)
    .argParser((name) => {
      if (OUTPUT_FORMATS.some((known) => known === name)) return name;
      throw new InvalidArgumentError(
        `decant writes only ${OUTPUT_FORMAT_NAMES.join(", ")}; a VHD is vpc. Use qemu-img convert for other formats.`,
      );
    });
}

export function compressOption(): Option {
  return new CommonOption(
    "-c",
    "compress the qcow2's clusters: with zlib, or with -o compression_type=zstd",
    "compress the qcow2",
  );
}

export function preallocateOption(): Option {
  return new Option("--preallocate <mode>", "allocate the whole disk instead of leaving it sparse")
    .choices(PREALLOCATIONS)
    .default("off");
}

export function directOption(): Option {
  return new Option("--direct", "bypass the page cache (O_DIRECT)");
}

export function targetCacheOption(): Option {
  return new Option("-t <cache>", "the first three modes mean --direct; no mode skips the final flush").choices(
    CACHE_MODES,
  );
}

export function sourceCacheOption(): Option {
  const help = "the first three modes read local images with O_DIRECT, for storage that another host may have written";
  return new Option("-T <cache>", help).choices(CACHE_MODES);
}

export function isDirectMode(cache = ""): boolean {
  return DIRECT_MODES.includes(cache);
}

export function addQemuImgOptions(command: Command): Command {
  return command
    .optionsGroup("Options of qemu-img convert:")
    .option(
      "-o <options>",
      `preallocation=MODE, ${ATTRIBUTES_HELP}, compression_type=zlib or zstd, or an option of the output format. ${FORMAT_OPTIONS.join("; ")}`,
      creationOptions,
    )
    .option("-S <size>", "0 means --preallocate full; any other size leaves the disk sparse", (size: string) =>
      parseQuantity(size),
    )
    .addOption(targetCacheOption())
    .option("-n", "require the target to be an existing block device")
    .addOption(sourceCacheOption())
    .addOption(
      new Option("-r <rate>", "limit reads and also writes, unlike --limit-rate; 10M is binary, and 0 is no limit")
        .argParser((rate) => parseQuantity(withBinaryUnit(rate)))
        .conflicts("limitRate"),
    )
    .option("-W", "no effect: decant chooses the order of writes")
    .option("-m <count>", "no effect: see --threads", (count: string) => {
      if (/^[1-9]\d*$/.test(count)) return count;
      throw new InvalidArgumentError("It must be a positive number.");
    });
}

/** Replaces qemu-img's flags by the library's options. @throws UsageError */
export function fromQemuImg<Flags extends ConvertOptions>(
  {
    O: format,
    c: compresses,
    o: creation = [],
    S: sparse,
    t: cache,
    n,
    T: sourceCache,
    r: rate,
    W: _W,
    m: _m,
    ...flags
  }: Flags & QemuImgFlags,
  target: string,
): Omit<Flags, keyof QemuImgFlags> & ConvertOptions {
  if ((n === true || format === "host_device") && target !== "null:" && !isDevice(target)) {
    throw new UsageError(`${n === true ? "-n" : "-O host_device"} needs a block device, which ${target} is not`, {
      remedy:
        storageRemedy(target) ??
        "Check the name. To write a file, omit that option; --force replaces an existing one, whose contents and size are lost.",
    });
  }
  let { preallocate } = flags;
  let compression: ConvertOptions["compression"] = "zlib";
  const { attributes, others } = takeAttributes(creation);
  const outputFormat = format === undefined || format === "host_device" ? DEFAULT_OUTPUT_FORMAT : format;
  const formatOptions: [name: string, value: string][] = [];
  for (const option of others) {
    const [, name = "", value = "on"] = /^([^=]*)(?:=(.*))?$/s.exec(option) ?? [];
    const type = COMPRESSIONS.find((one) => format === "qcow2" && option === `compression_type=${one}`);
    if (type === "zstd" && compresses !== true) throw new UsageError("-o compression_type=zstd needs -c");
    const mode = PREALLOCATIONS.find((one) => option === `preallocation=${one}`);
    compression = type ?? compression;
    preallocate = mode ?? preallocate;
    if ((type ?? mode) !== undefined) continue;
    if (OUTPUT_FORMATS.some((one) => one === option))
      throw new UsageError("-o takes creation options, not a format", {
        remedy: `Write -O ${option}, with a capital O.`,
      });
    // qemu-img takes a bare name as a switch, but a bare disk has none.
    const hasSwitches = outputFormats.some((one) => one.name === outputFormat && !isBareDisk(one));
    if (!option.includes("=") && !(hasSwitches && /^\w+$/.test(option))) {
      throw new UsageError(`-o ${quoted(option)} is not supported for ${outputFormat}`, {
        remedy: "The target is the second argument.",
      });
    }
    formatOptions.push([name, value]);
  }
  return {
    ...flags,
    ...attributes,
    outputFormat: format && outputFormat,
    formatOptions: Object.fromEntries(formatOptions),
    compression: compresses === true ? compression : undefined,
    preallocate: sparse === 0 ? "full" : preallocate,
    direct: flags.direct === true || isDirectMode(cache),
    limitRate: rate || flags.limitRate,
    limitWriteRate: rate || undefined,
    directSource: isDirectMode(sourceCache),
  };
}

function isDevice(name: string): boolean {
  return fs.existsSync(osPath(name)) && fs.statSync(osPath(name)).isBlockDevice();
}
