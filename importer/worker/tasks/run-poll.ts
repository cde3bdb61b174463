/**
 * The poll of a DataImportCron: reports a digest that changes when the source's image does, without downloading it.
 */
import type { Worker } from "../worker.ts";
import type { TerminationMessage } from "../../contract/termination.ts";
import { requireEndpoint, requireSource } from "../../contract/config.ts";
import { UsageError } from "../../errors.ts";
import { sourceDigest } from "../../sources/registry.ts";
import { workerSourceOptions } from "../source/open-worker-source.ts";
import { readSourceConfig } from "../source/source-secret.ts";

export async function runPoll(worker: Worker): Promise<TerminationMessage> {
  return { message: await pollDigest(worker) };
}

export async function pollDigest(worker: Worker): Promise<string> {
  const { env, engine, log, signal, mode } = worker;
  const config = readSourceConfig(worker);
  const kind = requireSource(config);
  if (kind === "none") throw new UsageError("a blank disk cannot be polled");
  const options = { config, servedName: undefined, env, decoding: engine, signal, log, mode };
  const digest = await sourceDigest(requireEndpoint(config), workerSourceOptions(kind, options), kind);
  log.info("polled the source", { digest });
  return digest;
}
