/**
 * Gets the PVC labels of the disk's container image. They are optional, so a failure does not fail the import.
 */
import { httpOptionsOf } from "../../api/connection.ts";
import type { WorkerConfig } from "../../contract/config.ts";
import { labelsFromEnvironment, type ImageLabels } from "../../contract/labels.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import type { Source } from "../../sources/source.ts";
import { orInterrupted } from "../../system/or-interrupted.ts";
import type { Log } from "../log.ts";
import { connectionOf, withConnection } from "./connection.ts";
import { readImageLabels, readLabelFile } from "./image-info.ts";

/**
 * The idle timeout of the request that asks the sidecar for the container image's labels. It is short, because the
 * labels are optional and the sidecar responds either at once or never.
 */
const LABELS_STALL_MS = 5000;

/** Undefined if the source is not a container image. */
export function labelReader({ environment }: Source, config: WorkerConfig): (() => Promise<ImageLabels>) | undefined {
  if (environment !== undefined) return () => Promise.resolve(labelsFromEnvironment(environment));
  const { imageRoot, envFile } = config;
  if (imageRoot !== undefined && envFile !== undefined) return async () => readLabelFile(envFile);
  if (config.source !== "http" || !config.nodePull) return undefined;
  return () => nodePullLabels(config.endpoint, withConnection(httpOptionsOf(config.options, {}), connectionOf(config)));
}

async function nodePullLabels(endpoint: string, http: HttpOptions): Promise<ImageLabels> {
  const { HttpClient } = await import("../../http/http-client.ts");
  const client = new HttpClient({ ...http, stallMs: Math.min(http.stallMs, LABELS_STALL_MS) });
  try {
    return await readImageLabels(endpoint, client);
  } finally {
    client.close();
  }
}

/**
 * @param ask undefined if the source is not a container image
 * @param signal on abort, the finished disk is reported without labels
 */
export async function fetchLabels(
  ask: (() => Promise<ImageLabels>) | undefined,
  log: Log,
  signal: AbortSignal,
): Promise<Readonly<Record<string, string>>> {
  if (ask === undefined) return {};
  try {
    const { labels, refused } = await orInterrupted(ask(), signal, () => undefined);
    if (refused.length > 0)
      log.warn("skipped image environment variables that are not valid labels", { keys: refused });
    return labels;
  } catch (error) {
    log.error("cannot read the image's labels", error);
    return {};
  }
}
