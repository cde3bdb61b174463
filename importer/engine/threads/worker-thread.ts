/**
 * The entry point of a worker thread: runs the jobs that it is sent.
 */
import { parentPort, workerData } from "node:worker_threads";
import { JobExecutor } from "../jobs/executor.ts";
import type { ExecutorSpec } from "../jobs/executor.ts";
import { STOP } from "../jobs/job.ts";
import type { JobResult, NumberedJob } from "../jobs/job.ts";
import { describeError } from "./thread-error.ts";
import type { ThreadError } from "./thread-error.ts";

export type WorkerReply = {
  readonly number: number;
} & ({ readonly result: JobResult } | { readonly error: ThreadError });

if (parentPort === null) throw new Error("runs in a worker thread only");
const port = parentPort;
let executor: JobExecutor | undefined;

port.on("message", (message: NumberedJob | typeof STOP) => {
  if (message === STOP) {
    executor?.close();
    port.close();
    return;
  }
  port.postMessage(reply(message));
});

function reply({ number, job }: NumberedJob): WorkerReply {
  try {
    executor ??= new JobExecutor(workerData as ExecutorSpec);
    return { number, result: executor.run(job) };
  } catch (error) {
    return { number, error: describeError(error) };
  }
}
