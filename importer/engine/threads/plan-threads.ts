/**
 * Decides how many threads run an image's jobs. The first of them is always the target's writer thread.
 */
import { THREAD_LIMITS } from "../../system/threads/thread.ts";

export interface ThreadFacts {
  /** The most threads that the budget allows. */
  readonly threads: number;
  readonly source: "local" | "download" | "stream" | "raw stream";
  /** The length of the image file, if it has random access. */
  readonly fileSize?: number | undefined;
  /** The stream's decoder is too slow to keep a second writer busy. */
  readonly hasSlowWrapper?: boolean | undefined;
  readonly output: "buffered" | "direct" | "compressed";
  /** A job's output waits in memory for the jobs before it. */
  readonly isOrdered?: boolean;
}

export interface ThreadPlan {
  readonly atStart: number;
  /** Once a job has VHD blocks, which need only their bitmaps applied. */
  readonly forCopying: number;
  /** Once a job needs decompressing. */
  readonly forDecoding: number;
  /** How many jobs a thread may have at once, running or queued. */
  readonly queueDepth: number;
}

/** The kernel serializes buffered writes to one file, and direct writes share a queue. */
const WRITERS = { buffered: 1, direct: 2 } as const;

/**
 * With two jobs, a thread does not idle while a message is in transit. Downloads and decompressors deliver in bursts, and
 * need more. A stream's jobs cost no memory, since they point into a fixed set of slots.
 */
const QUEUE_DEPTH = { local: 2, download: 4, stream: 8, "raw stream": 8 } as const;
/** One job runs, one is queued, and one waits for its turn to be written. */
const ORDERED_DEPTH = 3;
/** A single thread that only copies would run out of jobs whenever the main thread waits for a core. */
const MIN_JOBS = 4;

/** How many jobs so many threads may have together. */
export function mostJobs({ queueDepth }: ThreadPlan, threads: number): number {
  return Math.max(MIN_JOBS, threads * queueDepth);
}

export function planThreads(facts: ThreadFacts): ThreadPlan {
  const { threads, source, fileSize = Infinity, hasSlowWrapper, output } = facts;
  const queueDepth = facts.isOrdered === true ? ORDERED_DEPTH : QUEUE_DEPTH[source];
  const fixed = (count: number): ThreadPlan => ({ atStart: count, forCopying: count, forDecoding: count, queueDepth });
  // Compressing takes so much CPU that even a small image is worth all threads.
  if (output === "compressed") return fixed(threads);
  if (fileSize < THREAD_LIMITS.inlineBytes) return fixed(1);
  if (source === "local") return { ...fixed(threads), atStart: 1 };
  // The main thread is busy receiving and decoding a raw stream.
  const forDecoding = source === "raw stream" ? Math.max(1, threads - 1) : threads;
  const forCopying = Math.min(forDecoding, WRITERS[output]);
  return { atStart: hasSlowWrapper === true ? 1 : forCopying, forCopying, forDecoding, queueDepth };
}
