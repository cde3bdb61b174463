/**
 * The poll of a DataImportCron: reports a digest that changes when the source's image does, without downloading it.
 */
import type { Worker } from "../worker.ts";
import type { TerminationMessage } from "../../contract/termination.ts";
import { requireSource } from "../../contract/validate-config.ts";
import { UsageError } from "../../errors.ts";
import { sourceDigest } from "../../sources/registry.ts";
import { Resources } from "../../system/resources.ts";
import { workerCall } from "../source/worker-call.ts";
import { readImportRequest } from "../request.ts";

export async function runPoll(worker: Worker): Promise<TerminationMessage> {
  return { message: await pollDigest(worker) };
}

export async function pollDigest(worker: Worker): Promise<string> {
  const config = readImportRequest(worker);
  const kind = requireSource(config);
  if (kind === "none") throw new UsageError("a blank disk cannot be polled");
  await using resources = new Resources();
  const { call, source } = workerCall(worker, config, { kind, resources });
  const digest = await sourceDigest(source, await call.sourceOptions(source, kind), kind);
  worker.log.info("polled the source", { digest });
  return digest;
}
