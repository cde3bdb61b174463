/**
 * What the workers other than the importer share: their options, and how they end.
 */
import type { CloneContent, TlsCredentials } from "../../contract/transfer.ts";
import type { Worker } from "../worker.ts";
import { secretsOf } from "../../contract/config.ts";
import { NO_SITE } from "../../contract/failure-text.ts";
import { EXIT_OK } from "../../contract/outcome.ts";
import { encodeMessage, failureEnding, type Ending, type TerminationMessage } from "../../contract/termination.ts";
import { Interrupted, UsageError, asError } from "../../errors.ts";
import { readSourceConfig } from "../source/source-secret.ts";
import { writeTerminationLog } from "../termination-log.ts";
import { requireDeviceAccess } from "../volume/volume.ts";
import fs from "node:fs";
import path from "node:path";

export interface TaskOptions {
  /** The target PVC's UID, which is part of the names in the peers' certificates. */
  readonly uid: string;
  readonly port: number;
  readonly tlsDir: string;
  /** Path of a clone's source volume. */
  readonly source: string;
  readonly content: CloneContent;
  /** Address of the pod that serves a clone's source. */
  readonly sender?: string;
  /** The sender exits when its receiver has read everything and hung up. */
  readonly once?: boolean;
}

export type Task = (worker: Worker, options: TaskOptions) => Promise<TerminationMessage>;

/** Writes the termination message. @returns the exit status */
export async function runTask(task: Task, worker: Worker, options: TaskOptions): Promise<number> {
  const { log, paths, signal } = worker;
  let secrets: readonly string[] = [];
  let ending: Ending;
  try {
    secrets = secretsOf(readSourceConfig(worker));
    log.hide(secrets);
    // Check access to block devices before the task starts a server, so that a denial ends the container. A server that
    // kept running could never succeed, because a corrected device owner takes effect only in a new container.
    requireDeviceAccess(options.source, "source");
    requireDeviceAccess(paths.device, "target");
    ending = { exit: EXIT_OK, ...encodeMessage(await task(worker, options)) };
  } catch (caught) {
    const error = signal.aborted ? new Interrupted() : caught;
    log.error("the worker failed", error);
    ending = failureEnding(error, { ...NO_SITE, leadsWithCause: true }, { exitsZeroIfTerminal: true, secrets });
  }
  writeTerminationLog(paths.terminationLog, ending.message);
  return ending.exit;
}

export function readCredentials({ tlsDir }: TaskOptions): TlsCredentials {
  const read = (name: string): string => fs.readFileSync(path.join(tlsDir, name), "utf8");
  try {
    return { key: read("tls.key"), cert: read("tls.crt"), ca: read("ca.crt") };
  } catch (error) {
    throw new UsageError(`cannot read the TLS credentials: ${asError(error).message}`, { cause: error });
  }
}
