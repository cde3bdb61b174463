/**
 * The poll of a DataImportCron: reports a digest that changes when the source's image does, without downloading it.
 */
import type { Worker } from "./run-worker.ts";
import type { TerminationMessage } from "../contract/termination.ts";
import { readConfig, requireEndpoint, requireSource } from "../contract/config.ts";
import { readSecretHeaders } from "./secret-headers.ts";
import { UsageError } from "../errors.ts";
import { sourceDigest } from "../sources/registry.ts";
import { workerSourceOptions } from "./open-worker-source.ts";

export async function runPoll({ env, paths, engine, log, signal }: Worker): Promise<TerminationMessage> {
  const config = readConfig(env, readSecretHeaders(paths.extraHeaders));
  const kind = requireSource(config);
  if (kind === "none") throw new UsageError("a blank disk cannot be polled");
  const options = { config, servedName: undefined, env, decoding: engine, signal, log };
  const digest = await sourceDigest(requireEndpoint(config), workerSourceOptions(kind, options), kind);
  log.info("polled the source", { digest });
  return { message: digest };
}
