/**
 * Gets a container image's environment, from which the PVC's labels are derived, when the kubelet has pulled the image.
 * A sidecar answers GET `/info` with `{"env":["NAME=value"]}`, or an init container has left a file with a line for each
 * variable. Both are untrusted and optional.
 */
import { readDocument } from "../../http/document.ts";
import type { HttpClient } from "../../http/http-client.ts";
import { SourceLocation } from "../../http/request/source-location.ts";
import { labelsFromEnvironment, type ImageLabels } from "../../contract/labels.ts";
import { SourceError } from "../../errors.ts";
import { readSharedFile } from "./shared-file.ts";

/** Linux allows a process an environment of 2 MiB by default, and JSON may double it. */
const MAX_RESPONSE_LENGTH = 4 * 1024 * 1024;

/** Further variables are ignored. */
const MAX_VARIABLES = 4096;

/**
 * @param endpoint the disk's URL, whose server is queried
 * @throws SourceError, UsageError, Interrupted; the caller only logs them
 */
export async function readImageLabels(endpoint: string, client: HttpClient): Promise<ImageLabels> {
  const location = SourceLocation.parse(endpoint);
  const info = SourceLocation.parse(new URL("/info", location.first).href);
  const { bytes } = await readDocument(client, info, { statuses: [200] }, MAX_RESPONSE_LENGTH);
  return labelsFromEnvironment(environmentOf(bytes));
}

/** @throws SourceError; the caller only logs it */
export function readLabelFile(path: string): ImageLabels {
  const bytes = readSharedFile(path, MAX_RESPONSE_LENGTH);
  if (bytes === undefined) throw new SourceError("SOURCE_NOT_FOUND", `${path} does not exist`);
  const lines = bytes.toString().split("\n", MAX_VARIABLES);
  // The limit may have cut the last value.
  return labelsFromEnvironment(bytes.length < MAX_RESPONSE_LENGTH ? lines : lines.slice(0, -1));
}

/** Returns an empty list for a malformed response. */
function environmentOf(bytes: Uint8Array): readonly string[] {
  const answer = parse(new TextDecoder().decode(bytes));
  const env = isRecord(answer) && Object.hasOwn(answer, "env") ? answer["env"] : undefined;
  if (!Array.isArray(env)) return [];
  return env.slice(0, MAX_VARIABLES).filter((variable): variable is string => typeof variable === "string");
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
