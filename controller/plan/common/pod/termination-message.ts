/**
 * Parses a worker's termination message (importer/contract/termination.ts). It is untrusted, since a user may have chosen the
 * image: each field is checked by type, and unknown fields are dropped.
 */
import { knownWarnings } from "../../../../importer/contract/disk-warnings.ts";
import { consequences, type ErrorCode } from "../../../../importer/contract/outcome.ts";
import { knownStage } from "../../../../importer/contract/stage.ts";
import {
  MAX_MESSAGE_LENGTH,
  knownFirmware,
  type TerminationMessage,
} from "../../../../importer/contract/termination.ts";
import { reportableThroughput } from "../../../../importer/contract/throughput.ts";
import { defined } from "../../../api/defined.ts";
import { isMap } from "../../../api/merge-patch.ts";
import { GROUP } from "../../../api/names.ts";

/** Labels that describe what is on a disk. */
const DISK_LABEL = /^(?:[\w.-]{1,200}\.)?kubevirt\.io\/[A-Za-z0-9](?:[\w.-]{0,61}[A-Za-z0-9])?$/;
const LABEL_VALUE = /^(?:[A-Za-z0-9](?:[\w.-]{0,61}[A-Za-z0-9])?)?$/;
/** Matches labels under cdi.kubevirt.io. They steer controllers, so an imported image may not set them. */
const CDI_LABEL = new RegExp(String.raw`^(?:.*\.)?${GROUP.replaceAll(".", String.raw`\.`)}/`);

/** Returns undefined unless the message is a JSON object within the size limit. */
export function parseTermination(text: string | undefined): TerminationMessage | undefined {
  if (text === undefined || Buffer.byteLength(text) > MAX_MESSAGE_LENGTH) return undefined;
  const parsed = parseObject(text);
  if (parsed === undefined) return undefined;
  const { scratchSpaceRequired, preallocationApplied, labels, message, code, terminal, diskSize } = parsed;
  const { requiredSize, sharedFilesystem, zerosWritten } = parsed;
  const firmware = knownFirmware(parsed["firmware"]);
  return {
    scratchSpaceRequired: scratchSpaceRequired === true,
    preallocationApplied: preallocationApplied === true,
    labels: readLabels(labels),
    message: typeof message === "string" ? message : undefined,
    code: isCode(code) ? code : undefined,
    ...(isSize(diskSize) ? { diskSize } : {}),
    ...(isSize(requiredSize) ? { requiredSize } : {}),
    ...(sharedFilesystem === true ? { sharedFilesystem } : {}),
    ...(zerosWritten === true ? { zerosWritten } : {}),
    ...defined({
      firmware,
      stage: knownStage(parsed["stage"]),
      throughput: reportableThroughput(parsed["throughput"]),
    }),
    ...("warnings" in parsed ? { warnings: knownWarnings(parsed["warnings"]) } : {}),
    ...(terminal === true ? { terminal } : {}),
  };
}

/**
 * True for a termination message whose JSON was cut off; the missing part might report a failure. This can happen when
 * sidecars are injected, because the kubelet divides 12 KiB of messages among a pod's containers.
 */
export function isTruncated(text: string | undefined): boolean {
  return text?.startsWith("{") === true && parseTermination(text) === undefined;
}

/**
 * Extracts the `[CODE]` at the end of a worker's error text. A worker that exits with a failure, so as to be restarted,
 * writes plain text instead of JSON with a `code` field. In a status, the controller's advice may follow.
 */
export function errorCodeIn(text: string): ErrorCode | undefined {
  const code = [...text.matchAll(/\[([A-Z_]+)](?=$|\. )/g)].at(-1)?.[1];
  return isCode(code) ? code : undefined;
}

/** Returns undefined unless the text is a JSON object. */
export function parseObject(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isMap(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function readLabels(value: unknown): Readonly<Record<string, string>> {
  if (!isMap(value)) return {};
  const entries = Object.entries(value).filter((entry): entry is [string, string] => {
    const [key, label]: [string, unknown] = entry;
    if (!DISK_LABEL.test(key) || CDI_LABEL.test(key)) return false;
    return typeof label === "string" && LABEL_VALUE.test(label);
  });
  return Object.fromEntries(entries);
}

function isSize(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value > 0;
}

function isCode(value: unknown): value is ErrorCode {
  return typeof value === "string" && Object.hasOwn(consequences, value);
}
