/**
 * Maps an error's code and stage to the termination message texts that controllers and their tests match on.
 *
 * The texts are CDI's, even where decant fails at another point: CDI detects a corrupt image when it converts, while
 * decant detects it in the first bytes, and both must report it alike. decant's own message is appended where CDI's
 * text says too little.
 */
import { STATUS_CODES } from "node:http";
import { parseUrl } from "../../formats/helpers/url.ts";
import { FormatError, type FormatErrorContext } from "../../formats/errors.ts";
import { wordRemedy } from "../../formats/remedy.ts";
import { KEEP_THIN } from "../options.ts";
import { SourceError, TargetError, type SourceErrorContext, type TargetErrorContext } from "../errors.ts";
import { errorCode, errorText, type ErrorCode } from "./outcome.ts";
import type { Phase } from "../phases.ts";
import { RECREATE_LARGER } from "./stage.ts";

export { IN_SETTINGS } from "../options.ts";

/**
 * Advice on keeping block volumes thinly provisioned. The controller adds it to the event that says that a worker had
 * to write zeros for a disk's holes.
 */
export const THIN_ADVICE = wordRemedy(KEEP_THIN, "cluster");

/**
 * A phase, or one of the worker's stages outside the phases:
 * - `start-up`: before the source is examined
 * - `choice`: selecting the source, and waiting for its ready file
 * - `connect`: opening the source, and its first request
 * - `blank`: creating a blank disk
 */
export type WorkerStep = "start-up" | "choice" | "connect" | "blank" | Phase;

export interface FailureSite {
  readonly stage: WorkerStep;
  readonly source: string;
  readonly contentType: string;
  readonly endpoint: string;
  /** Under decant's controller the cause comes first, and CDI's text follows for programs that match on it. */
  readonly leadsWithCause?: boolean;
  /** Set for a stage of a warm migration. After the first stage, editing the size no longer replaces the PVC. */
  readonly hasCheckpoint?: boolean;
}

/**
 * The FailureSite for errors outside an import. The stage `choice` is used because it adds no prefix to the message.
 */
export const NO_SITE: FailureSite = { stage: "choice", source: "", contentType: "", endpoint: "" };

type Facts = FormatErrorContext & SourceErrorContext & TargetErrorContext;

interface MessageRule {
  readonly codes: readonly ErrorCode[];
  readonly when?: (site: FailureSite, context: Facts) => boolean;
  /** @param own decant's message, with its causes and remedy */
  readonly text: (own: string, context: Facts, site: FailureSite) => string;
}

const PROCESS = "Unable to process data: ";
const INFO = `${PROCESS}Unable to obtain information about data source: `;
const SCRATCH = `${PROCESS}Unable to transfer source data to scratch space: `;
const TARGET_FILE = `${PROCESS}Unable to transfer source data to target file: `;
const DIRECTORY = `${PROCESS}Unable to transfer source data to target directory: `;
const CONVERT = `${PROCESS}Unable to convert source data to target format: `;
const RESIZE = `${PROCESS}Unable to resize disk image to requested size: `;
const REGISTRY = `${SCRATCH}Failed to read registry image: `;

const TOO_LARGE = "is larger than the reported available";

const CDI_WORDS =
  /^(?:virtual image size .*? available storage|no image found in image index .*? OS "\w*"|Failed to find VM disk image file in the container image|invalid checksum)/;

const REQUEST_FAILURES: readonly ErrorCode[] = [
  "SOURCE_NOT_FOUND",
  "SOURCE_DENIED",
  "SOURCE_TLS",
  "SOURCE_UNAVAILABLE",
];
const BROKEN_TRANSFERS: readonly ErrorCode[] = ["SOURCE_TRUNCATED", "SOURCE_CHANGED"];

/** The first matching row applies. Without one, decant's message is used alone. */
const MESSAGE_RULES: readonly MessageRule[] = [
  {
    codes: ["SOURCE_CHECKSUM"],
    text: (own, { algorithm, expected, actual, of }) => {
      const both = `expected ${text(algorithm)}:${text(expected)}, calculated ${text(algorithm)}:${text(actual)}`;
      const words = `checksum validation failed: checksum mismatch: ${both}`;
      // `of` is set if the failed checksum covers one part of the source, such as an image layer, and was not given by
      // the user. decant's own message is then appended, because it names that part.
      return of === undefined ? words : `${words}: ${own}`;
    },
  },
  {
    codes: ["TARGET_TOO_SMALL"],
    text: (own) => (own.includes(TOO_LARGE) ? own : `image ${TOO_LARGE} storage: ${own}`),
  },
  {
    codes: ["TARGET_NO_SPACE"],
    when: (_, { errno }) => errno === "EDQUOT",
    text: (own) => `unable to write to file: disk quota exceeded: ${own}`,
  },
  { codes: ["TARGET_NO_SPACE"], text: (own) => `unable to write to file: no space left on device: ${own}` },
  {
    codes: ["FORMAT_OUT_OF_BOUNDS"],
    when: (_, { field }) => field === "l1_size",
    text: (own) => `L1 size too big: ${own}`,
  },
  {
    codes: ["FORMAT_UNSUPPORTED"],
    when: ({ stage, source }, { platforms }) => stage === "connect" && source === "registry" && platforms !== undefined,
    text: (own) => `Error retrieving image: choosing image instance: ${own}`,
  },
  {
    codes: REQUEST_FAILURES,
    when: (site, { status, proxy }) => isInitialRequest(site, "http") && typeof status === "number" && proxy !== true,
    text: (own, { status, mirror, via, expired, retryAt }) => {
      const more = (mirror ?? via ?? expired ?? retryAt) === undefined ? "" : `: ${own}`;
      const known = STATUS_CODES[Number(status)];
      return `expected status code 200, got ${text(status)}. Status: ${text(status)}${known === undefined ? "" : ` ${known}`}${more}`;
    },
  },
  {
    codes: REQUEST_FAILURES,
    when: (site, { errno, proxy }) => {
      return isInitialRequest(site, "http") && proxy !== true && (errno === "ENOTFOUND" || errno === "EAI_AGAIN");
    },
    text: (own, _, { endpoint }) => `HTTP request errored: ${lookupFailed(endpoint)}: ${own}`,
  },
  {
    codes: REQUEST_FAILURES,
    when: (site) => isInitialRequest(site, "http"),
    text: (own) => `HTTP request errored: ${own}`,
  },
  {
    codes: REQUEST_FAILURES,
    when: (site) => isInitialRequest(site, "s3"),
    text: (own) => `could not get s3 object: ${own}`,
  },
  {
    codes: ["SOURCE_NOT_FOUND"],
    when: (site) => isInitialRequest(site, "gcs"),
    text: (own) => `storage: object doesn't exist: ${own}`,
  },
];

type Prefix = (code: ErrorCode, site: FailureSite) => string;

/** The message prefix for each stage. */
const PREFIXES: Readonly<Record<WorkerStep, Prefix>> = {
  "start-up": () => "",
  choice: () => "",
  connect: connectPrefix,
  blank: () => "Unable to create blank image: ",
  Info: infoPrefix,
  Transfer: transferPrefix,
  Convert: transferPrefix,
  Resize: () => RESIZE,
  Complete: (code, site) => (code === "SOURCE_CHECKSUM" ? transferPrefix(code, site) : PROCESS),
};

/** The whole message except the bracketed code. It may have several lines and any length. */
export function failureText(error: unknown, site: FailureSite): string {
  const code = errorCode(error);
  const context = contextOf(error);
  const words = MESSAGE_RULES.find(({ codes, when }) => codes.includes(code) && (when?.(site, context) ?? true));
  const own =
    errorText(error, site.leadsWithCause === true ? "cluster" : "underCdi") + archiveAdvice(error, site.source);
  const asCdi = (cause: string): string =>
    PREFIXES[site.stage](code, site) + (words?.text(cause, context, site) ?? cause);
  if (site.leadsWithCause !== true) return asCdi(own);
  const size = sizeToRequest(error);
  if (size !== undefined && site.hasCheckpoint === true)
    return `the disk does not fit on its volume, and needs a size of at least ${size}. So ${RECREATE_LARGER} (CDI: ${asCdi(own)})`;
  if (size !== undefined)
    return `the disk does not fit on its volume. Raise the DataVolume's size to at least ${size}, in its manifest, or with kubectl edit dv if it comes from a VM's template (CDI: ${asCdi(own)})`;
  // Programs written for CDI search for its stage prefix followed by its error text. So append that prefix, followed by
  // the part of decant's message that is in CDI's wording, if any.
  const matched = asCdi(CDI_WORDS.exec(own)?.[0] ?? "").replace(/: $/, "");
  return own + (own.includes(matched) ? "" : ` (CDI: ${matched})`);
}

/**
 * Stands in for a number in the advice on PVC size when the disk's size is unknown, because the stream was not read to
 * its end. Keep the margin equal to the one that `filesystemFor` adds.
 */
const SIZE_OF_STREAM = "the disk's uncompressed size (plus 10 % and 128Mi on a filesystem volume)";

/**
 * The PVC size that would fix the error, or undefined if a larger volume would not help. A TARGET_TOO_SMALL with an
 * errno means that the filesystem's limit on file size was hit, and a larger volume does not raise that limit.
 */
export function sizeToRequest(error: unknown): string | undefined {
  const { claim = SIZE_OF_STREAM, errno } = contextOf(error);
  return errorCode(error) === "TARGET_TOO_SMALL" && errno === undefined ? text(claim) : undefined;
}

/**
 * Advice to append if an archive holds no single disk, such as a volume of files that KubeVirt exported. Empty for any
 * other error.
 */
export function archiveAdvice(
  error: unknown,
  source: string,
  setting = "contentType: archive in a new DataVolume",
): string {
  const hasNoSingleDisk = errorCode(error) === "FORMAT_UNSUPPORTED" && contextOf(error).members !== undefined;
  return hasNoSingleDisk && source !== "registry" ? ` To unpack a tar of files instead, set ${setting}.` : "";
}

/** CDI opens a container image during the transfer, and reports an unavailable one as "failed to pull image". */
function connectPrefix(code: ErrorCode, { source }: FailureSite): string {
  if (source !== "registry") return `Unable to connect to ${source} data source: `;
  return isOfSource(code) ? `${REGISTRY}failed to pull image: ` : REGISTRY;
}

/**
 * The message prefix for an error that decant finds in an image's first bytes. CDI would find it at one of several
 * stages, depending on the kind of error, so this returns the prefix of that stage.
 */
function infoPrefix(code: ErrorCode, site: FailureSite): string {
  if (REQUEST_FAILURES.includes(code) || (site.source === "registry" && isOfSource(code)))
    return connectPrefix(code, site);
  if (code === "FORMAT_UNRECOGNISED" || BROKEN_TRANSFERS.includes(code)) {
    return `${INFO}could not process image header: `;
  }
  return isOfImage(code) ? CONVERT : INFO;
}

function transferPrefix(code: ErrorCode, site: FailureSite): string {
  if (site.contentType === "archive") {
    if (code === "SOURCE_CHECKSUM") return DIRECTORY;
    // CDI runs tar, which exits with status 2 for an unreadable archive. CDI's tests match on that text, so we imitate
    // it.
    return `${DIRECTORY}unable to untar files from endpoint: ${isOfImage(code) ? "exit status 2: " : ""}`;
  }
  if (code === "SOURCE_CHECKSUM") return SCRATCH;
  if (isOfSource(code) && site.source === "vddk") return TARGET_FILE;
  if (isOfSource(code))
    return site.source === "registry" ? connectPrefix(code, site) : `${SCRATCH}failed to pull image: `;
  return site.stage === "Transfer" && !isOfImage(code) ? TARGET_FILE : CONVERT;
}

function isOfSource(code: ErrorCode): boolean {
  return code.startsWith("SOURCE_") && code !== "SOURCE_CHECKSUM";
}

function isOfImage(code: ErrorCode): boolean {
  return code.startsWith("FORMAT_") || code === "TARGET_TOO_SMALL";
}

function isInitialRequest({ stage, source }: FailureSite, wanted: string): boolean {
  return source === wanted && (stage === "connect" || stage === "Info");
}

/** Shows only the parts of the endpoint that are not secret. */
function lookupFailed(endpoint: string): string {
  const url = parseUrl(endpoint);
  if (url === null) return "dial tcp: lookup: no such host";
  const { origin, pathname, hostname } = url;
  return `Get "${origin}${pathname}": dial tcp: lookup ${hostname}: no such host`;
}

function contextOf(error: unknown): Facts {
  const known = error instanceof FormatError || error instanceof SourceError || error instanceof TargetError;
  return known ? error.context : {};
}

function text(value: Facts[string]): string {
  return value === undefined ? "unknown" : String(value);
}
