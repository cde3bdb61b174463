/**
 * Engine settings that follow from the machine and the environment.
 */
import os from "node:os";
import { GIB } from "../../formats/helpers/bytes.ts";
import type { Budget } from "../../formats/codecs/budget.ts";
import { DEFAULT_MEMORY_LIMIT } from "../../formats/codecs/codec.ts";
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import type { Environment } from "../contract/config.ts";
import { availableMemory } from "../system/available-memory.ts";
import { cpuQuota } from "../system/cpu-quota.ts";
import { countProcessCopies } from "../system/process-copies.ts";

const MAX_THREADS = 8;
const MAX_PARALLEL_MEMORY = GIB;

/** A larger `threads` option is rejected as a likely typo. */
export const MAX_THREADS_ASKED = 64;

/** The budget of one conversion, from the user's options and the machine. */
export function chooseBudget(
  { threads, memoryLimit }: { readonly threads?: number | undefined; readonly memoryLimit?: number | undefined } = {},
  available = availableMemory(),
): Budget {
  // A generous limit that was only meant to admit a large dictionary must not get the process killed.
  const parallelMemory =
    memoryLimit === undefined ? Math.min(MAX_PARALLEL_MEMORY, available / 4) : Math.min(memoryLimit, available / 2);
  let copies: number | undefined;
  return {
    threads: threads ?? defaultThreads(),
    memoryLimit: memoryLimit ?? defaultMemoryLimit(),
    parallelMemory: Math.floor(parallelMemory),
    // Conversions that start together all see the same memory as available.
    fairShare: () => ((copies ??= countProcessCopies()) === 1 ? Infinity : Math.floor(available / 4 / copies)),
  };
}

export function defaultThreads(): number {
  return Math.min(MAX_THREADS, os.availableParallelism(), Math.ceil(cpuQuota() ?? Infinity));
}

/** With `DECANT_DECODERS=portable`, the system's decoder libraries are not used. */
export function decoderChoice(env: Environment): DecoderChoice {
  return env["DECANT_DECODERS"] === "portable" ? "portable" : "auto";
}

/** The default limit for a decoder's window or dictionary: at most 40 % of the machine's or the container's memory. */
function defaultMemoryLimit(): number {
  const constrained = process.constrainedMemory();
  const available = constrained > 0 && constrained < os.totalmem() ? constrained : os.totalmem();
  return Math.min(DEFAULT_MEMORY_LIMIT, Math.floor(available * 0.4));
}
