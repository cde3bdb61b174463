/**
 * Starts the pool that takes an image's jobs to the target's writer.
 */
import type { DecoderSpec } from "../engine/jobs/job-decoder.ts";
import { limited } from "../engine/jobs/write-limit.ts";
import { JobPool } from "../engine/threads/job-pool.ts";
import { planThreads } from "../engine/threads/plan-threads.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { Put } from "../targets/writer/writer-handle.ts";
import type { Context } from "./state.ts";

interface Jobs extends Pick<DecoderSpec, "skipsZeros" | "sums" | "head"> {
  /** Undefined for a stream. */
  readonly file: RandomAccess | undefined;
  readonly isAscending: boolean;
  readonly signal: AbortSignal;
}

/** The pool is closed with the run's other activities. */
export function startPool({ target, options, activities }: Context, jobs: Jobs, put: Put = target.writer.put): JobPool {
  const { file, isAscending, signal, ...decoding } = jobs;
  const { blocks, isOrdered, keepsData, isIrrevocable, thread } = target;
  const isLocal = file !== undefined && file.spec.remote === undefined;
  const mayReflink = options.reflink === true && !isOrdered && isLocal && !file.spec.segments;
  const spec = {
    ...decoding,
    libraries: options.decoders,
    blocks: blocks && { ...blocks, isAscending },
    reflinksFrom: mayReflink ? file.spec.fd : undefined,
  };
  const plan = planThreads({
    threads: options.threads,
    source: file === undefined ? "stream" : isLocal ? "local" : "download",
    fileSize: file?.size,
    isOrdered,
    blockSize: blocks?.size,
  });
  const rate = keepsData || isIrrevocable ? options.limitWriteRate : undefined;
  return activities.use(new JobPool(spec, plan, thread, limited(put, rate, signal, blocks?.size)));
}
