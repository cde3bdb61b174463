/**
 * Computes the worker's exit status and termination message. The caller writes the message.
 *
 * The message is one line of at most 4096 bytes, because the kubelet truncates longer ones, which breaks JSON. A result
 * is a JSON object with a fixed key order and no empty keys. A failure is plain text that ends with its code in
 * brackets. Failures that must not be restarted are JSON with exit status 0: a checksum mismatch and, under decant's
 * controller, every terminal error.
 */
import { FIRMWARES, type Firmware } from "../../formats/partitions/firmware.ts";
import { cutBytes } from "./cut-bytes.ts";
import { codeList, shortenWarnings, type ShownWarning } from "./disk-warnings.ts";
import { archiveAdvice, failureText, type FailureSite } from "./failure-text.ts";
import { consequences, errorCode, errorText, EXIT_OK, workerExit, type ErrorCode } from "./outcome.ts";
import type { Stage } from "./stage.ts";
import type { Throughput } from "./throughput.ts";
import { withoutSecrets } from "./without-secrets.ts";

export interface Ending {
  readonly exit: number;
  /** Undefined if no message is written. */
  readonly message: string | undefined;
  /** Keys of the labels that did not fit, for the log. */
  readonly droppedLabels: readonly string[];
}

export interface DiskFit {
  /** The disk's size in bytes. Set only if the filesystem had too little space for the requested size. */
  readonly diskSize?: number | undefined;
  /**
   * The PVC size, in bytes, that would hold the fully written disk. Set only if a sparse copy of a disk could outgrow
   * its filesystem.
   */
  readonly requiredSize?: number | undefined;
  /**
   * Set with `diskSize` or `requiredSize` if the filesystem is shared, as an NFS export is. The lack of space is then
   * caused by other files, and not by the PVC's size.
   */
  readonly sharedFilesystem?: true | undefined;
  /**
   * Set if the worker wrote zeros for many of the disk's holes on a block volume. The worker can skip holes only if the
   * storage class declares that unwritten blocks read as zeros.
   */
  readonly zerosWritten?: true | undefined;
}

/** CDI's keys in CDI's order, then decant's. */
export interface TerminationMessage extends DiskFit {
  readonly scratchSpaceRequired?: boolean | undefined;
  readonly preallocationApplied?: boolean | undefined;
  readonly deadlinePassed?: boolean | undefined;
  readonly vddkInfo?: { readonly Version: string; readonly Host: string } | undefined;
  readonly firmware?: Firmware | undefined;
  readonly stage?: Stage | undefined;
  readonly throughput?: Throughput | undefined;
  /** The warnings about the disk. They get the room that everything else leaves. */
  readonly warnings?: readonly ShownWarning[] | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly message?: string | undefined;
  readonly code?: ErrorCode | undefined;
  /** No restart will help. */
  readonly terminal?: true | undefined;
}

export interface ImportResult extends DiskFit {
  /** True only if preallocation was actually done. */
  readonly preallocationApplied: boolean;
  readonly labels?: Readonly<Record<string, string>>;
  readonly firmware?: Firmware | undefined;
  readonly stage?: Stage | undefined;
  readonly throughput?: Throughput | undefined;
  readonly warnings?: readonly ShownWarning[];
  readonly vddkInfo?: TerminationMessage["vddkInfo"];
}

/** The kubelet's limit for a termination message, in bytes. */
export const MAX_MESSAGE_LENGTH = 4096;

const COMPLETE = "Import Complete";

/** The texts of warnings extend a message to this length at most, because a pod of many containers has a lower limit. */
const ROOM_FOR_TEXTS = 2048;

export function knownFirmware(value: unknown): Firmware | undefined {
  return FIRMWARES.find((known) => known === value);
}

export function successEnding(result: ImportResult): Ending {
  return jsonEnding({ scratchSpaceRequired: false, ...result, message: COMPLETE });
}

/**
 * CDI's controller shows only `message`, so that names the warnings. It also searches that text for phrases, which an
 * image must not be able to supply, so the codes stand alone.
 */
export function successEndingForCdi({ warnings = [], ...result }: ImportResult): Ending {
  const plain = successEnding(result);
  if (warnings.length === 0) return plain;
  const message = `${COMPLETE}, with warnings: ${codeList(warnings)}`;
  const warned = jsonEnding({ scratchSpaceRequired: false, ...result, message });
  return warned.droppedLabels.length > plain.droppedLabels.length ? plain : warned;
}

export function keptEnding(): Ending {
  return jsonEnding({ message: "Existing Data Kept" });
}

/** Requests a restart with a scratch volume. */
export function scratchEnding(): Ending {
  return jsonEnding({ scratchSpaceRequired: true, preallocationApplied: false, message: COMPLETE });
}

/** A blank block volume without preallocation is untouched and gets no message. */
export function blankEnding(
  kind: "block" | "filesystem",
  preallocationApplied: boolean,
  diskFit: DiskFit = {},
): Ending {
  if (kind === "block" && !preallocationApplied) return { exit: EXIT_OK, message: undefined, droppedLabels: [] };
  return jsonEnding({ preallocationApplied, ...diskFit, message: COMPLETE });
}

export interface FailureOptions {
  /** Whether a terminal error is reported with exit status 0, which only decant's controller understands. */
  readonly exitsZeroIfTerminal: boolean;
  /** False under an older CDI, which would take a checksum mismatch that is reported with exit status 0 for success. */
  readonly knowsChecksums?: boolean;
  /** Strings to redact from the message. */
  readonly secrets: readonly string[];
}

/**
 * Added to the message of a failure that exits with status 0. If the cluster goes back to CDI, its controller may adopt
 * the pod and would take that status for a finished disk. These keys make CDI replace the pod instead:
 * `scratchSpaceRequired` works for an importer, and `deadlinePassed` for the receiver of an upload or clone. decant's
 * controller is not misled, because it checks for a failure before it reads these keys.
 */
const REPLACE_POD = { scratchSpaceRequired: true, deadlinePassed: true } as const;

/** The exit status and termination message for an error. */
export function failureEnding(error: unknown, site: FailureSite, options: FailureOptions): Ending {
  const { exitsZeroIfTerminal, knowsChecksums, secrets } = options;
  const code = errorCode(error);
  const exit = workerExit(code, exitsZeroIfTerminal, knowsChecksums);
  if (code === "INTERRUPTED") return { exit, message: undefined, droppedLabels: [] };
  const text = withoutSecrets(failureText(error, site), secrets);
  const suffix = ` [${code}]`;
  if (exit !== EXIT_OK) return textEnding(exit, text, suffix);
  const ours =
    exitsZeroIfTerminal && consequences[code].retry === "terminal" ? ({ code, terminal: true } as const) : {};
  return jsonEnding({ ...(site.leadsWithCause === true && REPLACE_POD), message: text, ...ours }, suffix);
}

/** Without a controller, a failure has the exit status and the text of the command line. */
export function standaloneEnding(error: unknown, { source }: FailureSite, secrets: readonly string[]): Ending {
  const advice = source === "http" ? archiveAdvice(error, source, "IMPORTER_CONTENTTYPE=archive") : "";
  const code = errorCode(error);
  return textEnding(consequences[code].exit, withoutSecrets(errorText(error, "job") + advice, secrets), ` [${code}]`);
}

function textEnding(exit: number, text: string, suffix: string): Ending {
  return { exit, message: fit(oneLine(text), suffix, (whole) => Buffer.byteLength(whole)), droppedLabels: [] };
}

/**
 * Encodes the JSON form within the limit: drops labels from the end, and truncates the message if that is not enough.
 * @param suffix appended to the message, and never truncated
 */
export function encodeMessage(
  fields: TerminationMessage,
  suffix = "",
): { readonly message: string; readonly droppedLabels: readonly string[] } {
  const bare = { ...fields, labels: undefined, warnings: undefined };
  const lengthWith = (message: string): number => Buffer.byteLength(serialise(bare, message));
  const message = fit(oneLine(fields.message ?? ""), suffix, lengthWith);
  const entries = Object.entries(fields.labels ?? {});
  const kept = countLabels(entries, MAX_MESSAGE_LENGTH - lengthWith(message));
  const labels = kept === 0 ? undefined : Object.fromEntries(entries.slice(0, kept));
  const droppedLabels = entries.slice(kept).map(([key]) => key);
  return { message: withWarnings({ ...bare, labels }, message, fields.warnings), droppedLabels };
}

function withWarnings(fields: TerminationMessage, message: string, all: readonly ShownWarning[] = []): string {
  const without = serialise(fields, message);
  if (all.length === 0) return without;
  const warnings = shortenWarnings(all, ROOM_FOR_TEXTS - Buffer.byteLength(`${without}"warnings":,`));
  const whole = serialise({ ...fields, warnings }, message);
  return Buffer.byteLength(whole) <= MAX_MESSAGE_LENGTH ? whole : without;
}

function jsonEnding(fields: TerminationMessage, suffix?: string): Ending {
  return { exit: EXIT_OK, ...encodeMessage(fields, suffix) };
}

/** JSON.stringify omits undefined values. */
function serialise(fields: TerminationMessage, message: string): string {
  const { scratchSpaceRequired, preallocationApplied, deadlinePassed, vddkInfo, labels, code, terminal } = fields;
  return JSON.stringify({
    scratchSpaceRequired,
    preallocationApplied,
    deadlinePassed,
    vddkInfo,
    diskSize: fields.diskSize,
    requiredSize: fields.requiredSize,
    sharedFilesystem: fields.sharedFilesystem,
    zerosWritten: fields.zerosWritten,
    firmware: fields.firmware,
    stage: fields.stage,
    throughput: fields.throughput,
    warnings: fields.warnings,
    labels,
    message: message === "" ? undefined : message,
    code,
    terminal,
  });
}

/** Counts the leading labels that fit in `room` bytes, including their JSON syntax. */
function countLabels(entries: readonly (readonly [string, string])[], room: number): number {
  let used = Buffer.byteLength(`"labels":{},`);
  for (const [index, [key, value]] of entries.entries()) {
    used += Buffer.byteLength(`${JSON.stringify(key)}:${JSON.stringify(value)}`) + (index === 0 ? 0 : 1);
    if (used > room) return index;
  }
  return entries.length;
}

/**
 * Truncates the text at a character boundary if necessary, and keeps the suffix.
 * @param lengthWith returns the size of the whole message with this text; JSON escapes take up to six bytes each
 */
function fit(text: string, suffix: string, lengthWith: (whole: string) => number): string {
  if (lengthWith(text + suffix) <= MAX_MESSAGE_LENGTH) return text + suffix;
  const bytes = Buffer.from(text).subarray(0, MAX_MESSAGE_LENGTH);
  let fits = 0;
  let tooLong = bytes.length + 1;
  while (tooLong - fits > 1) {
    const middle = Math.floor((fits + tooLong) / 2);
    if (lengthWith(cutBytes(bytes, middle) + suffix) <= MAX_MESSAGE_LENGTH) fits = middle;
    else tooLong = middle;
  }
  return cutBytes(bytes, fits) + suffix;
}

function oneLine(text: string): string {
  return text.replaceAll(/\r\n|\r|\n/g, " ");
}
