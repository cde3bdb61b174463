/**
 * Decides how many threads decode an image's jobs, and how much work may be under way. The first of them is always the
 * target's own thread, which decodes only while the others are busier.
 */
import { MIB } from "../../../formats/helpers/bytes.ts";
import { THREAD_LIMITS } from "../../system/threads/thread.ts";

export interface ThreadFacts {
  /** The most threads that the budget allows. */
  readonly threads: number;
  readonly source: "local" | "download" | "stream";
  /** The length of the image file, if it has random access. */
  readonly fileSize?: number | undefined;
  /** `ordered` means that the order of the data decides where the target puts it. That also holds for `compressed`. */
  readonly output: "flat" | "ordered" | "compressed";
}

export interface ThreadPlan {
  /** How many run once a job needs decompressing or compressing. */
  readonly threads: number;
  /** How many parts of jobs may be under way for each thread. */
  readonly queueDepth: number;
  /** A job is split once it covers this much of the disk. */
  readonly partLength: number;
}

/** Longer parts need fewer messages, but more memory. Changing the last two can change an output's bytes. */
export const PART_LENGTH = { flat: MIB, ordered: 1.5 * MIB, compressed: MIB / 2 } as const;

/**
 * Of a thread's three parts, one is decoded, one is queued, and one waits to be written. Downloads and decompressors deliver
 * in bursts, and need more. A stream's jobs need no buffers of their own, since they point into its slab.
 */
const QUEUE_DEPTH = { local: 3, download: 4, stream: 8 } as const;

export function planThreads({ threads, source, fileSize = Infinity, output }: ThreadFacts): ThreadPlan {
  const plan = { threads, queueDepth: QUEUE_DEPTH[source], partLength: PART_LENGTH[output] };
  // Compressing takes so much CPU that even a small image is worth all threads.
  return output !== "compressed" && fileSize < THREAD_LIMITS.inlineBytes ? { ...plan, threads: 1 } : plan;
}
