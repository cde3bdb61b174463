/**
 * Sets this process up as a worker.
 */
import { allowsNodeIdentity, hasOwnController, type Environment } from "../../importer/contract/config.ts";
import { NO_SITE } from "../../importer/contract/failure-text.ts";
import type { Mode } from "../../importer/worker/modes/mode.ts";
import { underCdi } from "../../importer/worker/modes/under-cdi.ts";
import { underDecant } from "../../importer/worker/modes/under-decant.ts";
import { writeTerminationLog } from "../../importer/worker/termination-log.ts";
import { openWorkerLog, writeToStandardError } from "../../importer/worker/log.ts";
import type { CommandIo } from "../output/command-io.ts";
import { redirectWarnings } from "../output/process-warnings.ts";
import type { Worker } from "../../importer/worker/worker.ts";
import { chooseBudget, decoderChoice } from "../../importer/api/defaults.ts";
import { workerPaths } from "../../importer/worker/paths.ts";

export function processWorker(io: CommandIo, verbosity: number, mode = controllerMode(io.env)): Worker {
  const { env } = io;
  // The AWS SDK has no other switch. It also covers renewals, and leaves a service account's identity alone.
  if (mode.hidesNodeIdentity && !allowsNodeIdentity(env)) process.env["AWS_EC2_METADATA_DISABLED"] = "true";
  const paths = workerPaths(env);
  const log = openWorkerLog({
    verbosity,
    write: writeToStandardError,
    now: () => new Date(),
    audience: mode.audience,
  });
  // Node.js would print a library's error unredacted, and it may contain a signed URL.
  process.on("uncaughtException", (error) => {
    log.error("uncaught exception", error);
    // Only the log knows which secrets to redact.
    const bug = new Error("the worker crashed; its log has the cause");
    const { exit, message } = mode.failure(bug, NO_SITE, []);
    try {
      writeTerminationLog(paths.terminationLog, message);
    } finally {
      io.exit(exit);
    }
  });
  redirectWarnings((fields) => log.warn("Node.js warning", fields));
  const engine = { ...chooseBudget({}, [paths.data, paths.scratch]), decoders: decoderChoice(env) };
  return { env, paths, log, signal: io.signal, onProgressRequest: io.onProgressRequest, engine, mode };
}

function controllerMode(env: Environment): Mode {
  return hasOwnController(env) ? underDecant(env) : underCdi(env);
}
