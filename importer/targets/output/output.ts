/**
 * An output format together with the settings that the user chose for it.
 */
import { quoted } from "../../../formats/archives/shown-names.ts";
import { COMPRESSION_LEVELS, type Compression } from "../../../formats/codecs/cluster-encoder.ts";
import type { FormatOptions, OutputFormat } from "../../../formats/output/output-format.ts";
import { DEFAULT_OUTPUT_FORMAT, outputFormats, type OutputFormatName } from "../../../formats/output/registry.ts";
import { advise, option, type Remedy } from "../../../formats/remedy.ts";
import { TargetError, UsageError } from "../../errors.ts";
import { OPTION } from "../../options.ts";

export interface Output {
  readonly format: OutputFormat;
  readonly options: FormatOptions;
  readonly compression: Compression | undefined;
}

/** How threads compress a format's blocks, as plain data that can be sent to them. */
export interface BlockSpec {
  /** The index in the registry of output formats. */
  readonly format: number;
  readonly size: number;
  readonly compression: Compression;
}

/** As in the library's options. */
export interface OutputRequest {
  readonly outputFormat?: OutputFormatName | undefined;
  readonly formatOptions?: Readonly<Record<string, string>> | undefined;
  readonly compression?: Compression["type"] | undefined;
  readonly compressionLevel?: number | undefined;
}

/** @throws UsageError if the format lacks what is asked for */
export function chooseOutput(request: OutputRequest = {}): Output {
  const { outputFormat: name = DEFAULT_OUTPUT_FORMAT, formatOptions: { subformat, ...given } = {} } = request;
  const named = outputFormats.filter((one) => one.name === name);
  const format = subformat === undefined ? named[0] : named.find((one) => one.subformat === subformat);
  if (format === undefined) {
    throw new UsageError(`decant does not write the subformat ${quoted(String(subformat))} of ${name}`, {
      remedy: [formatsAdvice(named), " qemu-img convert writes the others."],
    });
  }
  const options = Object.fromEntries(Object.entries(format.options).map(([key, rule]) => [key, rule.default]));
  for (const [key, text] of Object.entries(given)) {
    const rule = Object.hasOwn(format.options, key) ? format.options[key] : undefined;
    const value = rule?.parse(text);
    if (value === undefined) {
      const subject = { command: "-o", library: "the format option" };
      throw new UsageError(advise`${subject} ${quoted(`${key}=${text}`)} is not supported for ${name}`, {
        remedy: rule === undefined ? "Omit it, or use qemu-img convert." : `Use ${rule.expected}, or qemu-img convert.`,
      });
    }
    options[key] = value;
  }
  const compression = compressionOf(format, request);
  const conflict = format.conflictIn?.(options, compression);
  if (conflict !== undefined) throw new UsageError(conflict);
  return { format, options, compression };
}

/** How a user asks for each of these formats. */
export function formatsAdvice(formats: readonly OutputFormat[]): Remedy {
  return formats.map((one, index) => advise`${index === 0 ? "" : " "}For a ${one.title}, use ${spellingOf(one)}.`);
}

function spellingOf(format: OutputFormat): Remedy {
  const { name, subformat } = format;
  if (outputFormats.find((one) => one.name === name) === format) return option(`-O ${name}`, `outputFormat: "${name}"`);
  return option(
    `-O ${name} -o subformat=${subformat}`,
    `outputFormat: "${name}" with formatOptions: { subformat: "${subformat}" }`,
  );
}

/** The size that a disk has in the format. @throws TargetError TARGET_TOO_SMALL */
export function sizeIn({ format, options }: Output, size: number): number {
  const [{ title, sizeUnit }, maxSize] = [format, format.maxSize(options)];
  // The formats that round have no form for a disk without sectors.
  const rounded = sizeUnit === 1 ? size : Math.max(1, Math.ceil(size / sizeUnit)) * sizeUnit;
  if (rounded <= maxSize) return rounded;
  throw new TargetError(
    "TARGET_TOO_SMALL",
    `the disk does not fit in a ${title}, which holds at most ${maxSize} bytes`,
    {
      remedy: "Choose another output format.",
      context: { size, capacity: maxSize },
    },
  );
}

export function blocksOf({ format, options, compression }: Output): BlockSpec | undefined {
  const size = format.compression?.blockSize(options);
  return compression && size !== undefined ? { format: outputFormats.indexOf(format), size, compression } : undefined;
}

function compressionOf(format: OutputFormat, request: OutputRequest): Compression | undefined {
  const { types, isAlways = false } = format.compression ?? {};
  const { compression: type = isAlways ? types?.[0] : undefined, compressionLevel: level } = request;
  if (type === undefined) {
    if (level !== undefined) throw new UsageError(advise`${OPTION.compressionLevel} needs ${OPTION.compress}`);
    return undefined;
  }
  if (types === undefined)
    throw new UsageError(advise`${OPTION.compress} needs ${OPTION.qcow2}: a ${format.title} cannot be compressed`);
  if (!types.includes(type)) throw new UsageError(`a ${format.title} cannot be compressed with ${type}`);
  const { usual, most } = COMPRESSION_LEVELS[type];
  if (level !== undefined && (level < 1 || level > most))
    throw new UsageError([OPTION.compressionLevel, ` must be from 1 to ${most} for ${type}`]);
  return { type, level: level ?? usual };
}
