/**
 * Sets this process up as a worker.
 */
import fs from "node:fs";
import os from "node:os";
import { nameOf } from "../../importer/api/call.ts";
import { allowsNodeIdentity } from "../../importer/contract/config.ts";
import type { Environment, Standalone } from "../../importer/contract/config.ts";
import { consequences } from "../../importer/contract/outcome.ts";
import { NO_SITE } from "../../importer/contract/failure-text.ts";
import { failureEnding } from "../../importer/contract/termination.ts";
import { writeTerminationLog } from "../../importer/worker/termination-log.ts";
import { openLog, writeToStandardError } from "../../importer/worker/log.ts";
import type { CommandIo } from "../output/command-io.ts";
import { redirectWarnings } from "../output/process-warnings.ts";
import type { Worker } from "../../importer/worker/run-worker.ts";
import { chooseBudget, decoderChoice } from "../../importer/api/defaults.ts";
import { workerPaths } from "../../importer/worker/paths.ts";

/** The kubelet restarts the container after this status. */
const EXIT_BUG = 1;

export function processWorker(io: CommandIo, verbosity: number, standalone?: Standalone): Worker {
  const env = standalone ? withoutController(io.env) : io.env;
  // The AWS SDK has no other switch. It also covers renewals, and leaves a service account's identity alone.
  if (allowsNodeIdentity(env) === false) process.env["AWS_EC2_METADATA_DISABLED"] = "true";
  const paths = workerPaths(env);
  const log = openLog({
    verbosity,
    write: writeToStandardError,
    now: () => new Date(),
    audience: standalone ? "job" : "worker",
  });
  // Node.js would print a library's error unredacted, and it may contain a signed URL.
  process.on("uncaughtException", (error) => {
    log.error("uncaught exception", error);
    // Only the log knows which secrets to redact.
    const bug = new Error("the worker crashed; its log has the cause");
    const { message } = failureEnding(bug, NO_SITE, { ownController: false, secrets: [] });
    try {
      writeTerminationLog(paths.terminationLog, message);
    } finally {
      io.exit(standalone ? consequences.INTERNAL.exit : EXIT_BUG);
    }
  });
  redirectWarnings((fields) => log.warn("Node.js warning", fields));
  const engine = { ...chooseBudget(), decoders: decoderChoice(env) };
  return { env, paths, log, signal: io.signal, engine, standalone };
}

function withoutController(env: Environment): Environment {
  // The kubelet creates the termination log. Outside a pod there is none, and none should appear in /dev.
  const hasTerminationLog = env["DECANT_TERMINATION_LOG"] || fs.existsSync(workerPaths(env).terminationLog);
  return {
    ...env,
    IMPORTER_ENDPOINT: nameOf(env["IMPORTER_ENDPOINT"] ?? ""),
    OWNER_UID: env["OWNER_UID"] || os.hostname(),
    DECANT_CONTROLLER: undefined,
    ...(!hasTerminationLog && { DECANT_TERMINATION_LOG: os.devNull }),
  };
}
