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
  /** Whether the order of the data decides where the target puts it. */
  readonly isOrdered?: boolean | undefined;
  /** Set if the output is compressed. */
  readonly blockSize?: number | undefined;
}

export interface ThreadPlan {
  /** How many run once a job needs decompressing or compressing. */
  readonly threads: number;
  /** How many plain jobs may be under way. */
  readonly plainJobs: number;
  /** How many parts of other jobs may be under way, each with a slot. */
  readonly slots: number;
  /** Such a job is split once it covers this much of the disk. */
  readonly partLength: number;
}

/** Changing these can change an output's bytes. */
export const PART_LENGTH = { ordered: 1.5 * MIB, compressed: MIB / 2 } as const;
/** The slots of any other output share this much. Long parts are faster, since they need fewer messages. */
const SLOT_MEMORY = { base: 8 * MIB, perThread: 1.5 * MIB } as const;

/** Downloads and decompressors deliver in bursts. A stream's jobs need no buffers of their own, since they point into its slab. */
const PLAIN_JOBS = { local: 4, download: 6, stream: 8 } as const;

export function planThreads({ source, fileSize = Infinity, isOrdered, blockSize, ...budget }: ThreadFacts): ThreadPlan {
  // Compressing takes so much CPU that even a small image is worth all threads.
  const threads = blockSize === undefined && fileSize < THREAD_LIMITS.inlineBytes ? 1 : budget.threads;
  // Each thread needs a block to compress, and a large one takes several parts. Two more slots hold what is being written.
  const slots = threads * (blockSize === undefined ? 1 : 2 + Math.floor(blockSize / PART_LENGTH.compressed)) + 2;
  const shared = SLOT_MEMORY.base + threads * SLOT_MEMORY.perThread;
  const partLength = isOrdered ? PART_LENGTH[blockSize ? "compressed" : "ordered"] : shared / slots;
  return { threads, plainJobs: PLAIN_JOBS[source], slots, partLength };
}
